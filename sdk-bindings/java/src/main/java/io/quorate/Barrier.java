package io.quorate;

import io.quorate.QuorateException.BarrierNotThere;
import io.quorate.QuorateException.Refused;
import io.quorate.v1.AbortBarrierRequest;
import io.quorate.v1.EnterBarrierRequest;
import io.quorate.v1.LeaveBarrierRequest;
import io.quorate.v1.LeaveBarrierResponse;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.ToLongFunction;

/** A barrier, which a set of sessions passes together or not at all. Each use is a generation, with a rising number. */
public final class Barrier {
    /** Selects the current generation. */
    private static final long PRESENT = 0;

    /** A request to enter a generation. If it has no answer, the next call repeats it with the same id. */
    private record Entry(long generation, String id) {}

    private final Session session;
    private final String path;
    private final BarrierOptions options;
    private final Place place;
    private volatile Entry entry = new Entry(PRESENT, Session.requestId());
    private volatile String leaveId = Session.requestId();
    /** The generation that a call left when it gave up waiting; null if no call has left one since. */
    private volatile Long withdrawn;

    Barrier(Session session, String path, BarrierOptions options) {
        this.session = session;
        this.path = path;
        this.options = options;
        this.place =
                new Place(session, new LocalQueues.Key(LocalQueues.Kind.BARRIER, path), true, token -> departure());
    }

    /** {@return its path} */
    public String path() {
        return path;
    }

    /**
     * Enters the barrier, and waits without a limit until all participants have arrived. See {@link #enter(Duration)}.
     *
     * @return the generation
     */
    public long enter() {
        return enter(null);
    }

    /**
     * Enters the barrier, and waits up to {@code timeout} until all participants have arrived.
     *
     * <p>After a timeout or an interruption, the session leaves the barrier before this call returns, which takes up to
     * 2 s more. If all arrived at that moment, the call returns the generation. With
     * {@link BarrierOptions.Builder#keepPlace} the session stays: the same call continues to wait, and returns at once
     * if all have arrived in the meantime. {@link #leave()} leaves the barrier.
     *
     * @param timeout maximum time to wait; null for no limit
     * @return the generation
     * @throws QuorateException.NotGranted not all participants arrived in time
     * @throws QuorateException.DeadlineExceeded no agent answered in time
     * @throws QuorateException.BarrierBroken the generation was broken, and nobody passed
     * @throws QuorateException.BarrierMismatch the barrier exists with different settings
     * @throws QuorateException.SessionError the session is over
     */
    public long enter(Duration timeout) {
        return place.await(() -> enterAsync(timeout));
    }

    /**
     * As {@link #enter(Duration)}, for a given generation. If all have arrived for it in the meantime, the call returns
     * at once. So a program that was restarted does not wait for participants that have already passed.
     *
     * @param timeout maximum time to wait; null for no limit
     * @param generation one more than the last generation that the caller passed; 0 for the current one
     * @return the generation
     * @throws QuorateException.BadRequest there is no such generation yet
     */
    public long enter(Duration timeout, long generation) {
        return place.await(() -> enterAsync(timeout, generation));
    }

    /**
     * As {@link #enter(Duration)}, without blocking. Cancelling the future ends the wait.
     *
     * @param timeout maximum time to wait; null for no limit
     * @return completes with the generation
     */
    public CompletableFuture<Long> enterAsync(Duration timeout) {
        return enterAsync(timeout, PRESENT);
    }

    /**
     * As {@link #enter(Duration, long)}, without blocking. Cancelling the future ends the wait.
     *
     * @param timeout maximum time to wait; null for no limit
     * @param generation one more than the last generation that the caller passed; 0 for the current one
     * @return completes with the generation
     */
    public CompletableFuture<Long> enterAsync(Duration timeout, long generation) {
        Entry known = entry;
        boolean same = options.keepPlace() && known.generation == generation;
        Entry asked = same ? known : new Entry(generation, Session.requestId());
        entry = asked;
        EnterBarrierRequest request = EnterBarrierRequest.newBuilder()
                .setSession(session.token())
                .setPath(path)
                .setPlan(options.toProto())
                .setParticipant(options.participant())
                .setGeneration(generation)
                .setRequestId(asked.id)
                .build();
        withdrawn = null;
        return place.ask(
                new Place.Manner(timeout, options.keepPlace(), true),
                stubs -> stubs.barriers().enterBarrier(request),
                answer -> null,
                answered(answer -> answer.getGeneration(), id -> entry = new Entry(PRESENT, id)));
    }

    /**
     * Leaves a double barrier, and waits without a limit until all participants have left or have ended. See
     * {@link #leave(Duration)}.
     *
     * @return the generation
     */
    public long leave() {
        return leave(null);
    }

    /**
     * Leaves a double barrier, and waits up to {@code timeout} until all participants have left or have ended.
     *
     * <p>If the session still waits to enter the barrier, it gives up its place, and the call returns at once.
     *
     * @param timeout maximum time to wait; null for no limit
     * @return the generation
     * @throws QuorateException.DeadlineExceeded not all participants left in time; the same call continues to wait
     * @throws QuorateException.BarrierNotThere the session is not at the barrier
     * @throws QuorateException.SessionError the session is over
     */
    public long leave(Duration timeout) {
        return Futures.await(() -> leaveAsync(timeout));
    }

    /**
     * As {@link #leave(Duration)}, without blocking.
     *
     * @param timeout maximum time to wait; null for no limit
     * @return completes with the generation
     */
    public CompletableFuture<Long> leaveAsync(Duration timeout) {
        LeaveBarrierRequest request = LeaveBarrierRequest.newBuilder()
                .setSession(session.token())
                .setPath(path)
                .setRequestId(leaveId)
                .build();
        Futures.Outcome<LeaveBarrierResponse, Long> outcome =
                answered(answer -> answer.getGeneration(), id -> leaveId = id);
        return Futures.outward(
                session.pool().await(stubs -> stubs.barriers().leaveBarrier(request), timeout),
                new Futures.Outcome<LeaveBarrierResponse, Long>() {
                    @Override
                    public Long answered(LeaveBarrierResponse answer) {
                        place.gone();
                        return outcome.answered(answer);
                    }

                    @Override
                    public Optional<Long> failed(Throwable error) {
                        outcome.failed(error);
                        // After a call that gave up waiting, leaving is no error.
                        return error instanceof BarrierNotThere ? Optional.ofNullable(withdrawn) : Optional.empty();
                    }
                });
    }

    private Place.Request<LeaveBarrierResponse> departure() {
        LeaveBarrierRequest request = LeaveBarrierRequest.newBuilder()
                .setSession(session.token())
                .setPath(path)
                .setRequestId(Session.requestId())
                .build();
        return stubs ->
                Futures.noted(stubs.barriers().leaveBarrier(request), answer -> withdrawn = answer.getGeneration());
    }

    /**
     * Breaks the current generation: nobody passes, and all waiting calls fail. Also closes a barrier that stays open,
     * which any session may do. The call is safe to repeat.
     *
     * @param reason human-readable reason: at most 128 bytes
     * @return the generation
     * @throws QuorateException.BarrierNotThere the session has not entered the barrier
     */
    public long abort(String reason) {
        return Futures.await(abortAsync(reason));
    }

    /**
     * As {@link #abort}, without blocking.
     *
     * @param reason human-readable reason: at most 128 bytes
     * @return completes with the generation
     */
    public CompletableFuture<Long> abortAsync(String reason) {
        AbortBarrierRequest.Builder request = AbortBarrierRequest.newBuilder()
                .setSession(session.token())
                .setPath(path)
                .setReason(reason)
                .setRequestId(Session.requestId());
        return Futures.outward(
                session.pool().ask(stubs -> {
                    stubs.requestAge().ifPresent(request::setRequestAge);
                    return stubs.barriers().abortBarrier(request.build());
                }),
                answer -> answer.getGeneration());
    }

    /** Changes the request id after an answer. Without an answer, the next call repeats the same request. */
    private static <R> Futures.Outcome<R, Long> answered(ToLongFunction<R> generation, Consumer<String> next) {
        return new Futures.Outcome<R, Long>() {
            @Override
            public Long answered(R answer) {
                next.accept(Session.requestId());
                return generation.applyAsLong(answer);
            }

            @Override
            public Optional<Long> failed(Throwable error) {
                if (error instanceof Refused) {
                    next.accept(Session.requestId());
                }
                return Optional.empty();
            }
        };
    }
}
