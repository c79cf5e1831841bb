package io.quorate;

import io.quorate.v1.BarrierServiceGrpc;
import io.quorate.v1.Consistency;
import io.quorate.v1.GetBarrierRequest;
import io.quorate.v1.ListBarriersRequest;
import io.quorate.v1.ListBarriersResponse;
import io.quorate.v1.WatchBarrierRequest;
import io.quorate.v1.WatchBarrierResponse;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/** The state of barriers. {@link Session#barrier} makes a barrier to enter. */
public final class Barriers {
    private final Pool pool;

    Barriers(Pool pool) {
        this.pool = pool;
    }

    /**
     * Returns the latest state of a barrier, with the missing participants.
     *
     * @param path the barrier
     * @return the state
     * @throws QuorateException.BarrierNotThere the barrier is empty
     */
    public io.quorate.v1.Barrier get(String path) {
        return Futures.await(getAsync(path));
    }

    /**
     * As {@link #get(String)}, without blocking.
     *
     * @param path the barrier
     * @return completes with the state
     */
    public CompletableFuture<io.quorate.v1.Barrier> getAsync(String path) {
        return getAsync(path, Consistency.CONSISTENCY_LATEST);
    }

    /**
     * As {@link #get(String)}, with a consistency.
     *
     * @param path the barrier
     * @param consistency whether the response must be the latest state, or that of the answering agent
     * @return the state
     */
    public io.quorate.v1.Barrier get(String path, Consistency consistency) {
        return Futures.await(getAsync(path, consistency));
    }

    /**
     * As {@link #get(String, Consistency)}, without blocking.
     *
     * @param path the barrier
     * @param consistency whether the response must be the latest state, or that of the answering agent
     * @return completes with the state
     */
    public CompletableFuture<io.quorate.v1.Barrier> getAsync(String path, Consistency consistency) {
        GetBarrierRequest request = GetBarrierRequest.newBuilder()
                .setPath(path)
                .setConsistency(consistency)
                .build();
        return Futures.outward(pool.ask(stubs -> stubs.barriers().getBarrier(request)), answer -> answer.getBarrier());
    }

    /**
     * Returns the barriers whose paths have a given prefix, sorted by path.
     *
     * @param prefix prefix of the paths; empty for all
     * @return the barriers; each page is fetched when it is needed, which blocks
     */
    public Stream<io.quorate.v1.Barrier> list(String prefix) {
        return list(prefix, Consistency.CONSISTENCY_LATEST);
    }

    /**
     * As {@link #list(String)}, with a consistency.
     *
     * @param prefix prefix of the paths; empty for all
     * @param consistency whether the response must be the latest state, or that of the answering agent
     * @return the barriers; each page is fetched when it is needed, which blocks
     */
    public Stream<io.quorate.v1.Barrier> list(String prefix, Consistency consistency) {
        return Pages.stream(
                token -> page(prefix, consistency, token),
                ListBarriersResponse::getBarriersList,
                ListBarriersResponse::getNextPageToken);
    }

    private ListBarriersResponse page(String prefix, Consistency consistency, String token) {
        ListBarriersRequest request = ListBarriersRequest.newBuilder()
                .setPrefix(prefix)
                .setConsistency(consistency)
                .setPageSize(Pages.SIZE)
                .setPageToken(token)
                .build();
        return Futures.await(pool.ask(stubs -> stubs.barriers().listBarriers(request)));
    }

    /**
     * Watches the state of a barrier: the current state first, then every change.
     *
     * @param path the barrier
     * @return the watch
     */
    public Watch<WatchBarrierResponse> watch(String path) {
        return watch(path, WatchOptions.DEFAULT);
    }

    /**
     * Watches the state of a barrier: the current state first, then every change.
     *
     * @param path the barrier
     * @param options when the watch gives up; a cursor has no effect
     * @return the watch
     */
    public Watch<WatchBarrierResponse> watch(String path, WatchOptions options) {
        WatchBarrierRequest request =
                WatchBarrierRequest.newBuilder().setPath(path).build();
        return new Watch<>(
                pool,
                new Watch.Source<>(
                        BarrierServiceGrpc.getWatchBarrierMethod(),
                        cursor -> request,
                        message -> "",
                        message -> message.getHeader()),
                options);
    }
}
