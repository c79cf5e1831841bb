package io.quorate;

import io.quorate.v1.Consistency;
import io.quorate.v1.GetSessionRequest;
import io.quorate.v1.ListSessionsRequest;
import io.quorate.v1.ListSessionsResponse;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/** The sessions of the cluster; {@link Client#openSession()} opens one. */
public final class Sessions {
    private final Pool pool;

    Sessions(Pool pool) {
        this.pool = pool;
    }

    /**
     * Returns the latest state of one session.
     *
     * @param id the id of the session
     * @return the session
     * @throws QuorateException.SessionUnknown this cluster never had such a session
     * @throws QuorateException.SessionEnded the session was closed or has expired
     */
    public io.quorate.v1.Session get(String id) {
        return Futures.await(getAsync(id));
    }

    /**
     * As {@link #get(String)}, without blocking.
     *
     * @param id the id of the session
     * @return completes with the session
     */
    public CompletableFuture<io.quorate.v1.Session> getAsync(String id) {
        return getAsync(id, Consistency.CONSISTENCY_LATEST);
    }

    /**
     * As {@link #get(String)}, with a consistency.
     *
     * @param id the id of the session
     * @param consistency whether the response must be the latest state, or that of the answering agent
     * @return the session
     */
    public io.quorate.v1.Session get(String id, Consistency consistency) {
        return Futures.await(getAsync(id, consistency));
    }

    /**
     * As {@link #get(String, Consistency)}, without blocking.
     *
     * @param id the id of the session
     * @param consistency whether the response must be the latest state, or that of the answering agent
     * @return completes with the session
     */
    public CompletableFuture<io.quorate.v1.Session> getAsync(String id, Consistency consistency) {
        GetSessionRequest request = GetSessionRequest.newBuilder()
                .setSessionId(id)
                .setConsistency(consistency)
                .build();
        return Futures.outward(pool.ask(stubs -> stubs.sessions().getSession(request)), answer -> answer.getSession());
    }

    /**
     * Returns the sessions, in the order in which they were opened.
     *
     * @return the sessions; each page is fetched when it is needed, which blocks
     */
    public Stream<io.quorate.v1.Session> list() {
        return list(Consistency.CONSISTENCY_LATEST);
    }

    /**
     * As {@link #list()}, with a consistency.
     *
     * @param consistency whether the response must be the latest state, or that of the answering agent
     * @return the sessions; each page is fetched when it is needed, which blocks
     */
    public Stream<io.quorate.v1.Session> list(Consistency consistency) {
        return Pages.stream(
                token -> page(consistency, token),
                ListSessionsResponse::getSessionsList,
                ListSessionsResponse::getNextPageToken);
    }

    private ListSessionsResponse page(Consistency consistency, String token) {
        ListSessionsRequest request = ListSessionsRequest.newBuilder()
                .setConsistency(consistency)
                .setPageSize(Pages.SIZE)
                .setPageToken(token)
                .build();
        return Futures.await(pool.ask(stubs -> stubs.sessions().listSessions(request)));
    }
}
