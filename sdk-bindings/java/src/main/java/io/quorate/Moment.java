package io.quorate;

/**
 * A point in time, by two clocks. The monotonic clock stops while the machine is suspended. The wall clock does not,
 * but can be set. The longer of the two times counts, so that a time never seems shorter than it was.
 */
record Moment(long monotonicNanos, long wallMillis) {
    /**
     * Longest sleep of a wait, in nanoseconds. Timers do not count a suspension of the machine, so the clock is read
     * this often.
     */
    static final long LOOK = 1_000_000_000;

    static Moment now() {
        return new Moment(System.nanoTime(), System.currentTimeMillis());
    }

    /** The time since this point, in nanoseconds. */
    long elapsed() {
        return now().since(this);
    }

    /** The time from an earlier point to this one, in nanoseconds. */
    long since(Moment earlier) {
        return Math.max(monotonicNanos - earlier.monotonicNanos, (wallMillis - earlier.wallMillis) * 1_000_000);
    }
}
