package io.quorate;

/**
 * The endpoint of each attempt of a call or a watch, and whether the attempt requires quorum.
 *
 * <p>An agent that is cut off refuses such an attempt with STALE. The caller then searches for a current agent, and
 * moves there. Without one, it falls back: it repeats the attempt without requiring quorum. A route does no IO.
 */
final class Route {
    /** Maximum time of a search, and the minimum time between searches in a fallback, in nanoseconds. */
    static final long SEARCH = 1_000_000_000;

    private final int endpoints;
    private final boolean strict;
    private final Rotation rotation;
    private int index;
    private boolean move;
    private boolean fallback;
    private int refusals;
    private long searched;

    /** Starts with the endpoint {@code first}. A {@code strict} route always requires quorum, and never falls back. */
    Route(int endpoints, int first, boolean strict) {
        this.endpoints = endpoints;
        this.strict = strict;
        this.rotation = new Rotation(endpoints, first);
        this.index = first;
    }

    /** The next attempt, as in {@link Rotation.Step}. A move or a fallback costs no round and no pause. */
    record Step(int index, long pause, int roundsDone, boolean isMove, boolean requireQuorum) {}

    /** Consequences of a failure: whether to search for a current agent now, and whether the attempt counts as failed. */
    record Verdict(boolean search, boolean counts) {}

    /** Returns the next attempt. */
    Step step() {
        if (move) {
            move = false;
            return new Step(index, 0, 0, true, requiresQuorum());
        }
        Rotation.Step step = rotation.step();
        index = step.index();
        return new Step(index, step.pause(), step.roundsDone(), false, requiresQuorum());
    }

    /**
     * Records a failed attempt. Prepares the fallback if the agent has refused it as stale, and its repetition if the
     * key was renewed.
     */
    Verdict failed(Failure failure, long now) {
        if (failure.isKeyRenewed()) {
            move = true;
            return new Verdict(false, false);
        }
        if (!(failure.isStale() && requiresQuorum())) {
            return new Verdict(false, true);
        }
        refusals++;
        searched = now;
        fallback = !strict;
        move = fallback;
        return new Verdict(refusals < endpoints, strict);
    }

    /** Records that the agent is stale. Returns whether to search now: only in a fallback, and once a second. */
    boolean sawStale(long now) {
        if (!fallback || now - searched < SEARCH) {
            return false;
        }
        searched = now;
        return true;
    }

    /** Returns the endpoint of the last attempt. */
    int index() {
        return index;
    }

    /** Makes the next attempt at a current agent. */
    void moveTo(int current) {
        index = current;
        move = true;
        fallback = false;
        rotation.continueAfter(current);
    }

    /** Requires quorum again from the next attempt on. */
    void endFallback() {
        fallback = false;
    }

    /** Forgets the refusals, when an outage of a watch is over. */
    void resetRefusals() {
        refusals = 0;
    }

    /** Forgets the rounds and their pauses. */
    void resetRounds() {
        rotation.reset();
    }

    private boolean requiresQuorum() {
        return strict || (endpoints > 1 && !fallback);
    }
}
