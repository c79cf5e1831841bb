package io.quorate;

import com.google.common.util.concurrent.ListenableFuture;
import io.quorate.LocalQueues.QueueEntry;
import io.quorate.QuorateException.BarrierBroken;
import io.quorate.QuorateException.Closed;
import io.quorate.QuorateException.DeadlineExceeded;
import io.quorate.QuorateException.Interrupted;
import io.quorate.QuorateException.NameDelayed;
import io.quorate.QuorateException.NameHeld;
import io.quorate.QuorateException.NotGranted;
import io.quorate.QuorateException.Refused;
import io.quorate.QuorateException.RequestForgotten;
import io.quorate.QuorateException.Tried;
import io.quorate.v1.ValueCondition;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * The place of one lock, election or barrier object: first in the local queue, then in the queue of the agents, and
 * then the grant. A call that gives up waiting leaves the queue, unless it is to keep the place.
 *
 * <p>The state changes only in the client's thread.
 */
final class Place {
    /** How much longer than its timeout a call takes at most to leave the queue, in nanoseconds. */
    private static final long GRACE = 1_000_000_000;
    /** Timeout of a call that does not wait for other sessions, to get an answer. */
    private static final Duration LEAST = Duration.ofMillis(500);

    /** The request to the agents. */
    interface Request<R> extends Function<Stubs, ListenableFuture<R>> {
        /** {@return the same request with the same id, for a call that joins the queue} */
        default Request<R> queueing() {
            return this;
        }
    }

    /** How a call waits: its timeout, null for no limit; whether it keeps its place; whether it may join the queue. */
    record Manner(Duration timeout, boolean keep, boolean queues) {}

    private record Grant(QueueEntry entry, Token token) {}

    private final Session session;
    private final Pool pool;
    private final LocalQueues queues;
    private final LocalQueues.Key key;
    private final boolean shared;
    private final Function<Optional<Token>, Request<?>> departure;
    private final Supplier<String> obstacle;

    /** Null if the object has no place. */
    private volatile QueueEntry entry;

    private volatile Grant grant;
    private final Set<Wait<?>> waits = new HashSet<>();
    /** Whether the agents may know of the place. */
    private boolean queued;

    private boolean kept;
    private boolean asked;
    private boolean withdrawn;

    /**
     * Makes a place without a request.
     *
     * @param departure makes the call that releases a grant with this token; without a token, it releases any grant
     */
    Place(Session session, LocalQueues.Key key, boolean shared, Function<Optional<Token>, Request<?>> departure) {
        this(session, key, shared, departure, () -> "others hold it");
    }

    /** As the other constructor; {@code obstacle} says why the agents have not granted the path in time. */
    Place(
            Session session,
            LocalQueues.Key key,
            boolean shared,
            Function<Optional<Token>, Request<?>> departure,
            Supplier<String> obstacle) {
        this.session = session;
        this.pool = session.pool();
        this.queues = session.queues();
        this.key = key;
        this.shared = shared;
        this.departure = departure;
        this.obstacle = obstacle;
    }

    /** {@return the token of the grant; empty if there is none} */
    Optional<Token> token() {
        Grant known = grant;
        return known == null || known.entry.isOver() ? Optional.empty() : Optional.of(known.token);
    }

    /** {@return the condition that the grant is still held} */
    ValueCondition condition() {
        return token().map(known -> Conditions.heldUnder(key.path(), known))
                .orElseThrow(() -> Refused.notHeld(key.path()));
    }

    /** {@return whether the program may act on the grant now} */
    boolean isValid() {
        return token().isPresent() && session.isValid();
    }

    /**
     * Waits for the place.
     *
     * @param token returns the token of the answer, or null if nothing is held after the call
     * @param answered returns the result for the user
     */
    <R, T> CompletableFuture<T> ask(
            Manner manner, Request<R> request, Function<R, Token> token, Futures.Outcome<R, T> answered) {
        Wait<R> wait = new Wait<>(manner, pool.inContext(request), request.queueing(), token);
        return Futures.outward(wait.begin(), new Futures.Outcome<R, T>() {
            @Override
            public T answered(R answer) {
                return answered.answered(answer);
            }

            @Override
            public Optional<T> failed(Throwable error) {
                return answered.failed(error);
            }

            @Override
            public void unwanted(T result) {
                pool.execute(wait::unwanted);
            }
        });
    }

    /**
     * As {@link Futures#await(Supplier)}. If the thread is interrupted, the session leaves the queue before this call
     * returns.
     */
    <T> T await(Supplier<CompletableFuture<T>> call) {
        try {
            return Futures.await(call);
        } catch (Interrupted interrupted) {
            CompletableFuture<Void> left = new CompletableFuture<>();
            if (pool.execute(() -> queues.departure(key).whenComplete((done, error) -> left.complete(null)))) {
                Futures.settle(left, GRACE);
            }
            throw left.isDone() && isEmpty() ? interrupted : interrupted.withUnknownOutcome();
        }
    }

    /** Releases the grant, or leaves the queue. */
    CompletableFuture<Void> release() {
        CompletableFuture<Void> result = new CompletableFuture<>();
        Executor context = pool.options().context().get();
        if (!pool.execute(() -> release(context, result))) {
            result.completeExceptionally(new Closed());
        }
        return Futures.outward(result, done -> null);
    }

    /** As {@link #release}, if the object has a place. */
    CompletableFuture<Void> close() {
        CompletableFuture<Void> result = new CompletableFuture<>();
        Executor context = pool.options().context().get();
        Runnable task = () -> {
            if (isEmpty()) {
                result.complete(null);
            } else {
                release(context, result);
            }
        };
        if (!pool.execute(task)) {
            if (isEmpty()) {
                result.complete(null);
            } else {
                result.completeExceptionally(new Closed());
            }
        }
        return Futures.outward(result, done -> null);
    }

    /** Records that the agents have nothing of this object any more. */
    void gone() {
        pool.execute(() -> {
            if (!isEmpty() && waits.isEmpty()) {
                QueueEntry mine = entry;
                forget();
                queues.drop(mine);
            }
        });
    }

    private boolean isEmpty() {
        QueueEntry known = entry;
        return known == null || known.isOver();
    }

    private void release(Executor context, CompletableFuture<Void> result) {
        QueueEntry mine = entry;
        Optional<Token> token = token();
        forget();
        List.copyOf(waits).forEach(wait -> wait.ended(Refused.notHeld(key.path())));
        if (mine == null || mine.isOver()) {
            if (withdrawn) {
                // After a call that gave up waiting, a release is no error.
                result.complete(null);
            } else if (asked && !queues.isFree(key, false)) {
                result.completeExceptionally(Refused.notHeld(key.path()));
            } else {
                // Another object of the session may hold the grant, or the session had it before it was resumed here.
                depart(context, token, queues.leaveAll(key), result);
            }
        } else if (!mine.hasBegun()) {
            queues.drop(mine);
            result.complete(null);
        } else {
            queues.leave(mine)
                    .ifPresentOrElse(left -> depart(context, token, left, result), () -> result.complete(null));
        }
    }

    /** The user gets the result of the first attempt. Without a definite answer, the release continues. */
    private void depart(
            Executor context, Optional<Token> token, CompletableFuture<Void> left, CompletableFuture<Void> result) {
        Request<?> request = departure.apply(token);
        pool.ask(Pool.inContext(context, request)).whenComplete((answer, error) -> {
            if (error == null || error instanceof Closed || (isFinal(error) && !(error instanceof RequestForgotten))) {
                left.complete(null);
            } else {
                insist(request, token, refusal -> {}).thenRun(() -> left.complete(null));
            }
            if (error == null) {
                result.complete(null);
            } else {
                result.completeExceptionally(error);
            }
        });
    }

    /**
     * Repeats a release until an agent answers. If the cluster has forgotten its request, a new one takes its place.
     * That cannot end a later grant, because the path stays in the local queue until the release has ended.
     *
     * @param refused gets the error if there is one
     * @return completes with whether the session had a grant or a place
     */
    private CompletableFuture<Boolean> insist(Request<?> request, Optional<Token> token, Consumer<Throwable> refused) {
        return session.untilOver(pool.insist(request))
                .handle((answer, error) -> {
                    if (error instanceof RequestForgotten) {
                        return insist(departure.apply(token), token, refused);
                    }
                    Optional.ofNullable(error).ifPresent(refused);
                    return CompletableFuture.completedFuture(error == null);
                })
                .thenCompose(next -> next);
    }

    private void forget() {
        entry = null;
        grant = null;
        queued = false;
        kept = false;
    }

    private static boolean isFinal(Throwable error) {
        return error instanceof Refused refused && Failure.isFinal(refused.code(), refused.reason());
    }

    /** One call that waits. */
    private final class Wait<R> {
        private final Manner manner;
        private final Function<Stubs, ListenableFuture<R>> request;
        private final Request<R> queueing;
        private final Function<R, Token> token;
        private final long since = System.nanoTime();
        private final CompletableFuture<R> result = new CompletableFuture<>();
        private Future<?> timer = CompletableFuture.completedFuture(null);
        private CompletableFuture<R> call = new CompletableFuture<>();
        private QueueEntry mine;
        private boolean held;
        private int sent;
        private boolean over;
        private Throwable why;

        Wait(
                Manner manner,
                Function<Stubs, ListenableFuture<R>> request,
                Request<R> queueing,
                Function<R, Token> token) {
            this.manner = manner;
            this.request = stubs -> {
                sent++;
                return request.apply(stubs);
            };
            this.queueing = queueing;
            this.token = token;
        }

        CompletableFuture<R> begin() {
            result.whenComplete((answer, error) -> {
                if (result.isCancelled()) {
                    pool.execute(() -> ended(error));
                }
            });
            if (!pool.execute(this::queue)) {
                result.completeExceptionally(new Closed());
            }
            return result;
        }

        private void queue() {
            if (isEmpty()) {
                forget();
                if (!manner.queues && !queues.isFree(key, shared)) {
                    over = true;
                    why = Refused.held(key.path(), session.id());
                    tell(false);
                    return;
                }
                entry = queues.take(key, shared);
            }
            asked = true;
            waits.add(this);
            mine = entry;
            held = token().isPresent();
            if (manner.timeout != null && !mine.begun().isDone()) {
                timer = pool.schedule(this::late, Spans.nanos(limit()));
            }
            mine.begun().whenComplete((begun, error) -> {
                if (error == null) {
                    call();
                } else {
                    ended(error);
                }
            });
        }

        private Duration limit() {
            return manner.timeout.compareTo(Duration.ZERO) > 0 ? manner.timeout : LEAST;
        }

        /** Another object of the session has not released the path in time, or no agent has confirmed its release. */
        private void late() {
            boolean silence = !queues.departure(key).isDone();
            ended(silence ? new DeadlineExceeded(manner.timeout, List.of()) : notGranted(List.of()));
        }

        private NotGranted notGranted(List<Tried> tried) {
            String ahead = "another part of this program is ahead in the same session";
            String cause = mine == null || !mine.hasBegun() ? ahead : obstacle.get();
            return new NotGranted(key.path(), cause, manner.timeout, tried);
        }

        private void call() {
            timer.cancel(false);
            if (over || result.isDone()) {
                return;
            }
            queued = true;
            if (!manner.queues) {
                call = pool.ask(request);
            } else if (manner.timeout == null) {
                call = pool.await(request, null);
            } else {
                call = pool.await(request, limit().minusNanos(System.nanoTime() - since));
            }
            call.whenComplete((answer, error) -> {
                if (error == null) {
                    granted(answer);
                } else {
                    ended(error);
                }
            });
        }

        private void granted(R answer) {
            if (over) {
                return;
            }
            over = true;
            waits.remove(this);
            Token got = token.apply(answer);
            if (got == null) {
                passed();
            } else {
                grant = new Grant(mine, got);
                kept = false;
                withdrawn = false;
            }
            if (!result.complete(answer) && got != null) {
                unwanted();
            }
        }

        /** Ends a wait after which nothing is held. */
        private void passed() {
            if (entry == mine && waits.isEmpty()) {
                forget();
                queues.drop(mine);
            }
        }

        /** Releases a grant whose future the user has cancelled. */
        private void unwanted() {
            if (entry == mine && !mine.isOver() && !held && waits.isEmpty() && !manner.keep) {
                withdraw();
            }
        }

        /** Ends a wait without a grant. */
        private void ended(Throwable error) {
            if (over) {
                return;
            }
            over = true;
            why = error instanceof Refused ? queues.refusal().orElse(error) : error;
            waits.remove(this);
            timer.cancel(false);
            call.cancel(false);
            boolean others = entry != mine || !waits.isEmpty() || token().isPresent();
            boolean nothing = !queued || error instanceof Closed || isFinal(error);
            // An earlier attempt may still be at an agent that does not respond, and take the lock when that is free.
            boolean strays = error instanceof NameHeld && sent > 1;
            if (others || (kept && !manner.queues)) {
                tell(false);
            } else if (strays) {
                tell(false);
                withdraw();
            } else if (nothing) {
                withdrawn |= manner.queues;
                forget();
                queues.drop(mine);
                tell(false);
            } else if (manner.keep) {
                kept = true;
                tell(false);
            } else {
                timer = pool.schedule(() -> tell(false), GRACE);
                withdraw().thenAccept(this::tell);
            }
        }

        /** {@return completes when an agent has answered, with whether the session had a place} */
        private CompletableFuture<Boolean> withdraw() {
            forget();
            withdrawn = true;
            Optional<CompletableFuture<Void>> last = queues.leave(mine);
            if (last.isEmpty()) {
                return CompletableFuture.completedFuture(false);
            }
            Request<?> request = departure.apply(Optional.empty());
            CompletableFuture<Boolean> left = insist(request, Optional.empty(), this::noteBroken)
                    .thenCompose(had -> had || queues.refusal().isPresent()
                            ? CompletableFuture.completedFuture(had)
                            : again(request));
            left.thenAccept(had -> last.get().complete(null));
            return left;
        }

        /**
         * Repeats the request, and then withdraws it. The session had no place, but the first request may still be at
         * an agent that does not respond, and would get a place later. A request is carried out only once, so the late
         * one then has no effect. At a barrier, all may have arrived at the moment of the timeout: the repeated request
         * then returns the generation.
         */
        private CompletableFuture<Boolean> again(Request<?> leave) {
            boolean passes = key.kind() == LocalQueues.Kind.BARRIER && !result.isDone();
            if (passes) {
                timer.cancel(false);
                timer = pool.schedule(() -> tell(false), 2 * GRACE);
            }
            return pool.await(queueing, passes ? Duration.ofNanos(GRACE) : LEAST)
                    .handle((answer, error) -> {
                        if (error == null && passes && result.complete(answer)) {
                            return CompletableFuture.completedFuture(false);
                        }
                        noteBroken(error);
                        return insist(leave, Optional.empty(), this::noteBroken).thenApply(had -> false);
                    })
                    .thenCompose(next -> next);
        }

        /** Agents report a broken generation only once, so that takes the place of a timeout. */
        private void noteBroken(Throwable error) {
            if (error instanceof BarrierBroken && why instanceof DeadlineExceeded) {
                why = error;
            }
        }

        private void tell(boolean had) {
            timer.cancel(false);
            result.completeExceptionally(told(had));
        }

        /** The error for the user, whose timeout differs from that of the call to the agents. */
        private Throwable told(boolean had) {
            boolean atOnce = manner.timeout != null && manner.timeout.compareTo(Duration.ZERO) <= 0;
            if (atOnce && (why instanceof NameHeld || why instanceof NameDelayed)) {
                return notGranted(List.of());
            }
            if (manner.queues && why instanceof DeadlineExceeded late && !(why instanceof NotGranted)) {
                if (had || late.heard()) {
                    return notGranted(late.tried());
                }
                DeadlineExceeded error = new DeadlineExceeded(manner.timeout, late.tried());
                return late.isOutcomeUnknown() ? error.withUnknownOutcome() : error;
            }
            return why;
        }
    }
}
