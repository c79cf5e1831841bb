package io.quorate;

import java.util.concurrent.ThreadLocalRandom;

/**
 * The order in which endpoints are tried, and the pauses between attempts.
 *
 * <p>There is no pause within a round over all endpoints, because the next agent may answer at once. The pauses between
 * rounds grow, with jitter, so that many clients do not reconnect to a restarted cluster at the same time.
 */
final class Rotation {
    private static final long LEAST = 50_000_000;
    private static final long MOST = 2_000_000_000;

    private final int endpoints;
    private int next;
    private int attempts;
    private long pause = LEAST;

    /** Starts with the endpoint {@code first}. */
    Rotation(int endpoints, int first) {
        this.endpoints = endpoints;
        this.next = first;
    }

    /**
     * The next attempt: the index of the endpoint, the pause before it in nanoseconds, and the number of completed
     * rounds.
     */
    record Step(int index, long pause, int roundsDone) {}

    Step step() {
        int index = next;
        int rounds = attempts / endpoints;
        long wait = 0;
        if (rounds > 0 && attempts % endpoints == 0) {
            wait = (long) (pause * (1 + ThreadLocalRandom.current().nextDouble()));
            pause = Math.min(pause * 2, MOST);
        }
        next = (index + 1) % endpoints;
        attempts++;
        return new Step(index, wait, rounds);
    }

    /** Continues the round at the endpoint after this one. */
    void continueAfter(int index) {
        next = (index + 1) % endpoints;
    }

    /** Starts again without a pause, at the endpoint after the last one. */
    void reset() {
        attempts = 0;
        pause = LEAST;
    }
}
