package io.quorate;

import io.quorate.v1.HierarchyServiceGrpc;
import io.quorate.v1.ListLevelsRequest;
import io.quorate.v1.ListLevelsResponse;
import io.quorate.v1.ListSitesRequest;
import io.quorate.v1.ListSitesResponse;
import io.quorate.v1.Site;
import io.quorate.v1.WatchSitesRequest;
import io.quorate.v1.WatchSitesResponse;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** The sites of a cluster of clusters. Listing them needs {@link ClientOptions.Builder#at}. */
public final class Sites {
    private final Pool pool;

    Sites(Pool pool) {
        this.pool = pool;
    }

    /** {@return the names of the answering agent's cluster and of the clusters of clusters above it, the next one first} */
    public List<String> levels() {
        return Futures.await(levelsAsync());
    }

    /**
     * As {@link #levels}, without blocking.
     *
     * @return completes with the names
     */
    public CompletableFuture<List<String>> levelsAsync() {
        ListLevelsRequest request = ListLevelsRequest.getDefaultInstance();
        return Futures.outward(
                pool.ask(stubs -> stubs.hierarchy().listLevels(request)), ListLevelsResponse::getLevelsList);
    }

    /**
     * Returns all sites, sorted by name, with what each of them has reported.
     *
     * @return the sites
     * @throws QuorateException.BadRequest the client is not at a cluster of clusters
     */
    public List<Site> list() {
        return Futures.await(listAsync());
    }

    /**
     * As {@link #list}, without blocking.
     *
     * @return completes with the sites
     */
    public CompletableFuture<List<Site>> listAsync() {
        ListSitesRequest request = ListSitesRequest.getDefaultInstance();
        return Futures.outward(
                pool.ask(stubs -> stubs.hierarchy().listSites(request)), ListSitesResponse::getSitesList);
    }

    /** {@return a watch of the sites: all of them first, and again after every change} */
    public Watch<WatchSitesResponse> watch() {
        return watch(WatchOptions.DEFAULT);
    }

    /**
     * Watches the sites: all of them first, and again after every change.
     *
     * @param options when the watch gives up; a cursor has no effect
     * @return the watch
     */
    public Watch<WatchSitesResponse> watch(WatchOptions options) {
        return new Watch<>(
                pool,
                new Watch.Source<>(
                        HierarchyServiceGrpc.getWatchSitesMethod(),
                        cursor -> WatchSitesRequest.getDefaultInstance(),
                        message -> "",
                        message -> message.getHeader()),
                options);
    }
}
