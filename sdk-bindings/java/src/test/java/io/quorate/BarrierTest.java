package io.quorate;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertThrowsExactly;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Status.Code;
import io.quorate.QuorateException.BarrierBroken;
import io.quorate.QuorateException.ClusterState;
import io.quorate.QuorateException.DeadlineExceeded;
import io.quorate.QuorateException.NotGranted;
import io.quorate.v1.AbsenceReason;
import io.quorate.v1.AbsentParticipant;
import io.quorate.v1.EnterBarrierRequest;
import io.quorate.v1.EnterBarrierResponse;
import io.quorate.v1.GetBarrierResponse;
import io.quorate.v1.LeaveBarrierResponse;
import java.time.Duration;
import java.util.List;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Results and errors of barriers. */
@Timeout(60)
final class BarrierTest {
    private static final Duration SHORT = Duration.ofMillis(500);
    private static final List<AbsentParticipant> ABSENT = List.of(
            absent("one", "n1", AbsenceReason.ABSENCE_REASON_LATE),
            absent("", "n2", AbsenceReason.ABSENCE_REASON_DIED),
            absent("", "", AbsenceReason.ABSENCE_REASON_LEFT));
    private static final String NAMED = "one, n2 (died), 1-9 (left)";

    private final MockAgent agent = new MockAgent();
    private final Client client = new Client(List.of(agent.endpoint()));
    private final Session session = client.openSession();
    private final Barrier gate =
            session.barrier("a", BarrierOptions.count(4).doubled().build());

    @AfterEach
    void stop() {
        client.close();
        agent.close();
    }

    private static AbsentParticipant absent(String name, String node, AbsenceReason reason) {
        return AbsentParticipant.newBuilder()
                .setName(name)
                .setNodeName(node)
                .setSessionId("1-9")
                .setReason(reason)
                .build();
    }

    private static GetBarrierResponse leaving(String sessionId) {
        GetBarrierResponse.Builder response = GetBarrierResponse.newBuilder();
        response.getBarrierBuilder().addLeavingSessionIds(sessionId).addAllAbsent(ABSENT);
        return response.build();
    }

    @Test
    void meetTellsRankZeroFromNoRank() {
        EnterBarrierResponse.Builder response =
                EnterBarrierResponse.newBuilder().setGeneration(7);
        response.getResultBuilder().setSize(2).addAllAbsent(ABSENT).setAbsentTotal(20);
        agent.enterAnswers.add(response.build());
        response.getResultBuilder().setRank(0);
        agent.enterAnswers.add(response.build());
        assertEquals(new BarrierResult(7, new Token(0, 0), OptionalInt.empty(), 2, List.of(), ABSENT, 20), gate.meet());
        assertEquals(OptionalInt.of(0), gate.meet().rank());
    }

    @Test
    void onlyMeetNeedsAResult() {
        EnterBarrierResponse old =
                EnterBarrierResponse.newBuilder().setGeneration(7).build();
        agent.enterAnswers.addAll(List.of(old, old));
        assertEquals(7, gate.enter());
        String text = assertThrows(ClusterState.class, gate::meet).getMessage();
        assertTrue(text.contains("was passed") && text.contains("0.5.0"), text);
        assertEquals(
                List.of(false, true),
                agent.entries.stream()
                        .map(EnterBarrierRequest::getWithParticipants)
                        .toList());
    }

    @Test
    void pendingIdBelongsToOneRequest() throws InterruptedException {
        Barrier kept = session.barrier("a", BarrierOptions.count(2).keepPlace().build());
        MeetOptions.Builder options = MeetOptions.builder().value(copyFromUtf8("x"));
        List<MeetOptions> calls = List.of(
                options.build(),
                options.build(),
                options.value(copyFromUtf8("y")).build(),
                options.rankOnly().build(),
                options.generation(3).build());
        for (int index = 0; index < calls.size(); index++) {
            CompletableFuture<BarrierResult> call = kept.meetAsync(null, calls.get(index));
            while (agent.entries.size() <= index) {
                Thread.sleep(5);
            }
            call.cancel(false);
        }
        List<String> ids =
                agent.entries.stream().map(EnterBarrierRequest::getRequestId).toList();
        assertEquals(List.of(0, 0, 2, 3, 4), ids.stream().map(ids::indexOf).toList());
    }

    @Test
    void timeoutOfEnterNamesTheMissing() {
        agent.leaveAnswers.add(
                LeaveBarrierResponse.newBuilder().addAllAbsent(ABSENT).build());
        String text = assertThrows(NotGranted.class, () -> gate.enter(SHORT)).getMessage();
        assertTrue(text.endsWith("others are missing: " + NAMED), text);
    }

    @Test
    void withdrawalPassesOnThatTheGenerationWasBroken() {
        var notThere = MockValues.refusal(Code.FAILED_PRECONDITION, "BARRIER_NOT_THERE");
        agent.leaveAnswers.addAll(List.of(MockValues.refusal(Code.ABORTED, "BARRIER_BROKEN"), notThere));
        assertThrows(BarrierBroken.class, () -> gate.enter(SHORT));
    }

    @Test
    void timeoutOfLeaveNamesThoseInside() {
        agent.barrierAnswers.add(leaving(session.id()));
        NotGranted late = assertThrows(NotGranted.class, () -> gate.leave(SHORT));
        assertTrue(
                late.getMessage().endsWith("not all participants have left; still inside: " + NAMED),
                late.getMessage());
        assertFalse(late.isOutcomeUnknown());
    }

    @Test
    void timeoutOfLeaveThatNoAgentKnowsOfHasUnknownOutcome() {
        agent.barrierAnswers.add(leaving("1-9"));
        assertTrue(assertThrowsExactly(DeadlineExceeded.class, () -> gate.leave(SHORT))
                .isOutcomeUnknown());
    }
}
