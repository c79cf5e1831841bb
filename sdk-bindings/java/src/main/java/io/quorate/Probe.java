package io.quorate;

import com.google.common.util.concurrent.ListenableFuture;
import io.quorate.v1.GetQuorumRequest;
import io.quorate.v1.GetQuorumResponse;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.function.Consumer;

/**
 * Checks the agent of one endpoint. A quiet watch and a waiting call get no message, whether their agent works or not.
 * So they share one probe, which runs only while it has listeners. Used only in the client's thread.
 */
final class Probe {
    /** Time between two probes, and how long a listener waits before it needs them, in nanoseconds. */
    static final long PACE = 500_000_000;
    /** Time that an agent has to answer, in nanoseconds. */
    private static final long ANSWER = 1_250_000_000;
    /** A timer that fires later than this shows that the program was paused or starved, in nanoseconds. */
    private static final long STARVED = 250_000_000;

    private static final GetQuorumRequest REQUEST =
            GetQuorumRequest.newBuilder().setProbe(true).build();

    /** The result of a probe. */
    enum State {
        /** The agent has quorum, and is not stale. */
        CURRENT,
        /** The agent is cut off or has not joined. */
        STALE,
        /** The agent does not respond. */
        SILENT,
        /** The agent has no quorum, or the probe failed. If the connection is lost, its calls fail by themselves. */
        OTHER
    }

    private record Listener(Consumer<State> told, Future<?> listening) {}

    private final Pool pool;
    private final int index;
    private final Set<Listener> listeners = new LinkedHashSet<>();
    private Future<?> timer = CompletableFuture.completedFuture(null);
    private CompletableFuture<State> answer = CompletableFuture.completedFuture(State.OTHER);

    Probe(Pool pool, int index) {
        this.pool = pool;
        this.index = index;
    }

    /**
     * Probes all agents but one at once, for up to {@code timeout} nanoseconds.
     *
     * @return completes with the index of the first current one; empty if there is none
     */
    static CompletableFuture<OptionalInt> findCurrent(List<Probe> probes, int except, long timeout) {
        CompletableFuture<OptionalInt> found = new CompletableFuture<>();
        List<CompletableFuture<Void>> asked = new ArrayList<>();
        for (Probe probe : probes) {
            if (probe.index != except) {
                asked.add(probe.send(timeout).thenAccept(state -> {
                    if (state == State.CURRENT) {
                        found.complete(OptionalInt.of(probe.index));
                    }
                }));
            }
        }
        CompletableFuture.allOf(asked.toArray(CompletableFuture<?>[]::new))
                .thenRun(() -> found.complete(OptionalInt.empty()));
        return found;
    }

    /**
     * Tells a listener the result of each probe.
     *
     * @param after when to begin, in nanoseconds: {@link #PACE}, or less for a call that cannot wait for the next probe
     * @return cancel it in the client's thread to stop listening
     */
    Future<?> listen(long after, Consumer<State> told) {
        CompletableFuture<Void> listening = new CompletableFuture<>();
        Listener listener = new Listener(told, listening);
        Future<?> delay = pool.schedule(() -> add(listener, after < PACE), after);
        listening.whenComplete((nothing, cancelled) -> {
            delay.cancel(false);
            if (listeners.remove(listener) && listeners.isEmpty()) {
                stop();
            }
        });
        return listening;
    }

    private void add(Listener listener, boolean isUrgent) {
        listeners.add(listener);
        if (listeners.size() == 1 || (isUrgent && answer.isDone())) {
            ask();
        }
    }

    private void stop() {
        timer.cancel(false);
        answer.cancel(false);
    }

    private void ask() {
        stop();
        // With a deadline of gRPC, the agent would be blamed for a pause of this program.
        answer = send(Plan.ENDLESS);
        long due = System.nanoTime() + ANSWER;
        timer = pool.schedule(() -> timedOut(due), ANSWER);
        answer.thenAccept(this::tell);
    }

    private void timedOut(long due) {
        if (System.nanoTime() - due > STARVED) {
            ask();
        } else {
            pool.avoid(index);
            pool.endpoint(index).replaceConnection();
            answer.complete(State.SILENT);
        }
    }

    private void tell(State state) {
        timer.cancel(false);
        timer = pool.schedule(this::ask, PACE);
        for (Listener listener : List.copyOf(listeners)) {
            if (!listener.listening.isDone()) {
                listener.told.accept(state);
            }
        }
    }

    /** Sends one probe. It is cancelled when the future is completed in another way. */
    private CompletableFuture<State> send(long timeout) {
        Endpoint endpoint = pool.endpoint(index);
        CompletableFuture<State> state = new CompletableFuture<>();
        try {
            ListenableFuture<GetQuorumResponse> asked = new Stubs(endpoint.name(), endpoint.ready(), timeout)
                    .quorum()
                    .getQuorum(REQUEST);
            asked.addListener(() -> state.complete(stateOf(asked)), pool::execute);
            state.whenComplete((known, cancelled) -> asked.cancel(true));
        } catch (RuntimeException thrown) {
            Log.thrown("an interceptor", thrown);
            state.complete(State.OTHER);
        }
        return state;
    }

    private static State stateOf(Future<GetQuorumResponse> asked) {
        if (asked.state() != Future.State.SUCCESS) {
            return State.OTHER;
        }
        GetQuorumResponse response = asked.resultNow();
        if (response.getHeader().getStale()) {
            return State.STALE;
        }
        return response.getQuorum().getGranted() ? State.CURRENT : State.OTHER;
    }
}
