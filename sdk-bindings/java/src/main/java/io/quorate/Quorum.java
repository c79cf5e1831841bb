package io.quorate;

import io.quorate.v1.ExplainQuorumRequest;
import io.quorate.v1.ExplainQuorumResponse;
import io.quorate.v1.GetQuorumRequest;
import io.quorate.v1.GetQuorumResponse;
import io.quorate.v1.ListVotersRequest;
import io.quorate.v1.ListVotersResponse;
import io.quorate.v1.QuorumServiceGrpc;
import io.quorate.v1.WatchQuorumRequest;
import io.quorate.v1.WatchQuorumResponse;
import java.util.concurrent.CompletableFuture;

/** Whether this part of the cluster has quorum, and its fencing epoch. */
public final class Quorum {
    private final Pool pool;

    Quorum(Pool pool) {
        this.pool = pool;
    }

    /**
     * Returns whether the answering node has quorum, and for how long it certainly keeps it. Works without quorum.
     *
     * @return the quorum
     */
    public GetQuorumResponse get() {
        return Futures.await(getAsync());
    }

    /**
     * As {@link #get}, without blocking.
     *
     * @return completes with the quorum
     */
    public CompletableFuture<GetQuorumResponse> getAsync() {
        GetQuorumRequest request = GetQuorumRequest.getDefaultInstance();
        return Futures.outward(pool.ask(stubs -> stubs.quorum().getQuorum(request)), answer -> answer);
    }

    /** {@return the voters that the answering node knows, and how voters are chosen} */
    public ListVotersResponse voters() {
        return Futures.await(votersAsync());
    }

    /**
     * As {@link #voters}, without blocking.
     *
     * @return completes with the voters
     */
    public CompletableFuture<ListVotersResponse> votersAsync() {
        ListVotersRequest request = ListVotersRequest.getDefaultInstance();
        return Futures.outward(pool.ask(stubs -> stubs.quorum().listVoters(request)), answer -> answer);
    }

    /**
     * Returns what would happen to quorum if some nodes failed and others left. Changes nothing.
     *
     * @param request the nodes
     * @return what would happen
     */
    public ExplainQuorumResponse explain(ExplainQuorumRequest request) {
        return Futures.await(explainAsync(request));
    }

    /**
     * As {@link #explain}, without blocking.
     *
     * @param request the nodes
     * @return completes with what would happen
     */
    public CompletableFuture<ExplainQuorumResponse> explainAsync(ExplainQuorumRequest request) {
        return Futures.outward(pool.ask(stubs -> stubs.quorum().explainQuorum(request)), answer -> answer);
    }

    /** {@return a watch of whether the answering node has quorum: the current state first, then every change} */
    public Watch<WatchQuorumResponse> watch() {
        return watch(WatchOptions.DEFAULT);
    }

    /**
     * Watches whether the answering node has quorum: the current state first, then every change.
     *
     * @param options when the watch gives up; a cursor has no effect
     * @return the watch
     */
    public Watch<WatchQuorumResponse> watch(WatchOptions options) {
        return new Watch<>(
                pool,
                new Watch.Source<>(
                        QuorumServiceGrpc.getWatchQuorumMethod(),
                        cursor -> WatchQuorumRequest.getDefaultInstance(),
                        message -> "",
                        message -> message.getHeader()),
                options);
    }
}
