package io.quorate;

import io.quorate.v1.GetRecoveryRequest;
import io.quorate.v1.GetRecoveryResponse;
import io.quorate.v1.RecoveryServiceGrpc;
import io.quorate.v1.WatchRecoveryRequest;
import io.quorate.v1.WatchRecoveryResponse;
import java.util.concurrent.CompletableFuture;

/**
 * The recovery of services and participants after a change of the cluster. {@link Client#participate} has a program
 * take part in it.
 */
public final class Recovery {
    private final Pool pool;

    Recovery(Pool pool) {
        this.pool = pool;
    }

    /**
     * Returns the progress of recovery: where each service runs, what it waits for, and why a service cannot run. The
     * call waits a few seconds at most, and only while recovery has no leader.
     *
     * @return the progress of recovery
     * @throws QuorateException.QuorumLost recovery has no leader for longer
     */
    public GetRecoveryResponse get() {
        return Futures.await(getAsync());
    }

    /**
     * As {@link #get}, without blocking.
     *
     * @return completes with the progress of recovery
     */
    public CompletableFuture<GetRecoveryResponse> getAsync() {
        GetRecoveryRequest request = GetRecoveryRequest.getDefaultInstance();
        return Futures.outward(pool.ask(stubs -> stubs.recovery().getRecovery(request)), answer -> answer);
    }

    /** {@return a watch of the progress of recovery: the current state first, then every change} */
    public Watch<WatchRecoveryResponse> watch() {
        return watch(WatchOptions.DEFAULT);
    }

    /**
     * Watches the progress of recovery: the current state first, then every change. A slow reader may miss intermediate
     * states, but never the current one.
     *
     * @param options when the watch gives up; a cursor has no effect
     * @return the watch
     */
    public Watch<WatchRecoveryResponse> watch(WatchOptions options) {
        return new Watch<>(
                pool,
                new Watch.Source<>(
                        RecoveryServiceGrpc.getWatchRecoveryMethod(),
                        cursor -> WatchRecoveryRequest.getDefaultInstance(),
                        message -> "",
                        message -> message.getHeader()),
                options);
    }
}
