package io.quorate;

import static io.quorate.MockValues.cut;
import static io.quorate.MockValues.refusal;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.grpc.Status.Code;
import io.grpc.StatusException;
import io.quorate.QuorateException.BadOptions;
import io.quorate.QuorateException.Closed;
import io.quorate.QuorateException.Interrupted;
import io.quorate.QuorateException.OutcomeUnknown;
import io.quorate.QuorateException.Refused;
import io.quorate.QuorateException.Unavailable;
import io.quorate.QuorateException.ValueChanged;
import io.quorate.v1.MembershipServiceGrpc;
import io.quorate.v1.PutValueRequest;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** What errors say about the outcome of a call. */
@Timeout(60)
final class OutcomeTest {
    private final MockValues agent = new MockValues();
    private final Values values = agent.client.values();

    @AfterEach
    void stop() {
        agent.close();
    }

    private static StatusException noQuorum() {
        return refusal(Code.UNAVAILABLE, "QUORUM_LOST");
    }

    private static void expect(
            CompletableFuture<?> call, Class<? extends QuorateException> type, String reason, boolean unknown) {
        QuorateException error = assertThrows(type, () -> Futures.await(call));
        String text = error.getMessage();
        assertEquals(reason, error.reason().orElse(""), text);
        assertEquals(unknown, error.isOutcomeUnknown(), text);
        assertEquals(unknown, text.contains("the change may have been made"), text);
        assertFalse(unknown && text.contains("nothing was changed"), text);
    }

    private CompletableFuture<Long> put(StatusException... errors) throws InterruptedException {
        CompletableFuture<Long> call = values.putAsync("a", ByteString.EMPTY);
        for (StatusException error : errors) {
            agent.puts.take().answers().onError(error);
        }
        return call;
    }

    @Test
    void uncertainAttemptMakesOutcomeUnknown() throws InterruptedException {
        expect(put(cut(), cut()), Unavailable.class, "", true);
        expect(put(cut(), noQuorum()), Unavailable.class, "OUTCOME_UNKNOWN", true);
        expect(
                put(refusal(Code.UNAVAILABLE, "OUTCOME_UNKNOWN"), noQuorum()),
                Unavailable.class,
                "OUTCOME_UNKNOWN",
                true);
        expect(
                put(cut(), refusal(Code.PERMISSION_DENIED, "ACCESS_DENIED")),
                OutcomeUnknown.class,
                "OUTCOME_UNKNOWN",
                true);
        expect(put(refusal(Code.INTERNAL, "INTERNAL")), Refused.class, "INTERNAL", true);
    }

    @Test
    void definiteRefusalsStand() throws InterruptedException {
        expect(put(noQuorum(), noQuorum()), Unavailable.class, "QUORUM_LOST", false);
        expect(put(cut(), refusal(Code.ABORTED, "VALUE_CHANGED")), ValueChanged.class, "VALUE_CHANGED", false);
        expect(put(cut(), refusal(Code.INVALID_ARGUMENT, "BAD_REQUEST")), Refused.class, "BAD_REQUEST", false);
    }

    @Test
    void unimplementedCoversOnlyItsAttempt() throws InterruptedException {
        StatusException unimplemented = Code.UNIMPLEMENTED.toStatus().asException();
        expect(put(unimplemented), Refused.class, "", false);
        expect(put(cut(), unimplemented), Refused.class, "", true);
    }

    @Test
    void openRangeWithoutPrefixIsNotDeleted() {
        assertThrows(BadOptions.class, () -> values.deleteRange(PathRange.between("", "m")));
        assertThrows(BadOptions.class, () -> values.deleteRange(PathRange.between("m", "")));
    }

    @Test
    void readsHaveKnownOutcome() throws InterruptedException {
        CompletableFuture<?> call = values.getAsync("a");
        agent.gets.take().onError(cut());
        agent.gets.take().onError(noQuorum());
        expect(call, Unavailable.class, "QUORUM_LOST", false);
        assertTrue(Delivery.isChange(MembershipServiceGrpc.getReadmitNodeMethod()));
    }

    @Test
    void stoppedServerLeavesOnlyRunningCallUnknown() throws InterruptedException {
        CompletableFuture<?> running = put();
        agent.puts.take();
        agent.server.shutdownNow().awaitTermination();
        expect(running, Unavailable.class, "", true);
        expect(put(), Unavailable.class, "", false);
    }

    @Test
    void abandonedChangeHasUnknownOutcome() throws InterruptedException {
        CompletableFuture<?> interrupted = put();
        CompletableFuture<?> closed = put();
        agent.puts.take();
        agent.puts.take();
        Thread.currentThread().interrupt();
        expect(interrupted, Interrupted.class, "", true);
        assertTrue(Thread.interrupted());
        agent.client.close();
        expect(closed, Closed.class, "", true);
        expect(put(), Closed.class, "", false);
    }

    @Test
    void retryKeepsIdAndHasAgeAfterUncertainAttempt() throws InterruptedException {
        for (boolean uncertain : List.of(false, true)) {
            values.firstInPeriodAsync("a", Duration.ofHours(1), "n1");
            var first = agent.puts.take();
            first.answers().onError(uncertain ? cut() : noQuorum());
            PutValueRequest second = agent.puts.take().request();
            assertEquals(uncertain, second.hasRequestAge());
            assertEquals(first.request(), second.toBuilder().clearRequestAge().build());
            assertEquals(3600, second.getPeriod().getSeconds());
        }
    }
}
