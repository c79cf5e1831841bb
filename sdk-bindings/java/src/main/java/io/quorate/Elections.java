package io.quorate;

import io.quorate.v1.Binding;
import io.quorate.v1.Consistency;
import io.quorate.v1.ElectionServiceGrpc;
import io.quorate.v1.GetLeaderRequest;
import io.quorate.v1.ObserveLeaderRequest;
import io.quorate.v1.ObserveLeaderResponse;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/** The leaders of elections. {@link Session#election} makes an election to join. */
public final class Elections {
    private final Pool pool;

    Elections(Pool pool) {
        this.pool = pool;
    }

    /**
     * Returns the binding of the leader, with every change that any agent has confirmed.
     *
     * @param path the path of the election
     * @return the binding; empty if there is no leader
     */
    public Optional<Binding> leader(String path) {
        return leader(path, Consistency.CONSISTENCY_LATEST);
    }

    /**
     * Returns the binding of the leader.
     *
     * @param path the path of the election
     * @param consistency whether the response must be the latest state, or that of the answering agent
     * @return the binding; empty if there is no leader
     */
    public Optional<Binding> leader(String path, Consistency consistency) {
        return Futures.await(leaderAsync(path, consistency));
    }

    /**
     * As {@link #leader(String, Consistency)}, without blocking.
     *
     * @param path the path of the election
     * @param consistency whether the response must be the latest state, or that of the answering agent
     * @return completes with the binding; empty if there is no leader
     */
    public CompletableFuture<Optional<Binding>> leaderAsync(String path, Consistency consistency) {
        GetLeaderRequest request = GetLeaderRequest.newBuilder()
                .setPath(path)
                .setConsistency(consistency)
                .build();
        return Futures.outward(
                pool.ask(stubs -> stubs.elections().getLeader(request)),
                answer -> answer.hasLeader() ? Optional.of(answer.getLeader()) : Optional.empty());
    }

    /**
     * Watches the leader of an election: the current leader first, then every change.
     *
     * @param path the path of the election
     * @return the watch
     */
    public Watch<ObserveLeaderResponse> observe(String path) {
        return observe(path, WatchOptions.DEFAULT);
    }

    /**
     * Watches the leader of an election: the current leader first, then every change.
     *
     * @param path the path of the election
     * @param options when the watch gives up; a cursor has no effect
     * @return the watch
     */
    public Watch<ObserveLeaderResponse> observe(String path, WatchOptions options) {
        ObserveLeaderRequest request =
                ObserveLeaderRequest.newBuilder().setPath(path).build();
        return new Watch<>(
                pool,
                new Watch.Source<>(
                        ElectionServiceGrpc.getObserveLeaderMethod(),
                        cursor -> request,
                        message -> "",
                        message -> message.getHeader()),
                options);
    }
}
