package io.quorate;

import com.google.common.util.concurrent.ListenableFuture;
import io.grpc.CallOptions;
import io.grpc.stub.ClientCalls;
import io.quorate.v1.Consistency;
import io.quorate.v1.EndReservationRequest;
import io.quorate.v1.EndSessionRequest;
import io.quorate.v1.GetAgentRequest;
import io.quorate.v1.GetAgentResponse;
import io.quorate.v1.GetCallerRequest;
import io.quorate.v1.GetCallerResponse;
import io.quorate.v1.KeepAliveRequest;
import io.quorate.v1.ListNamesRequest;
import io.quorate.v1.OpenSessionRequest;
import io.quorate.v1.SessionServiceGrpc;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/**
 * A client of one cluster, through any of its agents. Close it, or use it in a try-with-resources statement. It is
 * thread-safe.
 *
 * <p>A call first goes to the endpoint that answered last. If that endpoint cannot be reached, does not answer in its
 * share of the time, or cannot serve the call, the client tries the next one. It tries all endpoints again until the
 * deadline or the last round ({@link ClientOptions}). A call is repeated only if the schema says that this is safe.
 *
 * <p>All calls can throw {@link QuorateException.Unavailable}, {@link QuorateException.DeadlineExceeded},
 * {@link QuorateException.Closed} and, where they block, {@link QuorateException.Interrupted}. The documentation of
 * each call lists its other errors. Methods whose names end in {@code Async} do not block: the future completes with
 * the same result or error, runs its continuations in {@link java.util.concurrent.ForkJoinPool#commonPool}, and cancels
 * the call when it is cancelled.
 */
public final class Client implements AutoCloseable {
    private final Pool pool;
    private final Membership membership;
    private final Quorum quorum;
    private final Names names;
    private final Values values;
    private final Locks locks;
    private final Elections elections;
    private final Barriers barriers;
    private final Sessions sessions;
    private final Recovery recovery;
    private final Events events;
    private final Sites sites;

    /**
     * Makes a client with the default options. Sends nothing before the first call.
     *
     * @param endpoints 1 to 64 of {@code host:port}, {@code [v6]:port} or {@code unix:/path}
     * @throws QuorateException.BadOptions an endpoint is not valid
     */
    public Client(List<String> endpoints) {
        this(ClientOptions.builder(endpoints).build());
    }

    /**
     * Makes a client. Sends nothing before the first call.
     *
     * @param options the options of the client
     * @throws QuorateException.BadOptions the key file or a file for TLS cannot be used, or protobuf-java on the class
     *     path is too old
     */
    public Client(ClientOptions options) {
        Protobuf.check();
        pool = new Pool(options);
        membership = new Membership(pool);
        quorum = new Quorum(pool);
        names = new Names(pool);
        values = new Values(pool);
        locks = new Locks(pool);
        elections = new Elections(pool);
        barriers = new Barriers(pool);
        sessions = new Sessions(pool);
        recovery = new Recovery(pool);
        events = new Events(pool);
        sites = new Sites(pool);
    }

    /** {@return the options of the client} */
    public ClientOptions options() {
        return pool.options();
    }

    /** {@return the members of the cluster} */
    public Membership membership() {
        return membership;
    }

    /** {@return whether this part of the cluster has quorum} */
    public Quorum quorum() {
        return quorum;
    }

    /** {@return the bindings of paths} */
    public Names names() {
        return names;
    }

    /** {@return the durable values} */
    public Values values() {
        return values;
    }

    /** {@return the holders of locks; {@link Session#lock(String)} makes a lock to acquire} */
    public Locks locks() {
        return locks;
    }

    /** {@return the leaders of elections; {@link Session#election} makes an election to join} */
    public Elections elections() {
        return elections;
    }

    /** {@return the state of barriers; {@link Session#barrier} makes a barrier to enter} */
    public Barriers barriers() {
        return barriers;
    }

    /** {@return the sessions of the cluster} */
    public Sessions sessions() {
        return sessions;
    }

    /** {@return the progress of recovery; {@link #participate} has a program take part in it} */
    public Recovery recovery() {
        return recovery;
    }

    /** {@return the sites of a cluster of clusters} */
    public Sites sites() {
        return sites;
    }

    /** {@return the events of the cluster, in one order} */
    public Events events() {
        return events;
    }

    /** {@return the version, identity, addresses, uptime and configuration of the answering agent} */
    public GetAgentResponse agent() {
        return Futures.await(agentAsync());
    }

    /**
     * As {@link #agent}, without blocking.
     *
     * @return completes with the information about the answering agent
     */
    public CompletableFuture<GetAgentResponse> agentAsync() {
        GetAgentRequest request = GetAgentRequest.getDefaultInstance();
        return Futures.outward(pool.ask(stubs -> stubs.admin().getAgent(request)), answer -> answer);
    }

    /** {@return the account, groups and rights of this client, and the access mode; needs no right} */
    public GetCallerResponse caller() {
        return Futures.await(callerAsync());
    }

    /**
     * As {@link #caller}, without blocking.
     *
     * @return completes with the account and its rights
     */
    public CompletableFuture<GetCallerResponse> callerAsync() {
        GetCallerRequest request = GetCallerRequest.getDefaultInstance();
        return Futures.outward(pool.ask(stubs -> stubs.access().getCaller(request)), answer -> answer);
    }

    /**
     * {@return whether access rules hide paths with a prefix, so that listings may be incomplete}
     *
     * @param prefix the prefix; empty for all paths
     */
    public boolean isFiltered(String prefix) {
        return Futures.await(isFilteredAsync(prefix));
    }

    /**
     * As {@link #isFiltered}, without blocking.
     *
     * @param prefix the prefix; empty for all paths
     * @return completes with whether paths are hidden
     */
    public CompletableFuture<Boolean> isFilteredAsync(String prefix) {
        ListNamesRequest request = ListNamesRequest.newBuilder()
                .setPrefix(prefix)
                .setConsistency(Consistency.CONSISTENCY_LOCAL)
                .setPageSize(1)
                .build();
        return Futures.outward(
                pool.ask(stubs -> stubs.names().listNames(request)),
                answer -> answer.getHeader().getFiltered());
    }

    /**
     * Waits without a limit until the node of the first endpoint has quorum. See {@link #awaitQuorum(Duration)}.
     *
     * @return the lease; close it
     */
    public QuorumLease awaitQuorum() {
        return awaitQuorum(null);
    }

    /**
     * Waits until the node of the first endpoint has quorum, also while its agent is down. Never asks another endpoint:
     * the quorum of another node says nothing about this one.
     *
     * @param timeout maximum time to wait; null for no limit
     * @return a lease that lasts as long as the node certainly has quorum; close it
     * @throws QuorateException.DeadlineExceeded the node had no quorum in time
     */
    public QuorumLease awaitQuorum(Duration timeout) {
        return Futures.await(awaitQuorumAsync(timeout));
    }

    /**
     * As {@link #awaitQuorum(Duration)}, without blocking.
     *
     * @param timeout maximum time to wait; null for no limit
     * @return completes with the lease
     */
    public CompletableFuture<QuorumLease> awaitQuorumAsync(Duration timeout) {
        return QuorumLease.open(pool, timeout);
    }

    /**
     * Opens a session with a time to live of 10 s, and keeps it alive. See {@link #openSession(SessionOptions)}.
     *
     * @return the session
     */
    public Session openSession() {
        return openSession(SessionOptions.builder().build());
    }

    /**
     * Opens a session, and keeps it alive. If an attempt is repeated, the session is still opened once.
     *
     * @param options the options of the session
     * @return the session
     * @throws QuorateException.BadRequest a value is out of range
     * @throws QuorateException.LimitReached there are too many sessions
     * @throws QuorateException.NotServed coordination is unavailable
     */
    public Session openSession(SessionOptions options) {
        return Futures.await(openSessionAsync(options));
    }

    /**
     * As {@link #openSession(SessionOptions)}, without blocking.
     *
     * @param options the options of the session
     * @return completes with the session
     */
    public CompletableFuture<Session> openSessionAsync(SessionOptions options) {
        OpenSessionRequest request = OpenSessionRequest.newBuilder()
                .setTtl(Spans.toProto(options.ttl()))
                .setLabel(options.label())
                .setGroup(options.group())
                .setProcessId(options.processId())
                .setRequestId(Session.requestId())
                .build();
        Moment sent = Moment.now();
        return begun(
                pool.ask(stubs -> stubs.sessions().openSession(request)),
                opened ->
                        new Session(pool, opened.getSession(), opened.getSessionId(), Spans.of(opened.getTtl()), sent));
    }

    /**
     * Resumes a session that another program opened, or this program before a restart. Keeps the session alive.
     *
     * @param token the {@link Session#token} of the session
     * @return the session
     * @throws QuorateException.SessionEnded the session was closed or has expired
     * @throws QuorateException.SessionUnknown this cluster never had such a session
     * @throws QuorateException.SessionTokenWrong the token is not that of the session
     */
    public Session resumeSession(String token) {
        return Futures.await(resumeSessionAsync(token));
    }

    /**
     * As {@link #resumeSession}, without blocking.
     *
     * @param token the {@link Session#token} of the session
     * @return completes with the session
     */
    public CompletableFuture<Session> resumeSessionAsync(String token) {
        KeepAliveRequest sign = KeepAliveRequest.newBuilder().setSession(token).build();
        Moment sent = Moment.now();
        return begun(
                pool.ask(stubs -> ClientCalls.futureUnaryCall(
                        stubs.channel().newCall(SessionServiceGrpc.getKeepAliveMethod(), CallOptions.DEFAULT), sign)),
                kept -> new Session(pool, token, kept.getSessionId(), Spans.of(kept.getTtl()), sent));
    }

    /**
     * Ends the session of another program. This is for operators, when a program hangs. The call is safe to repeat.
     *
     * <p>The program learns this from its next keepalive, and may act on its locks until then. So its names, locks and
     * elections stay reserved for the time to live of the session, or for the delay of a lock if that is longer.
     *
     * @param id the id of the session
     * @param releaseNow releases everything immediately; set it only if the program has certainly ended: otherwise two
     *     programs may use one lock at the same time
     * @throws QuorateException.SessionUnknown this cluster never had such a session
     * @throws QuorateException.SessionLost the session was lost before
     * @throws QuorateException.ClusterState the session belongs to an agent
     */
    public void endSession(String id, boolean releaseNow) {
        Futures.await(endSessionAsync(id, releaseNow));
    }

    /**
     * As {@link #endSession}, without blocking.
     *
     * @param id the id of the session
     * @param releaseNow releases everything immediately
     * @return completes when the session is over
     */
    public CompletableFuture<Void> endSessionAsync(String id, boolean releaseNow) {
        EndSessionRequest request = EndSessionRequest.newBuilder()
                .setSessionId(id)
                .setReleaseNow(releaseNow)
                .build();
        return Futures.outward(pool.ask(stubs -> stubs.sessions().endSession(request)), answer -> null);
    }

    /**
     * Frees a name, lock or election that is reserved because its former holder may still rely on it. This is for
     * operators who know that the former holder has ended; otherwise two programs may use one lock at the same time.
     * The call is safe to repeat.
     *
     * @param path the path; one that is not reserved stays as it is
     * @throws QuorateException.BadOptions the path is empty
     * @throws QuorateException.NameDelayed all names are reserved: {@link #endReservation()} frees them
     */
    public void endReservation(String path) {
        Futures.await(endReservationAsync(path));
    }

    /**
     * As {@link #endReservation(String)}, without blocking.
     *
     * @param path the path
     * @return completes when the path is free
     */
    public CompletableFuture<Void> endReservationAsync(String path) {
        if (path.isEmpty()) {
            throw new QuorateException.BadOptions("path is empty; endReservation() frees all names");
        }
        return freed(path);
    }

    /** As {@link #endReservation(String)}, for all reserved names, locks and elections. */
    public void endReservation() {
        Futures.await(endReservationAsync());
    }

    /**
     * As {@link #endReservation()}, without blocking.
     *
     * @return completes when all are free
     */
    public CompletableFuture<Void> endReservationAsync() {
        return freed("");
    }

    private CompletableFuture<Void> freed(String path) {
        EndReservationRequest request =
                EndReservationRequest.newBuilder().setPath(path).build();
        return Futures.outward(pool.ask(stubs -> stubs.names().endReservation(request)), answer -> null);
    }

    /**
     * Has a program take part in recovery until the returned object is closed. Does not block.
     *
     * <p>After each change of the cluster, the program is told to {@link Participant#prepare}, to
     * {@link Participant#recover} and to {@link Participant#resume}. The cluster starts each phase when all
     * participants have finished the one before. When the agent is gone, the program is told to prepare at once, and
     * takes part again through the next agent. The program must not use shared resources before it is told to resume
     * for the first time.
     *
     * <p>If the machine of an agent loses its network, the SDK notices this after
     * {@link ParticipantOptions#idleTimeout} at the latest. The rest of the cluster may have continued by then. So have
     * the shared resource refuse epochs that are lower than the highest one that it has seen, or call
     * {@link Quorum#get} before each use.
     *
     * <p>Close the participation before the client. Closing the client first tells the program to prepare, and does not
     * wait for it.
     *
     * @param options the options of the program
     * @param program the program, whose methods are called
     * @return the participation; close it
     */
    public Participation participate(ParticipantOptions options, Participant program) {
        return new Participation(pool, options, program);
    }

    /**
     * Makes any call with the failover of this client and its {@code callTimeout}, for methods that have no wrapper
     * here. The call must be safe to repeat.
     *
     * @param invoke makes the call with the stubs of an endpoint, as in
     *     {@code stubs -> stubs.admin().listSettings(request)}; called in the client's thread, so it must not block
     * @param <T> the answer
     * @return the answer
     */
    public <T> T call(Function<Stubs, ListenableFuture<T>> invoke) {
        return call(invoke, options().callTimeout(), true);
    }

    /**
     * Makes any call with the failover of this client, for methods that have no wrapper here.
     *
     * @param invoke makes the call with the stubs of an endpoint, as in
     *     {@code stubs -> stubs.admin().listSettings(request)}; called in the client's thread, so it must not block
     * @param timeout maximum time for all attempts
     * @param repeat whether the call is safe to repeat
     * @param <T> the answer
     * @return the answer
     * @throws QuorateException.ConnectionLost the connection was lost, and the call is not safe to repeat; it may have
     *     been carried out
     */
    public <T> T call(Function<Stubs, ListenableFuture<T>> invoke, Duration timeout, boolean repeat) {
        return Futures.await(callAsync(invoke, timeout, repeat));
    }

    /**
     * As {@link #call(Function, Duration, boolean)}, without blocking.
     *
     * @param invoke makes the call with the stubs of an endpoint; called in the client's thread, so it must not block
     * @param timeout maximum time for all attempts
     * @param repeat whether the call is safe to repeat
     * @param <T> the answer
     * @return completes with the answer
     */
    public <T> CompletableFuture<T> callAsync(
            Function<Stubs, ListenableFuture<T>> invoke, Duration timeout, boolean repeat) {
        return Futures.outward(pool.call(invoke, timeout, true, repeat), answer -> answer);
    }

    /**
     * Closes all connections, and ends all calls and watches. Close sessions first: an open session is no longer kept
     * alive. Returns when all threads of the client have ended; a thread of gRPC may continue for 1 s. A second call
     * does nothing.
     */
    @Override
    public void close() {
        pool.close();
    }

    /**
     * As {@link #close}, without blocking.
     *
     * @return completes when all threads of the client have ended
     */
    public CompletableFuture<Void> closeAsync() {
        return CompletableFuture.runAsync(pool::close, Futures.USERS);
    }

    /** Detaches a session that nobody waits for any more, so that it expires. */
    private static <R> CompletableFuture<Session> begun(CompletableFuture<R> asked, Function<R, Session> session) {
        return Futures.outward(asked, new Futures.Outcome<R, Session>() {
            @Override
            public Session answered(R answer) {
                return session.apply(answer);
            }

            @Override
            public void unwanted(Session opened) {
                opened.detach();
            }
        });
    }
}
