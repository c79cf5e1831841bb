package io.quorate;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Status;
import io.quorate.QuorateException.Closed;
import io.quorate.QuorateException.DeadlineExceeded;
import io.quorate.QuorateException.Refused;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Leases on the quorum of the first endpoint. The second one always has quorum. */
@Timeout(60)
final class QuorumLeaseTest {
    private static final Duration HOUR = Duration.ofHours(1);

    private final MockAgent a = new MockAgent();
    private final MockAgent b = new MockAgent();
    private final Client client = new Client(
            ClientOptions.builder(a.endpoint(), b.endpoint()).callTimeout(HOUR).build());

    @AfterEach
    void stop() {
        client.close();
        List.of(a, b).forEach(MockAgent::close);
    }

    private static void until(BooleanSupplier condition) throws InterruptedException {
        while (!condition.getAsBoolean()) {
            Thread.sleep(5);
        }
    }

    private void awaitRequests(int more) throws InterruptedException {
        int before = a.quorumReads.get();
        until(() -> a.quorumReads.get() >= before + more);
    }

    @Test
    void waitOutlastsErrorsAndAnswersWithoutQuorumAtFirstEndpoint() throws Exception {
        a.quorumError = Status.Code.UNAVAILABLE;
        client.quorum().get();
        assertThrows(DeadlineExceeded.class, () -> client.awaitQuorum(Duration.ofMillis(300)));
        CompletableFuture<QuorumLease> waiting = client.awaitQuorumAsync(null);
        awaitRequests(2);
        a.hasQuorum = false;
        a.quorumError = null;
        awaitRequests(2);
        a.epoch = 7;
        a.hasQuorum = true;
        assertEquals(7, waiting.get().epoch());
        assertTrue(waiting.get().isValid());
    }

    @Test
    void finalRefusalEndsWait() {
        a.quorumError = Status.Code.UNAUTHENTICATED;
        assertThrows(Refused.class, client::awaitQuorum);
    }

    @Test
    void closeOfClientEndsWaitsAndLeases() {
        QuorumLease lease = client.awaitQuorum();
        a.hasQuorum = false;
        CompletableFuture<QuorumLease> waiting = client.awaitQuorumAsync(null);
        client.close();
        assertFalse(lease.isValid());
        lease.waitLost();
        assertInstanceOf(
                Closed.class,
                assertThrows(ExecutionException.class, waiting::get).getCause());
    }

    @Test
    void timeCountsFromBeforeRequest() throws Exception {
        a.silent = true;
        CompletableFuture<QuorumLease> waiting = client.awaitQuorumAsync(null);
        until(() -> a.quorumReads.get() > 0);
        Thread.sleep(500);
        a.silent = false;
        a.tick();
        assertTrue(waiting.get().left().compareTo(HOUR.minusMillis(500)) <= 0);
    }

    @Test
    void grantExtendsLeaseAlsoAfterFailedCall() throws Exception {
        a.valid = Duration.ofSeconds(9);
        QuorumLease lease = client.awaitQuorum();
        a.quorumError = Status.Code.UNAVAILABLE;
        awaitRequests(1);
        synchronized (a) {
            a.valid = HOUR;
            a.epoch = 2;
            a.quorumError = null;
        }
        until(() -> lease.epoch() == 2);
        assertTrue(lease.left().toSeconds() > 9);
        CompletableFuture<Void> lost = lease.waitLostAsync();
        lease.close();
        assertEquals(Duration.ZERO, lease.left());
        lost.get();
    }

    @Test
    void answersWithoutQuorumExtendNothing() {
        a.valid = Duration.ofSeconds(1);
        QuorumLease lease = client.awaitQuorum();
        a.hasQuorum = false;
        lease.waitLost();
        assertFalse(lease.isValid());
    }

    @Test
    void lateAnswerDoesNotReviveLease() {
        a.valid = Duration.ofSeconds(1);
        QuorumLease lease = client.awaitQuorum();
        a.silent = true;
        lease.waitLost();
        a.valid = HOUR;
        a.silent = false;
        a.tick();
        assertTrue(client.awaitQuorum().isValid());
        assertFalse(lease.isValid());
    }
}
