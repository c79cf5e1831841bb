package io.quorate;

import com.google.common.util.concurrent.ListenableFuture;
import io.quorate.QuorateException.Closed;
import io.quorate.QuorateException.DeadlineExceeded;
import io.quorate.QuorateException.Tried;
import io.quorate.v1.GetQuorumRequest;
import io.quorate.v1.GetQuorumResponse;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;

/**
 * The promise that the node of a client's first endpoint has quorum. The SDK renews it in the background. Use it in a
 * try-with-resources statement, or close it. It is thread-safe.
 *
 * <p>Act only while {@link #isValid} returns true. The time counts from when the last granted request was
 * <em>sent</em>, by the same clocks as that of a session. A lease that has run out or was closed, also with its client,
 * is over for good: wait for a new one.
 */
public final class QuorumLease implements AutoCloseable {
    /** Time between two requests while the node has no quorum, in nanoseconds. */
    private static final long POLL = 100_000_000;
    /** Minimum time between two renewals, in nanoseconds. */
    private static final long LEAST = 10_000_000;

    /** A promise of quorum for a time in nanoseconds. */
    private record Promise(Moment sent, long nanos) {
        long left() {
            return nanos - sent.elapsed();
        }
    }

    private final Pool pool;
    private final Endpoint endpoint;
    private final KeyRetry retry;
    private final Pool.Part part = () -> end(new Closed());
    private final CompletableFuture<QuorumLease> granted = new CompletableFuture<>();
    private final CompletableFuture<Void> lost = new CompletableFuture<>();
    private volatile long epoch;

    /** Guards the promise and its end. It is private, so that a program cannot block the client's thread. */
    private final Object lock = new Object();

    private Promise longest;
    private boolean over;

    // Used only in the client's thread.
    private Tried last;
    /** The request under way, or the pause before the next one. */
    private Future<?> pending = CompletableFuture.completedFuture(null);
    /** The end of the wait for quorum, and then that of the lease. */
    private Future<?> timer = CompletableFuture.completedFuture(null);

    private QuorumLease(Pool pool) {
        this.pool = pool;
        this.endpoint = pool.endpoint(0);
        this.retry = pool.keyRetry();
        this.last = Failure.silence(endpoint.name()).tried();
    }

    /** Waits until the node has quorum. Without {@code timeout}, the wait has no limit. */
    static CompletableFuture<QuorumLease> open(Pool pool, Duration timeout) {
        QuorumLease lease = new QuorumLease(pool);
        pool.add(lease.part, () -> lease.start(timeout));
        CompletableFuture<QuorumLease> opened = Futures.outward(lease.granted, same -> same);
        opened.whenComplete((same, failure) -> {
            if (failure != null) {
                lease.close();
            }
        });
        return opened;
    }

    /** {@return the epoch of the latest grant, which may rise; send it with each write to shared storage} */
    public long epoch() {
        return epoch;
    }

    /** {@return how long the node certainly has quorum; zero when the lease is over} */
    public Duration left() {
        return Duration.ofNanos(leftNanos());
    }

    /** {@return whether the node has quorum now; never true for too long, and never again after false} */
    public boolean isValid() {
        return leftNanos() > 0;
    }

    /**
     * Waits until the lease is over. After a suspension of the machine, this call may return up to 1 s late;
     * {@link #isValid} does not.
     */
    public void waitLost() {
        Futures.await(waitLostAsync());
    }

    /**
     * As {@link #waitLost}, without blocking.
     *
     * @return completes when the lease is over
     */
    public CompletableFuture<Void> waitLostAsync() {
        return Futures.outward(Futures.relay(lost), nothing -> null);
    }

    /** Ends the lease and its renewals. The node keeps its quorum. Does not block. */
    @Override
    public void close() {
        markOver();
        pool.execute(part::stop);
    }

    private long leftNanos() {
        synchronized (lock) {
            long left = longest.left();
            over |= left <= 0;
            return over ? 0 : left;
        }
    }

    private void markOver() {
        synchronized (lock) {
            over = true;
        }
    }

    private void start(Duration timeout) {
        if (timeout != null) {
            timer = pool.schedule(() -> giveUp(timeout), Spans.nanos(timeout));
        }
        ask();
    }

    private void giveUp(Duration timeout) {
        String text = "no quorum within " + Spans.text(timeout) + ": " + last.endpoint() + ": " + last.what();
        end(new DeadlineExceeded(text, timeout, List.of(last), false));
    }

    /** Ends the lease, or fails the wait for it. */
    private void end(RuntimeException why) {
        markOver();
        timer.cancel(false);
        pending.cancel(true);
        pool.remove(part);
        lost.complete(null);
        granted.completeExceptionally(why);
    }

    private void ask() {
        Moment sent = Moment.now();
        retry.begin();
        try {
            long timeout = Spans.nanos(pool.options().callTimeout());
            ListenableFuture<GetQuorumResponse> asked = new Stubs(endpoint.name(), endpoint.ready(), timeout)
                    .quorum()
                    .getQuorum(GetQuorumRequest.getDefaultInstance());
            pending = asked;
            asked.addListener(() -> answered(asked, sent), pool::execute);
        } catch (RuntimeException thrown) {
            Log.thrown("an interceptor", thrown);
            goOn(Optional.of(thrown));
        }
    }

    private void answered(Future<GetQuorumResponse> asked, Moment sent) {
        if (lost.isDone()) {
            return;
        }
        if (asked.state() == Future.State.SUCCESS) {
            hear(asked.resultNow().getQuorum(), sent);
            goOn(Optional.empty());
        } else {
            Failure failure = retry.judge(Failure.of(endpoint.name(), asked.exceptionNow()));
            last = failure.tried();
            goOn(failure.isFinal() ? Optional.of(failure.refused()) : Optional.empty());
        }
    }

    private void hear(io.quorate.v1.Quorum quorum, Moment sent) {
        Promise promise = new Promise(sent, Spans.nanos(Spans.of(quorum.getValidDuration())));
        if (!quorum.getGranted() || promise.left() <= 0) {
            last = new Tried(endpoint.name(), quorum.getText(), Optional.empty(), false);
            return;
        }
        synchronized (lock) {
            if (longest != null && !isValid()) {
                return;
            }
            epoch = quorum.getEpoch();
            if (longest == null || promise.left() > longest.left()) {
                longest = promise;
            }
        }
        if (!granted.isDone()) {
            timer.cancel(false);
            timer = pool.schedule(this::expire, 0);
            granted.complete(this);
        }
    }

    /** Schedules the next request. A final error ends a wait, but what a lease was promised still holds. */
    private void goOn(Optional<RuntimeException> error) {
        if (longest != null) {
            pending = pool.schedule(this::ask, Math.max(leftNanos() / 3, LEAST));
        } else if (error.isPresent()) {
            end(error.get());
        } else {
            pending = pool.schedule(this::ask, POLL);
        }
    }

    private void expire() {
        long left = leftNanos();
        if (left > 0) {
            timer = pool.schedule(this::expire, Math.min(left, Moment.LOOK));
        } else {
            part.stop();
        }
    }
}
