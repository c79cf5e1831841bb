package io.quorate;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.quorate.v1.GetViewRequest;
import io.quorate.v1.WatchEventsRequest;
import io.quorate.v1.WatchMembershipRequest;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The probe that the watches and waiting calls of a connection share. */
@Timeout(60)
final class ProbeTest {
    private static final Duration LONG = Duration.ofSeconds(50);

    private final MockAgent a = new MockAgent();
    private final MockAgent b = new MockAgent();
    /** The methods that the client has called. */
    private final List<String> sent = new CopyOnWriteArrayList<>();

    private volatile Runnable onProbe = () -> {};

    @AfterEach
    void stop() {
        List.of(a, b).forEach(MockAgent::close);
    }

    private Client client(MockAgent... agents) {
        ClientInterceptor recorder = new ClientInterceptor() {
            @Override
            public <Q, R> ClientCall<Q, R> interceptCall(MethodDescriptor<Q, R> method, CallOptions how, Channel next) {
                sent.add(method.getBareMethodName());
                if (sent.getLast().equals("GetQuorum")) {
                    onProbe.run();
                }
                return next.newCall(method, how);
            }
        };
        return new Client(
                ClientOptions.builder(Stream.of(agents).map(MockAgent::endpoint).toList())
                        .callTimeout(LONG)
                        .interceptor(recorder)
                        .build());
    }

    private int probes() {
        return Collections.frequency(sent, "GetQuorum");
    }

    private static void until(BooleanSupplier condition) throws InterruptedException {
        while (!condition.getAsBoolean()) {
            Thread.sleep(5);
        }
    }

    @Test
    void watchAndWaitLeaveSilentAgent() {
        b.lockFree = true;
        try (Client client = client(a, b);
                var watch = client.names().watch("")) {
            watch.next();
            CompletableFuture<Token> acquired = client.openSession().lock("x").acquireAsync(null);
            a.silent = true;
            // The bookmarks go on, so only a probe can make the watch leave.
            while (!watch.endpoint().equals(Optional.of(b.endpoint()))) {
                a.tick();
                watch.next();
            }
            acquired.join();
        }
        assertTrue(b.calls.contains("names@c!"));
        assertEquals(0, a.quorumReads.get(), "each request is marked as a probe");
    }

    @Test
    void watchWithNowhereToGoIsStaleAndComesBackOnNewConnection() throws Exception {
        try (Client client = client(a);
                var unread = client.names().watch("")) {
            unread.next();
            a.silent = true;
            until(unread::isStale);
            a.silent = false;
            unread.next();
            assertFalse(unread.isStale());
        }
        assertTrue(a.peers.size() > 1);
    }

    @Test
    void watchesShareOneProbeThatEndsWithThem() throws Exception {
        try (Client client = client(a)) {
            client.membership().view();
            assertEquals(0, probes());
            long begun = System.nanoTime();
            var watches =
                    Stream.generate(() -> client.names().watch("")).limit(5).toList();
            watches.forEach(Watch::next);
            until(() -> probes() >= 4);
            watches.forEach(Watch::close);
            client.membership().view();
            int count = probes();
            assertTrue(count <= (System.nanoTime() - begun) / Probe.PACE);
            TimeUnit.NANOSECONDS.sleep(2 * Probe.PACE);
            assertEquals(count, probes());
        }
    }

    @Test
    void errorIsAnAnswer() throws Exception {
        a.quorumError = Status.Code.DEADLINE_EXCEEDED;
        try (Client client = client(a);
                var watch = client.names().watch("")) {
            watch.next();
            until(() -> probes() >= 2);
            assertFalse(watch.isStale());
        }
    }

    @Test
    void starvedProgramProbesAgain() throws Exception {
        a.silent = true;
        try (Client client = client(a);
                var watch = client.names().watch("")) {
            onProbe = () -> {
                onProbe = () -> {};
                client.callAsync(
                        stubs -> {
                            Futures.settle(new CompletableFuture<>(), 4 * Probe.PACE);
                            return stubs.membership().getView(GetViewRequest.getDefaultInstance());
                        },
                        LONG,
                        true);
            };
            watch.next();
            watch.nextAsync();
            until(() -> probes() >= 2);
        }
        assertEquals(List.of("WatchNames", "GetQuorum", "GetView", "GetQuorum"), sent.subList(0, 4));
    }

    @Test
    void openingIsProbedOnlyInFirstRound() throws Exception {
        a.silent = true;
        a.mute = true;
        try (Client client = client(a);
                var watch = client.names().watch("")) {
            var first = watch.nextAsync();
            until(() -> Collections.frequency(sent, "WatchNames") > 1);
            int before = probes();
            TimeUnit.NANOSECONDS.sleep(2 * Probe.PACE);
            assertTrue(before > 0);
            assertEquals(before, probes());
            a.mute = false;
            a.tick();
            first.get();
            until(() -> probes() > before);
        }
    }

    @Test
    void watchesAskForMissedViewsOnlyWithTheOption() {
        try (Client client = client(a)) {
            for (WatchOptions options : List.of(
                    WatchOptions.DEFAULT,
                    WatchOptions.builder().withMissedViews().build())) {
                Object members =
                        client.membership().watch(options).source().request().apply("");
                Object events = client.events()
                        .watch(List.of(), "", options)
                        .source()
                        .request()
                        .apply("");
                assertEquals(options != WatchOptions.DEFAULT, ((WatchMembershipRequest) members).getWithMissedViews());
                assertEquals(options != WatchOptions.DEFAULT, ((WatchEventsRequest) events).getWithMissedViews());
            }
        }
    }
}
