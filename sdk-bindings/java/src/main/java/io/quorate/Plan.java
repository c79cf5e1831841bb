package io.quorate;

import io.quorate.QuorateException.ConnectionLost;
import io.quorate.QuorateException.DeadlineExceeded;
import io.quorate.QuorateException.Tried;
import io.quorate.QuorateException.Unavailable;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongSupplier;

/**
 * The attempts of one call: which endpoint comes next, and which error ends the call.
 *
 * <p>A plan does no IO. The caller gets the next attempt from {@link #step}, and reports errors to {@link #failed}.
 */
final class Plan {
    /** The timeout of an attempt without a limit. */
    static final long ENDLESS = Long.MAX_VALUE;
    /** An attempt that ends less than this before its timeout has timed out, in nanoseconds. Timers are not exact. */
    private static final long TIMER_SLACK = 100_000_000;

    private final ClientOptions options;
    private final LongSupplier clock;
    private final Route route;
    private final Duration limit;
    private final long end;
    private final long share;
    private final boolean repeat;
    private final boolean untilAnswered;
    private final Map<String, Tried> tried = new LinkedHashMap<>();
    private boolean heard;
    private long attemptStart;
    private long attemptTimeout;

    /**
     * The attempts of a call that starts now. Without {@code limit}, the call has no deadline. With {@code shared},
     * each endpoint gets a share of the time.
     */
    Plan(ClientOptions options, int first, Duration limit, boolean shared, boolean repeat) {
        this(options, first, limit, shared, repeat, System::nanoTime);
    }

    /** The same, with a clock in nanoseconds. */
    Plan(ClientOptions options, int first, Duration limit, boolean shared, boolean repeat, LongSupplier clock) {
        this.options = options;
        this.clock = clock;
        this.route = new Route(options.endpoints().size(), first, options.requireQuorum());
        this.limit = limit;
        this.end = limit == null ? 0 : clock.getAsLong() + Spans.nanos(limit);
        this.share = limit != null && shared ? options.share(Spans.nanos(limit)) : ENDLESS;
        this.repeat = repeat;
        this.untilAnswered = false;
    }

    /**
     * The attempts of a call that is repeated until an agent accepts or refuses it. Each attempt takes up to
     * {@code share} nanoseconds.
     */
    Plan(ClientOptions options, int first, long share) {
        this.options = options;
        this.clock = System::nanoTime;
        this.route = new Route(options.endpoints().size(), first, options.requireQuorum());
        this.limit = null;
        this.end = 0;
        this.share = share;
        this.repeat = true;
        this.untilAnswered = true;
    }

    /**
     * The next attempt: the index of the endpoint, the pause before it and its timeout, both in nanoseconds, and
     * whether an agent that is cut off is to refuse it.
     */
    record Attempt(int index, long pause, long timeout, boolean requireQuorum) {}

    Route route() {
        return route;
    }

    /**
     * Returns the next attempt.
     *
     * @throws Unavailable each endpoint was tried as often as the options allow
     * @throws DeadlineExceeded the deadline has passed
     */
    Attempt step() {
        Route.Step step = route.step();
        attemptStart = clock.getAsLong() + step.pause();
        long left = limit == null ? ENDLESS : end - attemptStart;
        attemptTimeout = Math.min(left, share);
        Attempt attempt = new Attempt(step.index(), step.pause(), attemptTimeout, step.requireQuorum());
        if (limit == null) {
            return attempt;
        }
        boolean silence = tried.values().stream().anyMatch(Tried::silent);
        // A call that waits for other sessions also waits for agents that do not respond.
        boolean allTried = step.roundsDone() >= options.rounds() && !(silence && share == ENDLESS);
        if (left <= 0 || allTried) {
            List<Tried> all = List.copyOf(tried.values());
            if (left <= 0 && (all.isEmpty() || silence)) {
                throw new DeadlineExceeded(limit, all, heard);
            }
            throw new Unavailable(all);
        }
        return attempt;
    }

    /** Maximum time for a search for a current agent, in nanoseconds. Half of the time is kept for the fallback. */
    long searchTime() {
        return limit == null ? Route.SEARCH : Math.min(Route.SEARCH, (end - clock.getAsLong()) / 2);
    }

    /** Records whether the agent at which the call waits answers other calls. */
    void heard(boolean answers) {
        heard = answers;
    }

    boolean isHeard() {
        return heard;
    }

    /**
     * Records a failed attempt. Returns whether to search for a current agent before the next one.
     *
     * @throws QuorateException.Refused every other endpoint would answer the same
     * @throws ConnectionLost the call is not safe to repeat, and may have been carried out
     */
    boolean failed(Failure failure) {
        boolean mayPass = failure.mayPass() || failure.isKeyRenewed() || (repeat && failure.isCut());
        if (untilAnswered ? failure.isFinal() : !mayPass) {
            throw failure.refused();
        }
        if (!repeat && failure.wasSent()) {
            throw new ConnectionLost(failure.tried());
        }
        if (isIdleCut(failure)) {
            route.resetRounds();
        }
        Route.Verdict verdict = route.failed(failure, clock.getAsLong());
        if (verdict.counts()) {
            tried.put(failure.endpoint(), failure.tried());
        }
        return verdict.search();
    }

    /** Whether the attempt was cut after a while and before its own timeout, as by the idle timeout of a proxy. */
    private boolean isIdleCut(Failure failure) {
        long lasted = clock.getAsLong() - attemptStart;
        boolean timedOut = lasted >= attemptTimeout - TIMER_SLACK;
        return failure.isCut() && failure.wasSent() && lasted >= Resume.GOOD_AFTER && !timedOut;
    }
}
