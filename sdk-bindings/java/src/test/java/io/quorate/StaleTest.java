package io.quorate;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Status;
import io.grpc.Status.Code;
import io.quorate.QuorateException.Refused;
import io.quorate.QuorateException.Unavailable;
import io.quorate.v1.GetViewRequest;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.logging.Level;
import java.util.logging.Logger;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Agents that are cut off, and proxies that cut calls. */
@Timeout(60)
final class StaleTest {
    private static final long SECOND = 1_000_000_000;
    private static final Duration LONG = Duration.ofSeconds(50);
    private static final List<Code> CUTS =
            List.of(Code.UNAVAILABLE, Code.CANCELLED, Code.INTERNAL, Code.UNKNOWN, Code.DEADLINE_EXCEEDED);
    private static final Failure STALE = Failure.of("a:1", MockAgent.refusal("STALE"));
    private static final Logger LOGGER = Logger.getLogger("io.quorate");

    private final MockAgent a = new MockAgent();
    private final MockAgent b = new MockAgent();
    private final MockAgent c = new MockAgent();
    private final List<String> warnings = new CopyOnWriteArrayList<>();
    private final AtomicLong clock = new AtomicLong();

    @BeforeEach
    void captureWarnings() {
        LOGGER.setFilter(entry -> entry.getLevel() != Level.WARNING || !warnings.add(entry.getMessage()));
    }

    @AfterEach
    void stop() {
        LOGGER.setFilter(null);
        List.of(a, b, c).forEach(MockAgent::close);
    }

    private static ClientOptions.Builder options(MockAgent... agents) {
        return ClientOptions.builder(Stream.of(agents).map(MockAgent::endpoint).toList())
                .callTimeout(LONG)
                .rounds(1);
    }

    private static void until(BooleanSupplier condition) throws InterruptedException {
        while (!condition.getAsBoolean()) {
            Thread.sleep(5);
        }
    }

    private static Failure cut(Code code) {
        return new Failure("a:1", code.toStatus(), null);
    }

    @Test
    void refusedCallMovesToCurrentAgentAtNoCost() {
        a.stale = true;
        b.stale = true;
        try (Client client = new Client(options(a, b, c).build())) {
            client.call(stubs -> stubs.membership().getView(GetViewRequest.getDefaultInstance()), LONG, false);
            assertFalse(client.membership().view().getHeader().getStale());
        }
        assertEquals(
                List.of(List.of("view!"), List.of(), List.of("view!", "view!")), List.of(a.calls, b.calls, c.calls));
    }

    @Test
    void callWithoutCurrentAgentFallsBack() {
        a.stale = true;
        b.silent = true;
        c.hasQuorum = false;
        try (Client client = new Client(options(a, b, c).build())) {
            assertTrue(client.membership().view().getHeader().getStale());
        }
        assertEquals(List.of(List.of("view!", "view"), List.of(), List.of()), List.of(a.calls, b.calls, c.calls));
        assertEquals(0, a.probes.get());
    }

    @Test
    void oneEndpointGivesStaleDataWithOneWarningPerChange() {
        a.stale = true;
        try (Client client = new Client(options(a).build())) {
            client.quorum().get();
            assertEquals(List.of(), warnings);
            for (boolean stale : List.of(true, true, false, true)) {
                a.stale = stale;
                client.membership().view();
            }
        }
        assertEquals(List.of("view", "view", "view", "view"), a.calls);
        assertEquals(2, warnings.size());
        assertTrue(warnings.get(0).contains("gives stale data"));
    }

    @Test
    void requireQuorumNeverFallsBack() {
        a.stale = true;
        WatchOptions brief =
                WatchOptions.builder().giveUpAfter(Duration.ofMillis(200)).build();
        try (Client client = new Client(options(a).requireQuorum(true).build());
                var watch = client.names().watch("", brief)) {
            assertEquals(
                    Optional.of("STALE"),
                    assertThrows(Unavailable.class, client.membership()::view).reason());
            assertEquals(
                    Optional.of("STALE"),
                    assertThrows(Unavailable.class, watch::next).reason());
        }
        assertEquals(Set.of("view!", "names@!"), Set.copyOf(a.calls));
    }

    @Test
    void waitThatEndsAsStaleLeavesQueue() throws Exception {
        try (Client client = new Client(options(a).requireQuorum(true).build())) {
            CompletableFuture<Token> acquired = client.openSession().lock("x").acquireAsync(LONG);
            until(() -> !a.calls.isEmpty());
            a.stale = true;
            a.tick();
            assertInstanceOf(
                    Unavailable.class,
                    assertThrows(ExecutionException.class, acquired::get).getCause());
            until(() -> a.calls.contains("release"));
        }
    }

    @Test
    void watchMovesWithItsCursorAndMembershipStays() {
        try (Client client = new Client(options(a, b).build());
                var names = client.names().watch("");
                var members = client.membership().watch()) {
            names.next();
            members.next();
            a.stale = true;
            a.tick();
            names.next();
            members.next();
            a.tick();
            members.next();
            assertEquals(List.of(false, true), List.of(names.isStale(), members.isStale()));
            client.membership().view();
        }
        assertEquals(List.of("names@!", "membership!"), a.calls);
        assertEquals(
                List.of("names@c!", "view!"), b.calls, "a stale message does not make its agent the preferred one");
    }

    @Test
    void watchKeepsStaleStreamUntilAnAgentIsCurrent() throws Exception {
        a.stale = true;
        b.stale = true;
        WatchOptions brief =
                WatchOptions.builder().giveUpAfter(Duration.ofMillis(1)).build();
        try (Client client = new Client(options(a, b).build());
                var watch = client.names().watch("", brief)) {
            long begun = System.nanoTime();
            watch.next();
            until(() -> {
                a.tick();
                watch.next();
                return b.probes.get() >= 3;
            });
            assertTrue(System.nanoTime() - begun >= 2 * SECOND, "searches are a second apart");
            assertTrue(watch.isStale());
            assertEquals(1, warnings.size());
            b.stale = false;
            until(() -> {
                a.tick();
                watch.next();
                return !watch.isStale();
            });
        }
        assertEquals(List.of(List.of("names@!", "names@"), List.of("names@c!")), List.of(a.calls, b.calls));
    }

    @Test
    void waitStaysAtStaleAgentUntilAnAgentIsCurrent() throws Exception {
        try (Client client = new Client(options(a, b).build())) {
            CompletableFuture<Token> acquired = client.openSession().lock("x").acquireAsync(LONG);
            until(() -> !a.calls.isEmpty());
            b.stale = true;
            a.stale = true;
            a.tick();
            until(() -> b.probes.get() >= 2);
            b.lockFree = true;
            b.stale = false;
            acquired.get();
        }
        assertEquals(List.of(List.of("acquire!", "acquire"), List.of("acquire!")), List.of(a.calls, b.calls));
        assertEquals(a.requestIds, b.requestIds);
    }

    @Test
    void callsWaitsAndWatchesSurviveEachKindOfCut() {
        a.lockFree = true;
        try (Client client = new Client(options(a).rounds(6).build());
                var watch = client.names().watch("")) {
            Lock lock = client.openSession().lock("x");
            for (Runnable run : List.<Runnable>of(client.membership()::view, lock::acquire, watch::next)) {
                a.cuts.addAll(CUTS);
                run.run();
                assertTrue(a.cuts.isEmpty());
            }
        }
        assertEquals(1, a.requestIds.size());
    }

    @Test
    void sessionSurvivesEachKindOfCut() throws Exception {
        a.keepAliveCuts.addAll(CUTS);
        try (Client client = new Client(options(a).build());
                Session session = client.openSession(
                        SessionOptions.builder().ttl(Duration.ofSeconds(6)).build())) {
            until(() -> a.keepAlives.get() > CUTS.size());
            assertTrue(session.isValid());
        }
    }

    @Test
    void searchEndsAfterAsManyRefusalsAsEndpoints() {
        Route route = new Route(2, 0, false);
        route.step();
        assertTrue(route.failed(STALE, 0).search());
        route.moveTo(1);
        assertEquals(new Route.Step(1, 0, 0, true, true), route.step());
        assertFalse(route.failed(STALE, 0).search());
        assertEquals(new Route.Step(1, 0, 0, true, false), route.step());
        assertEquals(new Route.Step(0, 0, 0, false, false), route.step());
    }

    @Test
    void searchLeavesTimeForFallback() {
        ClientOptions options = options(a, b).build();
        assertEquals(SECOND, new Plan(options, 0, null, true, true, clock::get).searchTime());
        assertEquals(SECOND / 2, new Plan(options, 0, Duration.ofSeconds(1), true, true, clock::get).searchTime());
    }

    @Test
    void watchRequiresQuorumAgainAfterAnotherFailure() {
        Resume watch = new Resume(new Route(2, 0, false), "", null);
        for (int outage = 0; outage < 3; outage++) {
            assertTrue(watch.step().requireQuorum());
            assertTrue(watch.failed(STALE), "each outage has its own searches");
            assertFalse(watch.step().requireQuorum());
            watch.received("c");
            watch.failed(cut(Code.UNAVAILABLE));
        }
    }

    @Test
    void cutAfterAWhileCostsNoRoundAndNoPause() {
        for (boolean shared : List.of(false, true)) {
            Plan plan = new Plan(options(a).build(), 0, LONG, shared, true, clock::get);
            for (Code code : CUTS) {
                assertEquals(0, plan.step().pause());
                clock.addAndGet(3 * SECOND);
                plan.failed(cut(code));
            }
            assertEquals(0, plan.step().pause());
        }
    }

    @Test
    void timeoutsRefusalsFailedConnectionsAndQuickCutsCostRounds() {
        ClientOptions options = options(a).attemptTimeout(Duration.ofSeconds(5)).build();
        Map.of(
                        cut(Code.DEADLINE_EXCEEDED),
                        5,
                        Failure.of("a:1", MockAgent.refusal("NOT_SERVED")),
                        3,
                        new Failure("a:1", Status.UNAVAILABLE, null, true),
                        3,
                        cut(Code.INTERNAL),
                        0)
                .forEach((failure, seconds) -> {
                    Plan plan = new Plan(options, 0, LONG, true, true, clock::get);
                    plan.step();
                    clock.addAndGet(seconds * SECOND);
                    plan.failed(failure);
                    assertThrows(Unavailable.class, plan::step);
                });
        Plan unsafe = new Plan(options, 0, LONG, true, false);
        assertThrows(Refused.class, () -> unsafe.failed(cut(Code.INTERNAL)));
    }
}
