package io.quorate.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.quorate.Barrier;
import io.quorate.BarrierOptions;
import io.quorate.BarrierResult;
import io.quorate.Client;
import io.quorate.Election;
import io.quorate.ElectionOptions;
import io.quorate.Lock;
import io.quorate.LockOptions;
import io.quorate.MeetOptions;
import io.quorate.QuorateException.BarrierBroken;
import io.quorate.QuorateException.BarrierNotThere;
import io.quorate.QuorateException.DeadlineExceeded;
import io.quorate.QuorateException.Interrupted;
import io.quorate.QuorateException.NameNotHeld;
import io.quorate.QuorateException.NotGranted;
import io.quorate.QuorateException.SessionEnded;
import io.quorate.Session;
import io.quorate.Token;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Calls that give up waiting leave the queue, and threads that share a session exclude each other. */
@Timeout(60)
final class WaitingTest {
    private static final List<String> ENDPOINTS =
            List.of(System.getenv("QUORATE_ENDPOINTS").split(","));
    private static final Duration LIMIT = Duration.ofSeconds(30);
    private static final Duration SHORT = Duration.ofSeconds(1);
    private static final ByteString VALUE = ByteString.copyFromUtf8("me");

    private Client client;
    private Session mine;
    private Session theirs;

    @BeforeEach
    void open() {
        client = new Client(ENDPOINTS);
        mine = client.openSession();
        theirs = client.openSession();
    }

    @AfterEach
    void close() {
        mine.close();
        theirs.close();
        client.close();
    }

    private static void until(BooleanSupplier condition) {
        long end = System.nanoTime() + LIMIT.toNanos();
        while (!condition.getAsBoolean()) {
            assertTrue(System.nanoTime() < end, "it takes too long");
            try {
                Thread.sleep(10);
            } catch (InterruptedException impossible) {
                throw new IllegalStateException(impossible);
            }
        }
    }

    private static <T> T ahead(CompletableFuture<T> begun) {
        return begun.orTimeout(LIMIT.toSeconds(), TimeUnit.SECONDS).join();
    }

    private int waiting(String path) {
        return client.locks().get(path).getWaiting();
    }

    private int missing(String path) {
        return client.barriers().get(path).getMissing();
    }

    /** Interrupts a thread while it waits. Returns its exception. */
    private static Throwable interrupted(BooleanSupplier waits, Runnable call) throws InterruptedException {
        CompletableFuture<Throwable> error = new CompletableFuture<>();
        Thread thread = new Thread(() -> {
            try {
                call.run();
                error.complete(null);
            } catch (RuntimeException thrown) {
                error.complete(Thread.currentThread().isInterrupted() ? thrown : new AssertionError());
            }
        });
        thread.start();
        until(waits);
        thread.interrupt();
        thread.join(LIMIT.toMillis());
        return error.join();
    }

    @Test
    void aLockIsNotWaitedForAfterATimeout() {
        Lock held = theirs.lock("java/late");
        held.acquire();
        Lock late = mine.lock("java/late");
        NotGranted caught = assertThrows(NotGranted.class, () -> late.acquire(SHORT));
        assertInstanceOf(DeadlineExceeded.class, caught);
        assertEquals("'java/late' was not granted within 1 s: others hold it", caught.getMessage());
        assertEquals("java/late", caught.path());
        assertEquals(SHORT, caught.limit());
        until(() -> waiting("java/late") == 0);
        assertThrows(NotGranted.class, () -> late.acquire(Duration.ZERO));
        held.release();
        assertTrue(theirs.lock("java/late").tryAcquire().isPresent(), "nobody else has got it");
        assertFalse(late.isValid());
        late.release();
        late.close();
    }

    @Test
    void aFreeLockIsGrantedWithoutWaiting() {
        mine.lock("java/free").acquire(Duration.ZERO);
    }

    @Test
    void aLockIsNotWaitedForByWhoIsInterruptedOrCancelled() throws InterruptedException {
        theirs.lock("java/stop").acquire();
        Lock lock = mine.lock("java/stop");
        assertInstanceOf(Interrupted.class, interrupted(() -> waiting("java/stop") == 1, lock::acquire));
        until(() -> waiting("java/stop") == 0);
        CompletableFuture<Token> cancelled = lock.acquireAsync(null);
        until(() -> waiting("java/stop") == 1);
        cancelled.cancel(true);
        until(() -> waiting("java/stop") == 0);
        for (int attempt = 0; attempt < 50; attempt++) {
            lock.acquireAsync(null).cancel(true);
        }
        assertThrows(NotGranted.class, () -> lock.acquire(SHORT), "this waits for all that is being given up");
        until(() -> waiting("java/stop") == 0);
    }

    @Test
    void aPlaceIsKeptWhereThatIsWanted() {
        Lock held = theirs.lock("java/kept");
        held.acquire();
        Lock lock = mine.lock("java/kept", LockOptions.builder().keepPlace().build());
        assertThrows(NotGranted.class, () -> lock.acquire(SHORT));
        assertEquals(1, waiting("java/kept"));
        assertEquals(Optional.empty(), lock.tryAcquire());
        assertEquals(1, waiting("java/kept"));
        held.release();
        assertEquals(Optional.empty(), held.tryAcquire(), "it has its place");
        lock.acquire(LIMIT);
        lock.close();
        assertTrue(held.tryAcquire().isPresent());
        assertThrows(NotGranted.class, () -> lock.acquire(SHORT));
        lock.close();
        until(() -> waiting("java/kept") == 0);
    }

    @Test
    void anElectionIsLeftByWhoGivesUp() {
        Election leads = theirs.election("java/chair", VALUE);
        leads.campaign();
        Election late = mine.election("java/chair", VALUE);
        assertThrows(NotGranted.class, () -> late.campaign(SHORT));
        leads.resign();
        assertEquals(Optional.empty(), client.elections().leader("java/chair"));
        late.close();
        leads.campaign();
        Election kept = mine.election(
                "java/chair", VALUE, ElectionOptions.builder().keepPlace().build());
        assertThrows(NotGranted.class, () -> kept.campaign(SHORT));
        leads.resign();
        until(() -> client.elections().leader("java/chair").isPresent());
        assertFalse(kept.isLeader(), "it does not know yet");
        kept.campaign();
        assertTrue(kept.isLeader());
    }

    @Test
    void aBarrierIsLeftByWhoGivesUp() throws InterruptedException {
        BarrierOptions two = BarrierOptions.count(2).build();
        Barrier late = mine.barrier("java/start", two);
        NotGranted caught = assertThrows(NotGranted.class, () -> late.enter(SHORT));
        assertEquals("'java/start' was not granted within 1 s: others are missing", caught.getMessage());
        Barrier other = theirs.barrier("java/start", two);
        until(() -> missing("java/start") == 2);
        assertThrows(NotGranted.class, () -> other.enter(SHORT), "nobody is there");
        until(() -> missing("java/start") == 2);
        late.leave();
        assertThrows(
                BarrierNotThere.class, () -> mine.barrier("java/start", two).leave());
        CompletableFuture<Long> cancelled = late.enterAsync(null);
        until(() -> missing("java/start") == 1);
        cancelled.cancel(true);
        until(() -> missing("java/start") == 2);
        CompletableFuture<Long> entering = late.enterAsync(null);
        assertEquals(other.enter(LIMIT), ahead(entering));
    }

    @Test
    void aRendezvousGathersValuesAndNamesWhoIsInside() {
        BarrierOptions.Builder plan =
                BarrierOptions.rendezvous(2, 3, Duration.ofMillis(100)).doubled();
        Barrier one = mine.barrier("java/meet", plan.participant("one").build());
        Barrier two = theirs.barrier("java/meet", plan.participant("two").build());
        ByteString a = ByteString.copyFromUtf8("a");
        ByteString b = ByteString.copyFromUtf8("b");
        CompletableFuture<BarrierResult> meeting =
                one.meetAsync(null, MeetOptions.builder().value(a).build());
        BarrierResult met = two.meet(LIMIT, b);
        assertEquals(a, met.values().get(ahead(meeting).rank().orElseThrow()));
        assertEquals(b, met.values().get(met.rank().orElseThrow()));
        NotGranted late = assertThrows(NotGranted.class, () -> one.leave(SHORT));
        assertTrue(late.getMessage().endsWith("still inside: two"), late.getMessage());
        two.abort("failed");
        BarrierBroken broken = assertThrows(BarrierBroken.class, () -> one.leave(LIMIT));
        assertEquals("two", broken.metadata().get("participant"));
    }

    @Test
    void objectsOfOneSessionKeepEachOtherOut() {
        Lock first = mine.lock("java/turns");
        Lock second = mine.lock("java/turns");
        Token token = first.acquire();
        assertEquals(token, first.acquire(), "who holds it gets the same token");
        assertEquals(Optional.empty(), second.tryAcquire());
        NotGranted caught = assertThrows(NotGranted.class, () -> second.acquire(SHORT));
        assertEquals(
                "'java/turns' was not granted within 1 s: another part of this program is ahead in the same session",
                caught.getMessage());
        assertTrue(first.isValid());
        second.release();
        assertTrue(first.isValid(), "only its own place is given up");
        CompletableFuture<Token> next = second.acquireAsync(null);
        first.release();
        assertFalse(first.isValid());
        assertTrue(ahead(next).compareTo(token) > 0);
        assertThrows(NameNotHeld.class, first::release);
        assertTrue(second.isValid());
        assertEquals(Optional.empty(), theirs.lock("java/turns").tryAcquire());
        mine.lock("java/turns").release();
        assertFalse(second.isValid(), "an object that has asked for nothing gives up what the session has");
        assertTrue(theirs.lock("java/turns").tryAcquire().isPresent());
    }

    @Test
    void threadsThatShareAnObjectKeepEachOtherOut() {
        Lock lock = mine.lock("java/threads");
        AtomicInteger inside = new AtomicInteger();
        List<CompletableFuture<Void>> threads = IntStream.range(0, 4)
                .mapToObj(number -> CompletableFuture.runAsync(
                        () -> {
                            for (int round = 0; round < 10; round++) {
                                try (Lock held = lock.hold(LIMIT)) {
                                    assertEquals(1, inside.incrementAndGet());
                                    assertTrue(held.isValid());
                                    inside.decrementAndGet();
                                }
                            }
                        },
                        task -> new Thread(task).start()))
                .toList();
        threads.forEach(WaitingTest::ahead);
        assertTrue(theirs.lock("java/threads").tryAcquire().isPresent());
    }

    @Test
    void theLastHolderOfASessionReleasesASharedLock() {
        LockOptions shared = LockOptions.builder().shared().build();
        Lock first = mine.lock("java/shared", shared);
        Lock second = mine.lock("java/shared", shared);
        Lock other = theirs.lock("java/shared");
        first.acquire();
        second.acquire();
        first.release();
        assertFalse(first.isValid());
        assertTrue(second.isValid());
        assertEquals(Optional.empty(), other.tryAcquire());
        second.release();
        assertTrue(other.tryAcquire().isPresent());
        assertThrows(NotGranted.class, () -> first.acquire(SHORT));
        until(() -> waiting("java/shared") == 0);
    }

    @Test
    void aSessionTakesOnePlaceOfACountedLock() {
        LockOptions counted = LockOptions.builder().counted(2).build();
        Lock first = mine.lock("java/counted", counted);
        Lock second = mine.lock("java/counted", counted);
        first.acquire();
        assertEquals(Optional.empty(), second.tryAcquire());
        assertTrue(theirs.lock("java/counted", counted).tryAcquire().isPresent());
        first.release();
        assertTrue(second.tryAcquire().isPresent());
    }

    @Test
    void objectsOfOneSessionLeadOneAfterTheOther() {
        Election first = mine.election("java/terms", VALUE);
        Election second = mine.election("java/terms", VALUE);
        Token token = first.campaign();
        assertThrows(NotGranted.class, () -> second.campaign(SHORT));
        CompletableFuture<Token> next = second.campaignAsync(null);
        first.resign();
        assertTrue(ahead(next).compareTo(token) > 0);
        assertFalse(first.isLeader());
    }

    @Test
    void whatIsHeldIsReleasedByAnInterruptedThread() {
        Lock lock = mine.lock("java/hurry");
        Session hurried = client.openSession();
        Lock other = hurried.lock("java/hurry/2");
        other.acquire();
        try (Lock held = lock) {
            held.acquire();
            Thread.currentThread().interrupt();
        }
        hurried.close();
        assertTrue(Thread.interrupted(), "it is still interrupted");
        assertTrue(theirs.lock("java/hurry").tryAcquire().isPresent());
        assertTrue(theirs.lock("java/hurry/2").tryAcquire().isPresent());
        hurried.close();
        assertThrows(SessionEnded.class, other::acquire);
        assertThrows(SessionEnded.class, () -> hurried.lock("java/hurry/3").tryAcquire());
        CompletableFuture<Token> waiting = mine.lock("java/hurry").acquireAsync(null);
        CompletableFuture<Token> behind = mine.lock("java/hurry").acquireAsync(null);
        mine.close();
        for (CompletableFuture<Token> ended : List.of(waiting, behind)) {
            CompletionException caught = assertThrows(CompletionException.class, () -> ahead(ended));
            assertInstanceOf(SessionEnded.class, caught.getCause());
        }
    }
}
