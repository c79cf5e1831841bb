package io.quorate;

import io.quorate.v1.EventKind;
import io.quorate.v1.EventServiceGrpc;
import io.quorate.v1.WatchEventsRequest;
import io.quorate.v1.WatchEventsResponse;
import java.util.Collection;
import java.util.List;

/** Events of the cluster, in one order and without gaps. */
public final class Events {
    private final Pool pool;

    Events(Pool pool) {
        this.pool = pool;
    }

    /** {@return a watch of events of views, quorum, sessions, names and barriers} */
    public Watch<WatchEventsResponse> watch() {
        return watch(List.of(), "", WatchOptions.DEFAULT);
    }

    /**
     * Watches events of views, quorum, sessions, names and barriers.
     *
     * @param kinds the kinds of events; empty for all
     * @param pathPrefix sends only those events of names and barriers whose paths have this prefix
     * @param options where the watch starts, and when it gives up
     * @return the watch
     */
    public Watch<WatchEventsResponse> watch(Collection<EventKind> kinds, String pathPrefix, WatchOptions options) {
        WatchEventsRequest request = WatchEventsRequest.newBuilder()
                .addAllKinds(kinds)
                .setPathPrefix(pathPrefix)
                .setWithMissedViews(options.withMissedViews())
                .build();
        return new Watch<>(
                pool,
                new Watch.Source<>(
                        EventServiceGrpc.getWatchEventsMethod(),
                        cursor -> request.toBuilder().setCursor(cursor).build(),
                        WatchEventsResponse::getCursor,
                        message -> message.getHeader()),
                options);
    }
}
