package io.quorate;

import io.quorate.QuorateException.Tried;
import io.quorate.QuorateException.Unavailable;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** The state of a watch between its streams: its cursor, the next endpoint, and since when it has had no message. */
final class Resume {
    /** How long a stream or an attempt must last for the next one to follow without a pause, in nanoseconds. */
    static final long GOOD_AFTER = 2_000_000_000;

    private final Route route;
    private final long giveUpAfter;
    private final Map<String, Tried> tried = new LinkedHashMap<>();
    private String cursor;
    private long cutOff = System.nanoTime();
    private long opened;

    /** Starts after {@code cursor}. Without {@code giveUpAfter}, the watch never gives up. */
    Resume(Route route, String cursor, Duration giveUpAfter) {
        this.route = route;
        this.cursor = cursor;
        this.giveUpAfter = giveUpAfter == null ? Plan.ENDLESS : Spans.nanos(giveUpAfter);
    }

    /** The position after the last message with a cursor; empty at first. */
    String cursor() {
        return cursor;
    }

    /**
     * Returns the next attempt to open a stream.
     *
     * @throws Unavailable no message has come for the maximum time
     */
    Route.Step step() {
        Route.Step step = route.step();
        if (!step.isMove() && !tried.isEmpty() && System.nanoTime() - cutOff + step.pause() >= giveUpAfter) {
            throw new Unavailable(tried());
        }
        return step;
    }

    /** The endpoints that have failed since the last message. */
    List<Tried> tried() {
        return List.copyOf(tried.values());
    }

    /** Whether an endpoint has not failed since the last message. */
    boolean isFirstRound(String endpoint) {
        return !tried.containsKey(endpoint);
    }

    /** Records that a stream is being opened. */
    void opened() {
        opened = System.nanoTime();
    }

    /** Records a message. {@code after} is empty if the message has no cursor. */
    void received(String after) {
        tried.clear();
        route.resetRefusals();
        if (!after.isEmpty()) {
            cursor = after;
        }
    }

    /**
     * Records that a stream failed, or could not be opened. Returns whether to search for a current agent.
     *
     * @throws QuorateException.Refused every other endpoint would answer the same
     */
    boolean failed(Failure failure) {
        if (failure.isFinal()) {
            throw failure.refused();
        }
        long now = System.nanoTime();
        Route.Verdict verdict = route.failed(failure, now);
        if (verdict.counts()) {
            ended(failure, now);
        }
        return verdict.search();
    }

    private void ended(Failure failure, long now) {
        if (tried.isEmpty()) {
            cutOff = now;
        }
        if (now - opened >= GOOD_AFTER) {
            route.resetRounds();
        }
        route.endFallback();
        tried.put(failure.endpoint(), failure.tried());
    }
}
