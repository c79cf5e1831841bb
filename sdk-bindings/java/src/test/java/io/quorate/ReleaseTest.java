package io.quorate;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Status.Code;
import io.quorate.QuorateException.RequestForgotten;
import io.quorate.v1.ReleaseLockRequest;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Releases whose attempts get no definite answer. */
@Timeout(60)
final class ReleaseTest {
    private final MockAgent agent = new MockAgent();
    private final Client client = new Client(ClientOptions.builder(agent.endpoint())
            .callTimeout(Duration.ofSeconds(50))
            .connectTimeout(Duration.ofSeconds(50))
            .build());

    @AfterEach
    void stop() {
        client.close();
        agent.close();
    }

    private Lock held() {
        agent.lockFree = true;
        Lock lock = client.openSession().lock("a");
        lock.acquire();
        return lock;
    }

    @Test
    void retryKeepsIdAndHasAge() {
        agent.releaseErrors.add(MockValues.cut());
        held().release();
        ReleaseLockRequest second = agent.releases.get(1);
        assertTrue(second.hasRequestAge());
        assertEquals(
                agent.releases.getFirst(), second.toBuilder().clearRequestAge().build());
    }

    @Test
    void forgottenReleaseContinuesAsNewRequest() {
        var forgotten = MockValues.refusal(Code.FAILED_PRECONDITION, "REQUEST_FORGOTTEN");
        agent.releaseErrors.addAll(List.of(forgotten, forgotten));
        Lock lock = held();
        assertTrue(assertThrows(RequestForgotten.class, lock::release).isOutcomeUnknown());
        assertFalse(lock.isValid());
        lock.acquire();
        assertEquals(List.of("acquire", "release", "release", "release", "acquire"), agent.calls);
        ReleaseLockRequest last = agent.releases.getLast();
        assertNotEquals(agent.releases.getFirst().getRequestId(), last.getRequestId());
        assertTrue(last.hasToken());
    }
}
