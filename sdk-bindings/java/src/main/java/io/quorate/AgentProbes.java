package io.quorate;

import com.google.common.util.concurrent.ListenableFuture;
import io.quorate.v1.GetQuorumRequest;
import io.quorate.v1.GetQuorumResponse;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;

/**
 * Probes agents while a call waits there for a long time, and to find a current one. Used only in the client's thread.
 */
final class AgentProbes {
    /** Time between two probes, and the time that an agent has to answer, in nanoseconds. */
    static final long PACE = 1_000_000_000;
    /** How long the result of a probe serves all calls that wait at the agent, in nanoseconds. */
    private static final long FRESH = 100_000_000;

    /** The result of a probe. */
    enum State {
        /** The agent has quorum, and is not stale. */
        CURRENT,
        /** The agent is cut off or has not joined. */
        STALE,
        /** The agent does not respond. */
        SILENT,
        /** The agent has no quorum, or the probe failed. If the connection is lost, a waiting call fails by itself. */
        OTHER
    }

    private record Question(long asked, CompletableFuture<State> answer) {}

    private final Executor thread;
    private final Map<String, Question> questions = new HashMap<>();

    AgentProbes(Executor thread) {
        this.thread = thread;
    }

    /** {@return completes with the state of an agent} */
    CompletableFuture<State> of(Endpoint endpoint) {
        long now = System.nanoTime();
        Question last = questions.get(endpoint.name());
        if (last != null && (!last.answer.isDone() || now - last.asked < FRESH)) {
            return last.answer;
        }
        CompletableFuture<State> answer = probe(endpoint, PACE);
        questions.put(endpoint.name(), new Question(now, answer));
        return answer;
    }

    /**
     * Probes all agents but one at once, for up to {@code timeout} nanoseconds.
     *
     * @return completes with the index of the first current one; empty if there is none
     */
    CompletableFuture<OptionalInt> findCurrent(List<Endpoint> endpoints, int except, long timeout) {
        CompletableFuture<OptionalInt> found = new CompletableFuture<>();
        List<CompletableFuture<Void>> probes = new ArrayList<>();
        for (int each = 0; each < endpoints.size(); each++) {
            int index = each;
            if (index != except) {
                probes.add(probe(endpoints.get(index), timeout).thenAccept(state -> {
                    if (state == State.CURRENT) {
                        found.complete(OptionalInt.of(index));
                    }
                }));
            }
        }
        CompletableFuture.allOf(probes.toArray(CompletableFuture<?>[]::new))
                .thenRun(() -> found.complete(OptionalInt.empty()));
        return found;
    }

    private CompletableFuture<State> probe(Endpoint endpoint, long timeout) {
        CompletableFuture<State> answer = new CompletableFuture<>();
        try {
            ListenableFuture<GetQuorumResponse> asked = new Stubs(endpoint.name(), endpoint.ready(), timeout)
                    .quorum()
                    .getQuorum(GetQuorumRequest.getDefaultInstance());
            asked.addListener(() -> answer.complete(state(endpoint, asked)), thread);
        } catch (RuntimeException thrown) {
            Log.thrown("an interceptor", thrown);
            answer.complete(State.OTHER);
        }
        return answer;
    }

    private static State state(Endpoint endpoint, ListenableFuture<GetQuorumResponse> asked) {
        try {
            GetQuorumResponse response = asked.get();
            if (response.getHeader().getStale()) {
                return State.STALE;
            }
            return response.getQuorum().getGranted() ? State.CURRENT : State.OTHER;
        } catch (ExecutionException failed) {
            return Failure.of(endpoint.name(), failed.getCause()).isSilence() ? State.SILENT : State.OTHER;
        } catch (InterruptedException impossible) {
            throw new IllegalStateException(impossible);
        }
    }
}
