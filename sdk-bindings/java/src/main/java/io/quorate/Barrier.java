package io.quorate;

import com.google.protobuf.ByteString;
import io.quorate.QuorateException.AccessDenied;
import io.quorate.QuorateException.BarrierNotThere;
import io.quorate.QuorateException.DeadlineExceeded;
import io.quorate.QuorateException.NotGranted;
import io.quorate.QuorateException.Refused;
import io.quorate.v1.AbortBarrierRequest;
import io.quorate.v1.EnterBarrierRequest;
import io.quorate.v1.EnterBarrierResponse;
import io.quorate.v1.GetBarrierRequest;
import io.quorate.v1.LeaveBarrierRequest;
import io.quorate.v1.LeaveBarrierResponse;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/** A barrier, which a set of sessions passes together or not at all. Each use is a generation, with a rising number. */
public final class Barrier {
    /** Selects the current generation. */
    private static final long PRESENT = 0;

    /** How long a call that timed out takes at most to find out who is still inside. */
    private static final Duration LOOK = Duration.ofSeconds(1);

    /** A request to enter. If it has no answer, the next call with the same options repeats it with the same id. */
    private record Entry(MeetOptions options, String id) {}

    private final Session session;
    private final String path;
    private final BarrierOptions options;
    private final Place place;
    /** Null if no request is pending. */
    private volatile Entry entry;

    private volatile String leaveId = Session.requestId();
    /** The response to a call that gave up waiting; null if no call has left the barrier since. */
    private volatile LeaveBarrierResponse withdrawn;

    Barrier(Session session, String path, BarrierOptions options) {
        this.session = session;
        this.path = path;
        this.options = options;
        this.place = new Place(
                session,
                new LocalQueues.Key(LocalQueues.Kind.BARRIER, path),
                true,
                token -> departure(),
                this::missing);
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
     * @throws QuorateException.NotGranted not all participants arrived in time; without {@code keepPlace}, the text names those that were missing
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
        return pass(timeout, new MeetOptions(ByteString.EMPTY, true, generation), EnterBarrierResponse::getGeneration);
    }

    /**
     * As {@link #meet(Duration, MeetOptions)}, without a limit and without a value.
     *
     * @return the result of the generation
     */
    public BarrierResult meet() {
        return meet(null, ByteString.EMPTY);
    }

    /**
     * As {@link #meet(Duration, MeetOptions)}, with a value and no other options.
     *
     * @param timeout maximum time to wait; null for no limit
     * @param value data for the other participants: at most 64 KiB, and 1 MiB for all that wait
     * @return the result of the generation
     */
    public BarrierResult meet(Duration timeout, ByteString value) {
        return meet(timeout, MeetOptions.builder().value(value).build());
    }

    /**
     * Enters the barrier as {@link #enter(Duration)} does, and throws the same errors. Returns the rank of the caller,
     * and all participants with their values.
     *
     * @param timeout maximum time to wait; null for no limit
     * @param meeting the value of the caller, and further options
     * @return the result of the generation
     * @throws QuorateException.ClusterState an agent is older than 0.5.0, or the generation is too old; the text says
     *     so if the barrier was passed all the same
     */
    public BarrierResult meet(Duration timeout, MeetOptions meeting) {
        return place.await(() -> meetAsync(timeout, meeting));
    }

    /**
     * As {@link #meet(Duration, MeetOptions)}, without blocking. Cancelling the future ends the wait.
     *
     * @param timeout maximum time to wait; null for no limit
     * @param meeting the value of the caller, and further options
     * @return completes with the result of the generation
     */
    public CompletableFuture<BarrierResult> meetAsync(Duration timeout, MeetOptions meeting) {
        return pass(timeout, meeting, answer -> {
            if (!answer.hasResult()) {
                throw Refused.noResult(path, answer.getGeneration());
            }
            return BarrierResult.of(answer.getGeneration(), answer.getResult());
        });
    }

    private <T> CompletableFuture<T> pass(
            Duration timeout, MeetOptions meeting, Function<EnterBarrierResponse, T> result) {
        Entry known = entry;
        boolean same = options.keepPlace() && known != null && known.options.equals(meeting);
        Entry asked = same ? known : new Entry(meeting, Session.requestId());
        EnterBarrierRequest request = EnterBarrierRequest.newBuilder()
                .setSession(session.token())
                .setPath(path)
                .setPlan(options.toProto())
                .setParticipant(options.participant())
                .setGeneration(meeting.generation())
                .setValue(meeting.value())
                .setWithParticipants(!meeting.rankOnly())
                .setRequestId(asked.id)
                .build();
        entry = asked;
        withdrawn = null;
        return place.ask(
                new Place.Manner(timeout, options.keepPlace(), true),
                stubs -> stubs.barriers().enterBarrier(request),
                answer -> null,
                answered(result, this::forgetRequests));
    }

    /** After an answer, an unanswered request of the other kind belongs to an earlier generation. */
    private void forgetRequests() {
        entry = null;
        leaveId = Session.requestId();
    }

    /** Says why a call to enter has timed out. */
    private String missing() {
        LeaveBarrierResponse left = withdrawn;
        return "others are missing" + (left == null ? "" : Absences.text(": ", left.getAbsentList()));
    }

    /**
     * Leaves a double barrier, and waits without a limit until all participants have left. See {@link #leave(Duration)}.
     *
     * @return the generation
     */
    public long leave() {
        return leave(null);
    }

    /**
     * Leaves a double barrier, and waits up to {@code timeout} until all participants have left. After a timeout, it
     * takes up to 1 s more to find out who is still inside, and the same call continues to wait.
     *
     * <p>If the session still waits to enter the barrier, it gives up its place, and the call returns at once. If the
     * work inside has failed, call {@link #abort} instead, so that the others do not go on.
     *
     * @param timeout maximum time to wait; null for no limit
     * @return the generation
     * @throws QuorateException.NotGranted not all participants left in time; the text names them
     * @throws QuorateException.DeadlineExceeded no agent answered in time
     * @throws QuorateException.BarrierBroken a participant aborted, or its session ended inside and the departure
     *     policy is the default one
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
        return depart(timeout, LeaveBarrierResponse::getGeneration);
    }

    /**
     * As {@link #leaveWithResult(Duration)}, without a limit.
     *
     * @return the generation, and the participants whose sessions ended inside
     */
    public LeaveResult leaveWithResult() {
        return leaveWithResult(null);
    }

    /**
     * Leaves the barrier as {@link #leave(Duration)} does, and throws the same errors.
     *
     * @param timeout maximum time to wait; null for no limit
     * @return the generation, and the participants whose sessions ended inside
     */
    public LeaveResult leaveWithResult(Duration timeout) {
        return Futures.await(() -> leaveWithResultAsync(timeout));
    }

    /**
     * As {@link #leaveWithResult(Duration)}, without blocking.
     *
     * @param timeout maximum time to wait; null for no limit
     * @return completes with the generation, and the participants whose sessions ended inside
     */
    public CompletableFuture<LeaveResult> leaveWithResultAsync(Duration timeout) {
        return depart(timeout, answer -> new LeaveResult(answer.getGeneration(), answer.getAbsentList()));
    }

    private <T> CompletableFuture<T> depart(Duration timeout, Function<LeaveBarrierResponse, T> result) {
        LeaveBarrierRequest request = LeaveBarrierRequest.newBuilder()
                .setSession(session.token())
                .setPath(path)
                .setRequestId(leaveId)
                .build();
        Futures.Outcome<LeaveBarrierResponse, T> outcome = answered(result, this::forgetRequests);
        CompletableFuture<LeaveBarrierResponse> call =
                session.pool().await(stubs -> stubs.barriers().leaveBarrier(request), timeout);
        return Futures.outward(
                Futures.explained(call, this::stillInside), new Futures.Outcome<LeaveBarrierResponse, T>() {
                    @Override
                    public T answered(LeaveBarrierResponse answer) {
                        place.gone();
                        return outcome.answered(answer);
                    }

                    @Override
                    public Optional<T> failed(Throwable error) {
                        outcome.failed(error);
                        // After a call that gave up waiting, leaving is no error.
                        return error instanceof BarrierNotThere
                                ? Optional.ofNullable(withdrawn).map(result)
                                : Optional.empty();
                    }
                });
    }

    /** Returns the error for a call to leave that timed out: one that blames no agent if the session waits for others. */
    private CompletableFuture<DeadlineExceeded> stillInside(DeadlineExceeded late) {
        GetBarrierRequest request = GetBarrierRequest.newBuilder().setPath(path).build();
        Function<String, NotGranted> others =
                names -> new NotGranted(path, "not all participants have left" + names, late.limit(), late.tried());
        return session.pool()
                .call(stubs -> stubs.barriers().getBarrier(request), LOOK, true, true)
                .handle((answer, error) -> {
                    if (error != null) {
                        // Without the right `see`, an agent that responded has to do.
                        return error instanceof AccessDenied && late.heard() ? others.apply("") : late;
                    }
                    io.quorate.v1.Barrier state = answer.getBarrier();
                    return state.getLeavingSessionIdsList().contains(session.id())
                            ? others.apply(Absences.text("; still inside: ", state.getAbsentList()))
                            : late;
                });
    }

    private Place.Request<LeaveBarrierResponse> departure() {
        LeaveBarrierRequest request = LeaveBarrierRequest.newBuilder()
                .setSession(session.token())
                .setPath(path)
                .setRequestId(Session.requestId())
                .build();
        return stubs -> Futures.noted(stubs.barriers().leaveBarrier(request), answer -> withdrawn = answer);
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

    /** Calls {@code settled} after an answer. Without an answer, the next call repeats the same request. */
    private static <R, T> Futures.Outcome<R, T> answered(Function<R, T> result, Runnable settled) {
        return new Futures.Outcome<R, T>() {
            @Override
            public T answered(R answer) {
                settled.run();
                return result.apply(answer);
            }

            @Override
            public Optional<T> failed(Throwable error) {
                if (error instanceof Refused) {
                    settled.run();
                }
                return Optional.empty();
            }
        };
    }
}
