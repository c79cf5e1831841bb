package io.quorate;

import io.quorate.v1.Binding;
import io.quorate.v1.Consistency;
import io.quorate.v1.GetNameRequest;
import io.quorate.v1.ListNamesRequest;
import io.quorate.v1.ListNamesResponse;
import io.quorate.v1.NameServiceGrpc;
import io.quorate.v1.WatchNamesRequest;
import io.quorate.v1.WatchNamesResponse;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/** The bindings of paths. {@link Session#bind(String, com.google.protobuf.ByteString)} binds a path. */
public final class Names {
    private final Pool pool;

    Names(Pool pool) {
        this.pool = pool;
    }

    /**
     * Returns the bindings of a path, with every change that any agent has confirmed.
     *
     * @param path the path
     * @return the bindings: none if the path is free, several if it is shared
     */
    public List<Binding> get(String path) {
        return get(path, Consistency.CONSISTENCY_LATEST);
    }

    /**
     * Returns the bindings of a path.
     *
     * @param path the path
     * @param consistency whether the response must be the latest state; with {@code CONSISTENCY_LOCAL}, the answering
     *     agent returns its own state, which may lack confirmed changes and also works without quorum
     * @return the bindings: none if the path is free, several if it is shared
     */
    public List<Binding> get(String path, Consistency consistency) {
        return Futures.await(getAsync(path, consistency));
    }

    /**
     * As {@link #get(String, Consistency)}, without blocking.
     *
     * @param path the path
     * @param consistency whether the response must be the latest state, or that of the answering agent
     * @return completes with the bindings
     */
    public CompletableFuture<List<Binding>> getAsync(String path, Consistency consistency) {
        GetNameRequest request = GetNameRequest.newBuilder()
                .setPath(path)
                .setConsistency(consistency)
                .build();
        return Futures.outward(pool.ask(stubs -> stubs.names().getName(request)), answer -> answer.getBindingsList());
    }

    /**
     * The bindings of all paths with a given prefix, sorted by path, in their latest state.
     *
     * <p>Each page shows the state at the time of its request. Use {@link #watch(String)} for one consistent state and
     * all later changes.
     *
     * @param prefix prefix of the paths; empty for all
     * @return the bindings; each page is fetched when it is needed, which blocks
     */
    public Stream<Binding> list(String prefix) {
        return list(prefix, Consistency.CONSISTENCY_LATEST);
    }

    /**
     * The bindings of all paths with a given prefix, sorted by path.
     *
     * <p>Each page shows the state at the time of its request. Use {@link #watch(String)} for one consistent state and
     * all later changes.
     *
     * @param prefix prefix of the paths; empty for all
     * @param consistency whether the response must be the latest state, or that of the answering agent
     * @return the bindings; each page is fetched when it is needed, which blocks
     */
    public Stream<Binding> list(String prefix, Consistency consistency) {
        return Pages.stream(
                token -> page(prefix, consistency, token),
                ListNamesResponse::getBindingsList,
                ListNamesResponse::getNextPageToken);
    }

    private ListNamesResponse page(String prefix, Consistency consistency, String token) {
        ListNamesRequest request = ListNamesRequest.newBuilder()
                .setPrefix(prefix)
                .setConsistency(consistency)
                .setPageSize(Pages.SIZE)
                .setPageToken(token)
                .build();
        return Futures.await(pool.ask(stubs -> stubs.names().listNames(request)));
    }

    /**
     * Watches the bindings of all paths with a given prefix, without gaps.
     *
     * @param prefix prefix of the paths; empty for all
     * @return the watch
     */
    public Watch<WatchNamesResponse> watch(String prefix) {
        return watch(prefix, WatchOptions.DEFAULT);
    }

    /**
     * Watches the bindings of all paths with a given prefix, without gaps.
     *
     * @param prefix prefix of the paths; empty for all
     * @param options where the watch starts, and when it gives up
     * @return the watch
     */
    public Watch<WatchNamesResponse> watch(String prefix, WatchOptions options) {
        return new Watch<>(
                pool,
                new Watch.Source<>(
                        NameServiceGrpc.getWatchNamesMethod(),
                        cursor -> WatchNamesRequest.newBuilder()
                                .setPrefix(prefix)
                                .setCursor(cursor)
                                .build(),
                        WatchNamesResponse::getCursor,
                        message -> message.getHeader()),
                options,
                Batcher::ofNames);
    }

    /**
     * As {@link #cache(String, Duration)}, with the timeout of calls.
     *
     * @param prefix prefix of the paths; empty for all
     * @return the cache
     */
    public Cache<List<Binding>> cache(String prefix) {
        return cache(prefix, pool.options().callTimeout());
    }

    /**
     * Returns a local copy of the names with a prefix, which keeps itself current.
     *
     * @param prefix prefix of the paths; empty for all
     * @param timeout maximum time to wait for the first snapshot
     * @return the cache
     * @throws QuorateException.DeadlineExceeded the first snapshot did not arrive in time
     */
    public Cache<List<Binding>> cache(String prefix, Duration timeout) {
        return Futures.await(cacheAsync(prefix, timeout));
    }

    /**
     * As {@link #cache(String, Duration)}, without blocking.
     *
     * @param prefix prefix of the paths; empty for all
     * @param timeout maximum time to wait for the first snapshot
     * @return completes with the cache
     */
    public CompletableFuture<Cache<List<Binding>>> cacheAsync(String prefix, Duration timeout) {
        return Cache.open(pool, watch(prefix), new CacheTable.OfNames(), timeout);
    }
}
