package io.quorate;

import com.google.common.util.concurrent.ListenableFuture;
import io.quorate.QuorateException.NameDelayed;
import io.quorate.QuorateException.NameHeld;
import io.quorate.v1.AcquireLockRequest;
import io.quorate.v1.AcquireLockResponse;
import io.quorate.v1.LockClaim;
import io.quorate.v1.NameMode;
import io.quorate.v1.ReleaseLockRequest;
import io.quorate.v1.ReleaseLockResponse;
import io.quorate.v1.ValueCondition;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * A lock of a session. In a try-with-resources statement, it is released at the end:
 *
 * <pre>{@code try (Lock lock = session.lock("db/migrate")) {
 *     Token token = lock.acquire();
 *     ... } }</pre>
 *
 * <p>Sessions get the lock in the order in which they asked for it. Every grant has a fencing {@link #token}. The lock
 * is lost when the session is lost, so check {@link #isValid} before you act.
 *
 * <p>Lock objects of one session for the same path wait for each other. So threads exclude each other if each has its
 * own lock object, or if they call {@link #hold()} on a shared one. Objects with a shared mode hold the lock together,
 * and the last one releases it.
 */
public final class Lock implements AutoCloseable {
    private final Session session;
    private final LockClaim claim;
    private final boolean keepPlace;
    private final Place place;

    Lock(Session session, LockClaim claim, boolean keepPlace) {
        this.session = session;
        this.claim = claim;
        this.keepPlace = keepPlace;
        boolean shared = claim.getMode() == NameMode.NAME_MODE_SHARED;
        this.place = new Place(
                session, new LocalQueues.Key(LocalQueues.Kind.LOCK, claim.getPath()), shared, this::departure);
    }

    /** {@return the path of the lock} */
    public String path() {
        return claim.getPath();
    }

    /** {@return the fencing token; empty if this object does not hold the lock} */
    public Optional<Token> token() {
        return place.token();
    }

    /**
     * A condition for changes of {@link Values}: this object still holds the lock with its current token. So a program
     * that was suspended and lost the lock changes nothing.
     *
     * @return the condition
     * @throws QuorateException.NameNotHeld this object does not hold the lock
     */
    public ValueCondition condition() {
        return place.condition();
    }

    /** {@return whether this object holds the lock and the program may act on it now; never true for too long} */
    public boolean isValid() {
        return place.isValid();
    }

    /**
     * Acquires the lock, and waits for it without a limit. See {@link #acquire(Duration)}.
     *
     * @return the fencing token
     */
    public Token acquire() {
        return acquire(null);
    }

    /**
     * Acquires the lock, and waits for it up to {@code timeout}.
     *
     * <p>After a timeout or an interruption, the session leaves the queue before this call returns, which takes up to
     * 1 s more. With {@link LockOptions.Builder#keepPlace} it stays there, and the same call continues to wait. An
     * object that already holds the lock gets the same token again.
     *
     * @param timeout maximum time to wait; null for no limit, zero to acquire the lock only if it is free
     * @return the fencing token
     * @throws QuorateException.NotGranted another session held the lock all the time
     * @throws QuorateException.DeadlineExceeded no agent answered in time
     * @throws QuorateException.SessionError the session is over
     * @throws QuorateException.NameMismatch the path has another use, such as an election, or another mode
     * @throws QuorateException.LimitReached the queue is full
     */
    public Token acquire(Duration timeout) {
        return place.await(() -> acquireAsync(timeout));
    }

    /**
     * As {@link #acquire(Duration)}, without blocking. Cancelling the future ends the wait.
     *
     * @param timeout maximum time to wait; null for no limit, zero to acquire the lock only if it is free
     * @return completes with the fencing token
     */
    public CompletableFuture<Token> acquireAsync(Duration timeout) {
        boolean queues = timeout == null || timeout.compareTo(Duration.ZERO) > 0;
        return place.ask(
                new Place.Manner(timeout, keepPlace, queues), new Request(queues), Lock::granted, Lock::granted);
    }

    /**
     * Acquires the lock if it is free, without joining the queue.
     *
     * @return the fencing token; empty if the lock is not free
     * @throws QuorateException.SessionError the session is over
     * @throws QuorateException.NameMismatch the path has another use, such as an election, or another mode
     */
    public Optional<Token> tryAcquire() {
        return place.await(this::tryAcquireAsync);
    }

    /**
     * As {@link #tryAcquire}, without blocking.
     *
     * @return completes with the fencing token; empty if the lock is not free
     */
    public CompletableFuture<Optional<Token>> tryAcquireAsync() {
        Duration limit = session.pool().options().callTimeout();
        Futures.Outcome<AcquireLockResponse, Optional<Token>> outcome = new Futures.Outcome<>() {
            @Override
            public Optional<Token> answered(AcquireLockResponse answer) {
                return Optional.of(granted(answer));
            }

            @Override
            public Optional<Optional<Token>> failed(Throwable error) {
                boolean taken = error instanceof NameHeld || error instanceof NameDelayed;
                return taken ? Optional.of(Optional.empty()) : Optional.empty();
            }
        };
        return place.ask(new Place.Manner(limit, keepPlace, false), new Request(false), Lock::granted, outcome);
    }

    /**
     * Acquires the lock for a new lock object, and waits for it without a limit. See {@link #hold(Duration)}.
     *
     * @return the lock object that holds the lock; close it
     */
    public Lock hold() {
        return hold(null);
    }

    /**
     * Acquires the lock for a new lock object, so that threads that share this object exclude each other.
     *
     * <pre>{@code try (Lock held = lock.hold(Duration.ofSeconds(10))) {
     *     write(held.token().orElseThrow()); } }</pre>
     *
     * @param timeout maximum time to wait, with the same errors as {@link #acquire(Duration)}
     * @return the lock object that holds the lock; close it
     */
    public Lock hold(Duration timeout) {
        Lock own = new Lock(session, claim, false);
        own.acquire(timeout);
        return own;
    }

    /**
     * Releases the lock, or leaves the queue; also if the thread is interrupted. The call is safe to repeat.
     *
     * @throws QuorateException.NameNotHeld this object neither holds the lock nor waits for it
     * @throws QuorateException.SessionError the session is over, and has lost the lock: another session may hold it
     *     already
     */
    public void release() {
        Futures.finish(releaseAsync());
    }

    /**
     * As {@link #release}, without blocking. The call continues if the future is cancelled.
     *
     * @return completes when the call is done
     */
    public CompletableFuture<Void> releaseAsync() {
        return place.release();
    }

    /**
     * Releases the lock, or leaves the queue, if this object holds the lock or waits for it. Otherwise it does nothing.
     */
    @Override
    public void close() {
        Futures.finish(place.close());
    }

    /** The request for the lock. */
    private final class Request implements Place.Request<AcquireLockResponse> {
        private final boolean queues;
        private final AcquireLockRequest.Builder queueing = AcquireLockRequest.newBuilder()
                .setSession(session.token())
                .setClaim(claim)
                .setRequestId(Session.requestId());

        Request(boolean queues) {
            this.queues = queues;
        }

        @Override
        public ListenableFuture<AcquireLockResponse> apply(Stubs stubs) {
            LockClaim how = claim.toBuilder().setNoWait(!queues).build();
            return stubs.locks().acquireLock(queueing.clone().setClaim(how).build());
        }

        @Override
        public Place.Request<AcquireLockResponse> queueing() {
            return stubs -> stubs.locks().acquireLock(queueing.build());
        }
    }

    private Place.Request<ReleaseLockResponse> departure(Optional<Token> token) {
        ReleaseLockRequest.Builder request = ReleaseLockRequest.newBuilder()
                .setSession(session.token())
                .setPath(path())
                .setRequestId(Session.requestId());
        token.map(Token::toProto).ifPresent(request::setToken);
        return stubs -> {
            stubs.requestAge().ifPresentOrElse(request::setRequestAge, request::clearRequestAge);
            return stubs.locks().releaseLock(request.build());
        };
    }

    private static Token granted(AcquireLockResponse answer) {
        return Token.of(answer.getToken());
    }
}
