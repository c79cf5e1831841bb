package io.quorate;

import com.google.protobuf.ByteString;
import io.quorate.QuorateException.Closed;
import io.quorate.QuorateException.Refused;
import io.quorate.v1.BindNameRequest;
import io.quorate.v1.BindNameResponse;
import io.quorate.v1.CloseSessionRequest;
import io.quorate.v1.UnbindNameRequest;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.function.Consumer;

/**
 * A session, which the SDK keeps alive through any agent. Use it in a try-with-resources statement, or close it. It is
 * thread-safe.
 *
 * <p>A session holds bindings, locks, elections, and places in queues and at barriers. It releases them when it ends:
 * when it is closed, or when no keepalive has arrived for its time to live. It survives the loss of agents.
 *
 * <p>Act on a lock only while {@link #isValid} returns true. The time counts from when the last answered keepalive was
 * <em>sent</em>. The monotonic clock stops while the machine is suspended, so the SDK also reads the wall clock, and
 * uses the longer of the two times. Nobody else gets the lock before that time has passed. Fencing tokens protect
 * against a pause between the check and the write.
 */
public final class Session implements AutoCloseable {
    private final Pool pool;
    private final String token;
    private final String id;
    private final Duration ttl;
    private final long ttlNanos;
    private final KeepAlives signs;
    private final Pool.Part part = this::cutOff;
    private final Set<Wait> waits = new HashSet<>();
    private final LocalQueues turns = new LocalQueues();
    private final Set<CompletableFuture<?>> departures = new HashSet<>();
    private CompletableFuture<Void> closing;
    private volatile Moment sent;
    private volatile QuorateException ended;
    private volatile boolean closed;

    /** Makes a session. {@code sent} is when the last answered keepalive was sent. */
    Session(Pool pool, String token, String id, Duration ttl, Moment sent) {
        this.pool = pool;
        this.token = token;
        this.id = id;
        this.ttl = ttl;
        this.ttlNanos = Spans.nanos(ttl);
        this.sent = sent;
        this.signs = new KeepAlives(pool, token, ttlNanos, this::heard, this::over);
        pool.add(part, () -> signs.start(sent));
    }

    /** {@return the public id of the session, which is not a secret} */
    public String id() {
        return id;
    }

    /** {@return the secret of the session; anyone who has it can act for the session, and resume it} */
    public String token() {
        return token;
    }

    /** {@return the time to live; the session expires when no keepalive arrives for this long} */
    public Duration ttl() {
        return ttl;
    }

    /** {@return how long the session certainly lives if no further keepalive is answered; zero if that is not known} */
    public Duration left() {
        return Duration.ofNanos(leftNanos());
    }

    /** {@return whether the program may act on the locks of the session now; never true for too long} */
    public boolean isValid() {
        return leftNanos() > 0;
    }

    /**
     * Waits until the session is over, or until none of its time is left.
     *
     * @return why the program may no longer act on what the session held
     */
    public Loss waitLost() {
        return waitLost(Duration.ZERO);
    }

    /**
     * Waits until the session is over, or until less than {@code margin} of its time is left.
     *
     * <p>Use the margin to stop work that needs the session. Two of three keepalives may fail before less than a third
     * of the time is left. After a suspension of the machine, this call may return up to 1 s late; {@link #isValid}
     * does not.
     *
     * @param margin time that must be left
     * @return why the program may no longer act on what the session held
     */
    public Loss waitLost(Duration margin) {
        return Futures.await(waitLostAsync(margin));
    }

    /**
     * As {@link #waitLost(Duration)}, without blocking.
     *
     * @param margin time that must be left
     * @return completes with why the program may no longer act on what the session held
     */
    public CompletableFuture<Loss> waitLostAsync(Duration margin) {
        return Futures.outward(wait(margin), loss -> loss);
    }

    /**
     * Calls {@code callback} once, when {@link #waitLost()} would return. Does not call it if the program closes the
     * session first.
     *
     * @param callback called in the common pool
     */
    public void onLost(Consumer<Loss> callback) {
        onLost(callback, Duration.ZERO);
    }

    /**
     * Calls {@code callback} once, when {@link #waitLost(Duration)} would return. Does not call it if the program
     * closes the session first.
     *
     * @param callback called in the common pool
     * @param margin time that must be left
     */
    public void onLost(Consumer<Loss> callback, Duration margin) {
        wait(margin)
                .thenAccept(loss -> Futures.USERS.execute(() -> {
                    if (!closed) {
                        try {
                            callback.accept(loss);
                        } catch (Throwable thrown) {
                            Log.thrown("the callback of onLost", thrown);
                        }
                    }
                }));
    }

    /**
     * Makes an exclusive lock of this session. Sends nothing: acquire the lock to get it.
     *
     * @param path the path of the lock
     * @return the lock
     */
    public Lock lock(String path) {
        return lock(path, LockOptions.builder().build());
    }

    /**
     * Makes a lock of this session. Sends nothing: acquire the lock to get it.
     *
     * @param path the path of the lock
     * @param options the options of the lock
     * @return the lock
     */
    public Lock lock(String path, LockOptions options) {
        Objects.requireNonNull(path, "path must not be null");
        Objects.requireNonNull(options, "options must not be null");
        return new Lock(this, options.claim(path), options.keepPlace());
    }

    /**
     * Makes an election that this session can join. Sends nothing.
     *
     * @param path the path of the election
     * @param value a value that others can read while this session leads: at most 64 KiB
     * @return the election
     */
    public Election election(String path, ByteString value) {
        return election(path, value, ElectionOptions.builder().build());
    }

    /**
     * Makes an election that this session can join. Sends nothing.
     *
     * @param path the path of the election
     * @param value a value that others can read while this session leads: at most 64 KiB
     * @param options the options of the election
     * @return the election
     */
    public Election election(String path, ByteString value, ElectionOptions options) {
        Objects.requireNonNull(path, "path must not be null");
        Objects.requireNonNull(value, "value must not be null");
        Objects.requireNonNull(options, "options must not be null");
        return new Election(this, path, value, options.keepPlace());
    }

    /**
     * Makes a barrier that this session can enter. Sends nothing.
     *
     * @param path the path of the barrier
     * @param options the settings of the barrier; all participants must give the same
     * @return the barrier
     */
    public Barrier barrier(String path, BarrierOptions options) {
        Objects.requireNonNull(path, "path must not be null");
        Objects.requireNonNull(options, "options must not be null");
        return new Barrier(this, path, options);
    }

    /**
     * Binds a path to a value, or changes the value of a binding of this session. If an attempt is repeated, the change
     * is still made once.
     *
     * @param path the name
     * @param value the value; at most 64 KiB
     * @return the token and the revision of the binding
     * @throws QuorateException.NameHeld another session has bound the path
     * @throws QuorateException.NameDelayed the path is kept free for a while
     * @throws QuorateException.NameMismatch the path has another use, such as a lock, or another mode
     */
    public BindNameResponse bind(String path, ByteString value) {
        return Futures.await(bindAsync(path, value, BindOptions.builder().build()));
    }

    /**
     * Binds a path to a value, or changes the value of a binding of this session. If an attempt is repeated, the change
     * is still made once.
     *
     * @param path the name
     * @param value the value; at most 64 KiB
     * @param options options of the binding
     * @return the token and the revision of the binding
     * @throws QuorateException.NameHeld another session has bound the path
     * @throws QuorateException.NameDelayed the path is kept free for a while
     * @throws QuorateException.NameChanged the binding was last changed at another revision
     * @throws QuorateException.NameMismatch the path has another use, such as a lock, or another mode
     */
    public BindNameResponse bind(String path, ByteString value, BindOptions options) {
        return Futures.await(bindAsync(path, value, options));
    }

    /**
     * As {@link #bind(String, ByteString, BindOptions)}, without blocking.
     *
     * @param path the name
     * @param value the value; at most 64 KiB
     * @param options options of the binding
     * @return completes with the token and the revision of the binding
     */
    public CompletableFuture<BindNameResponse> bindAsync(String path, ByteString value, BindOptions options) {
        Objects.requireNonNull(path, "path must not be null");
        Objects.requireNonNull(value, "value must not be null");
        Objects.requireNonNull(options, "options must not be null");
        BindNameRequest.Builder request = BindNameRequest.newBuilder()
                .setSession(token)
                .setPath(path)
                .setValue(value)
                .setShared(options.shared())
                .setRequestId(requestId());
        options.expectedRevision().ifPresent(request::setExpectedRevision);
        return Futures.outward(
                pool.ask(stubs -> {
                    stubs.requestAge().ifPresent(request::setRequestAge);
                    return stubs.names().bindName(request.build());
                }),
                answer -> answer);
    }

    /**
     * Removes a binding of the session. The call is safe to repeat.
     *
     * @param path the name
     * @throws QuorateException.NameNotHeld the session has no such binding
     */
    public void unbind(String path) {
        Futures.await(unbindAsync(path, OptionalLong.empty()));
    }

    /**
     * Removes a binding of the session if it was last changed at this revision. The call is safe to repeat.
     *
     * @param path the name
     * @param expectedRevision the revision
     * @throws QuorateException.NameNotHeld the session has no such binding
     * @throws QuorateException.NameChanged the binding was last changed at another revision
     */
    public void unbind(String path, long expectedRevision) {
        Futures.await(unbindAsync(path, OptionalLong.of(expectedRevision)));
    }

    /**
     * As {@link #unbind(String, long)}, without blocking.
     *
     * @param path the name
     * @param expectedRevision removes the binding only if it was last changed at this revision
     * @return completes when the call is done
     */
    public CompletableFuture<Void> unbindAsync(String path, OptionalLong expectedRevision) {
        Objects.requireNonNull(path, "path must not be null");
        UnbindNameRequest.Builder request =
                UnbindNameRequest.newBuilder().setSession(token).setPath(path).setRequestId(requestId());
        expectedRevision.ifPresent(request::setExpectedRevision);
        return Futures.outward(
                pool.ask(stubs -> {
                    stubs.requestAge().ifPresent(request::setRequestAge);
                    return stubs.names().unbindName(request.build());
                }),
                answer -> null);
    }

    /**
     * Ends the session, and releases everything that it holds; also if the thread is interrupted. A second call has the
     * same result.
     */
    @Override
    public void close() {
        Futures.finish(closeAsync());
    }

    /**
     * As {@link #close}, without blocking.
     *
     * @return completes when the session is over
     */
    public CompletableFuture<Void> closeAsync() {
        return Futures.outward(Futures.relay(closing()), answer -> null);
    }

    private synchronized CompletableFuture<Void> closing() {
        if (closing == null) {
            boolean over = closed || ended != null;
            detach();
            pool.execute(() -> end(Refused.ended()));
            CloseSessionRequest request =
                    CloseSessionRequest.newBuilder().setSession(token).build();
            closing = over
                    ? CompletableFuture.completedFuture(null)
                    : pool.ask(stubs -> stubs.sessions().closeSession(request)).thenApply(answer -> null);
        }
        return closing;
    }

    /**
     * Stops the keepalives. Another program can resume the session until its time to live is over. Does not block.
     *
     * @return the token of the session
     */
    public String detach() {
        closed = true;
        pool.execute(this::stop);
        return token;
    }

    Pool pool() {
        return pool;
    }

    /** The queues of the objects of this session. Used only in the client's thread. */
    LocalQueues queues() {
        return turns;
    }

    /** Cancels a call when the session is over. Used only in the client's thread. */
    <T> CompletableFuture<T> untilOver(CompletableFuture<T> call) {
        departures.add(call);
        call.whenComplete((answer, error) -> departures.remove(call));
        return call;
    }

    /** Makes a random id for a request, so that its retries have no further effect. */
    static String requestId() {
        return UUID.randomUUID().toString();
    }

    private long leftNanos() {
        return ended != null || closed ? 0 : Math.max(0, ttlNanos - sent.elapsed());
    }

    /** Ends all waits, because the client is closed. */
    private void cutOff() {
        turns.refuse(new Closed());
        stop();
    }

    /** Records that the session is over, and has lost everything that it held. */
    private void end(QuorateException why) {
        turns.refuse(why);
        List.copyOf(departures).forEach(call -> call.cancel(false));
    }

    private void stop() {
        closed = true;
        signs.stop();
        List.copyOf(waits).forEach(Wait::look);
        pool.remove(part);
    }

    private void heard(Moment moment) {
        sent = moment;
    }

    private void over(QuorateException error) {
        ended = error;
        Log.lost(id, error);
        end(error);
        List.copyOf(waits).forEach(Wait::look);
    }

    private CompletableFuture<Loss> wait(Duration margin) {
        Wait wait = new Wait(Spans.nanos(margin));
        if (!pool.execute(wait::begin)) {
            wait.look();
        }
        return wait.done;
    }

    /** A call that waits until the session is over. */
    private final class Wait {
        private final long margin;
        private final CompletableFuture<Loss> done = new CompletableFuture<>();
        private Future<?> timer = CompletableFuture.completedFuture(null);

        Wait(long margin) {
            this.margin = margin;
        }

        void begin() {
            waits.add(this);
            look();
        }

        void look() {
            timer.cancel(false);
            long left = leftNanos() - margin;
            if (ended != null) {
                done.complete(new Loss(Optional.of(ended)));
            } else if (left <= 0) {
                done.complete(new Loss(Optional.empty()));
            }
            if (done.isDone()) {
                waits.remove(this);
            } else {
                timer = pool.schedule(this::look, Math.min(left, Moment.LOOK));
            }
        }
    }
}
