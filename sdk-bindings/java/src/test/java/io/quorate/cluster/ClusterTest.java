package io.quorate.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.quorate.Barrier;
import io.quorate.BarrierOptions;
import io.quorate.BindOptions;
import io.quorate.Client;
import io.quorate.ClientOptions;
import io.quorate.Conditions;
import io.quorate.Election;
import io.quorate.Lock;
import io.quorate.LockOptions;
import io.quorate.Loss;
import io.quorate.Participant;
import io.quorate.ParticipantOptions;
import io.quorate.Participation;
import io.quorate.QuorateException;
import io.quorate.QuorateException.BadCursor;
import io.quorate.QuorateException.BadOptions;
import io.quorate.QuorateException.BadRequest;
import io.quorate.QuorateException.BarrierBroken;
import io.quorate.QuorateException.BarrierNotThere;
import io.quorate.QuorateException.Closed;
import io.quorate.QuorateException.DeadlineExceeded;
import io.quorate.QuorateException.Interrupted;
import io.quorate.QuorateException.NameChanged;
import io.quorate.QuorateException.NameNotHeld;
import io.quorate.QuorateException.NodeNotFound;
import io.quorate.QuorateException.SessionEnded;
import io.quorate.QuorateException.SessionUnknown;
import io.quorate.QuorateException.Tried;
import io.quorate.QuorateException.Unavailable;
import io.quorate.QuorateException.ValueChanged;
import io.quorate.Session;
import io.quorate.SessionOptions;
import io.quorate.Token;
import io.quorate.ValueChanges;
import io.quorate.Values;
import io.quorate.Watch;
import io.quorate.WatchOptions;
import io.quorate.v1.Binding;
import io.quorate.v1.ChangeValuesResponse;
import io.quorate.v1.CloseSessionRequest;
import io.quorate.v1.EventKind;
import io.quorate.v1.GetQuorumResponse;
import io.quorate.v1.GetViewResponse;
import io.quorate.v1.ListSettingsRequest;
import io.quorate.v1.ListSettingsResponse;
import io.quorate.v1.Member;
import io.quorate.v1.Node;
import io.quorate.v1.ObserveLeaderResponse;
import io.quorate.v1.ParticipantStatus;
import io.quorate.v1.SnapshotReason;
import io.quorate.v1.Value;
import io.quorate.v1.ValueCondition;
import io.quorate.v1.WatchEventsResponse;
import io.quorate.v1.WatchMembershipResponse;
import io.quorate.v1.WatchNamesResponse;
import io.quorate.v1.WatchRecoveryResponse;
import io.quorate.v1.WatchValuesResponse;
import java.time.Duration;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Flow;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The client with real agents, whose addresses are in QUORATE_ENDPOINTS. */
@Timeout(60)
final class ClusterTest {
    private static final List<String> ENDPOINTS =
            List.of(System.getenv("QUORATE_ENDPOINTS").split(","));
    private static final Duration LIMIT = Duration.ofSeconds(30);
    private static final Duration SHORT = Duration.ofMillis(200);

    private static Client connected() {
        return new Client(ENDPOINTS);
    }

    private static ByteString bytes(String text) {
        return ByteString.copyFromUtf8(text);
    }

    private static void until(BooleanSupplier condition) throws InterruptedException {
        long end = System.nanoTime() + LIMIT.toNanos();
        while (!condition.getAsBoolean()) {
            assertTrue(System.nanoTime() < end, "it takes too long");
            Thread.sleep(10);
        }
    }

    private static <T> T ahead(CompletableFuture<T> begun) {
        return begun.orTimeout(LIMIT.toSeconds(), TimeUnit.SECONDS).join();
    }

    @AfterEach
    void noThreadIsLeft() {
        List<String> left = Thread.getAllStackTraces().keySet().stream()
                .map(Thread::getName)
                .filter(name -> name.startsWith("quorate ") || name.startsWith("grpc-"))
                .toList();
        assertEquals(List.of(), left);
    }

    @Test
    void eachCallNamesItsLevel() {
        ClientOptions options = ClientOptions.builder(ENDPOINTS).at("nowhere").build();
        try (Client client = new Client(options)) {
            String why = assertThrows(
                            QuorateException.BadRequest.class,
                            () -> client.membership().view())
                    .getMessage();
            assertTrue(why.contains("names no level that this agent knows"), why);
        }
    }

    @Test
    void reads() {
        try (Client client = connected()) {
            GetViewResponse view = client.membership().view();
            List<String> all = List.of("n1", "n2", "n3");
            assertEquals(
                    all,
                    view.getView().getMembersList().stream()
                            .map(Member::getNodeName)
                            .toList());
            assertEquals(
                    all,
                    client.membership().nodes().map(Node::getNodeName).sorted().toList());
            assertEquals("n2", client.membership().node("n2").getNodeName());
            NodeNotFound caught =
                    assertThrows(NodeNotFound.class, () -> client.membership().node("n9"));
            assertEquals(Optional.of("NODE_NOT_FOUND"), caught.reason());
            GetQuorumResponse quorum = client.quorum().get();
            assertTrue(quorum.getQuorum().getGranted());
            assertTrue(quorum.getQuorum().getEpoch() > 0);
            assertTrue(all.contains(client.agent().getHeader().getNodeName()));
            ListSettingsResponse settings =
                    client.call(stubs -> stubs.admin().listSettings(ListSettingsRequest.getDefaultInstance()));
            assertEquals(view.getHeader().getClusterId(), settings.getHeader().getClusterId());
        }
    }

    @Test
    void sessions() throws InterruptedException {
        try (Client client = connected()) {
            SessionOptions options = SessionOptions.builder()
                    .ttl(Duration.ofMillis(1500))
                    .label("kept")
                    .group("g")
                    .build();
            Session session = client.openSession(options);
            long opened = System.nanoTime();
            assertTrue(session.isValid());
            assertTrue(session.left().compareTo(options.ttl()) <= 0);
            io.quorate.v1.Session known = client.sessions().get(session.id());
            assertEquals("kept g", known.getLabel() + " " + known.getGroup());
            assertTrue(
                    client.sessions().list().anyMatch(one -> one.getSessionId().equals(session.id())));
            until(() -> {
                assertTrue(session.isValid(), "it is kept alive");
                return System.nanoTime() - opened > 3_000_000_000L;
            });
            BlockingQueue<Loss> losses = new LinkedBlockingQueue<>();
            session.onLost(losses::add);
            Lock lock = session.lock("java/sessions");
            Token token = lock.acquire();
            String secret = session.detach();
            assertFalse(session.isValid(), "who has given it away may not act");
            try (Session again = client.resumeSession(secret)) {
                assertEquals(session.id(), again.id());
                assertEquals(token, again.lock("java/sessions").acquire(), "it still holds what it held");
            }
            assertTrue(losses.isEmpty(), "closing is no loss");
            assertThrows(SessionEnded.class, () -> client.resumeSession(secret));
            SessionOptions hasty =
                    SessionOptions.builder().ttl(Duration.ofMillis(100)).build();
            assertThrows(BadRequest.class, () -> client.openSession(hasty));
        }
    }

    @Test
    void lost() throws InterruptedException {
        try (Client client = connected();
                Client other = connected()) {
            // The session learns of its end from its next keepalive.
            SessionOptions options =
                    SessionOptions.builder().ttl(Duration.ofSeconds(3)).build();
            Session session = client.openSession(options);
            BlockingQueue<Loss> losses = new LinkedBlockingQueue<>();
            session.onLost(losses::add);
            Lock lock = session.lock("java/lost");
            lock.acquire();
            assertEquals(
                    Optional.empty(), session.waitLost(Duration.ofMinutes(1)).error(), "that much was never left");
            CloseSessionRequest request =
                    CloseSessionRequest.newBuilder().setSession(session.token()).build();
            other.call(stubs -> stubs.sessions().closeSession(request));
            Loss loss = session.waitLost();
            assertInstanceOf(SessionEnded.class, loss.error().orElseThrow());
            assertFalse(session.isValid());
            assertFalse(lock.isValid());
            assertEquals(loss, losses.poll(LIMIT.toSeconds(), TimeUnit.SECONDS));
            assertThrows(SessionEnded.class, lock::release);
            session.close();
        }
    }

    @Test
    void locks() {
        try (Client client = connected();
                Session one = client.openSession();
                Session two = client.openSession()) {
            Lock other = two.lock("java/lock", LockOptions.builder().keepPlace().build());
            Token first;
            CompletableFuture<Token> waiting;
            try (Lock lock = one.lock("java/lock")) {
                first = lock.acquire();
                assertTrue(lock.isValid());
                assertEquals(Optional.of(first), lock.token());
                assertEquals(Optional.empty(), other.tryAcquire());
                assertThrows(DeadlineExceeded.class, () -> other.acquire(SHORT));
                assertEquals(1, client.locks().get("java/lock").getWaiting(), "the place in the queue stays");
                waiting = other.acquireAsync(null);
                assertFalse(other.isValid());
            }
            assertTrue(ahead(waiting).compareTo(first) > 0);
            assertThrows(NameNotHeld.class, () -> one.lock("java/lock").release());
            other.release();
            assertThrows(IllegalStateException.class, () -> {
                try (Lock lock = one.lock("java/lock")) {
                    lock.acquire();
                    throw new IllegalStateException();
                }
            });
            assertTrue(other.tryAcquire().isPresent(), "an error releases it as well");
        }
    }

    @Test
    void aCallThatWaitsCanBeEnded() throws InterruptedException {
        try (Client client = connected();
                Session one = client.openSession();
                Session two = client.openSession();
                Lock held = one.lock("java/ended")) {
            held.acquire();
            Lock lock = two.lock("java/ended");
            CompletableFuture<Token> cancelled = lock.acquireAsync(null);
            until(() -> client.locks().get("java/ended").getWaiting() == 1);
            assertTrue(cancelled.cancel(true));
            Thread.currentThread().interrupt();
            assertThrows(Interrupted.class, lock::acquire);
            assertTrue(Thread.interrupted(), "it is still interrupted");
            lock.release();
            Client closing = connected();
            Session three = closing.openSession();
            CompletableFuture<Token> left = three.lock("java/ended").acquireAsync(null);
            until(() -> client.locks().get("java/ended").getWaiting() == 1);
            closing.close();
            CompletionException caught = assertThrows(CompletionException.class, () -> ahead(left));
            assertInstanceOf(Closed.class, caught.getCause());
            assertFalse(three.isValid());
            assertThrows(Closed.class, closing::agent);
            closing.close();
        }
    }

    @Test
    void elections() {
        try (Client client = connected();
                Session one = client.openSession();
                Session two = client.openSession()) {
            assertEquals(Optional.empty(), client.elections().leader("java/election"));
            CompletableFuture<Token> waiting;
            try (Watch<ObserveLeaderResponse> watch = client.elections().observe("java/election");
                    Election election = one.election("java/election", bytes("one"))) {
                election.campaign();
                assertTrue(election.isLeader());
                waiting = two.election("java/election", bytes("two")).campaignAsync(null);
                election.proclaim(bytes("still one"));
                assertEquals(bytes("still one"), leader(client));
                assertTrue(watch.next().getMessageCase() != ObserveLeaderResponse.MessageCase.MESSAGE_NOT_SET);
            }
            ahead(waiting);
            assertEquals(bytes("two"), leader(client));
        }
    }

    private static ByteString leader(Client client) {
        return client.elections().leader("java/election").orElseThrow().getValue();
    }

    @Test
    void barriers() throws InterruptedException {
        try (Client client = connected();
                Session one = client.openSession();
                Session two = client.openSession()) {
            BarrierOptions plan = BarrierOptions.count(2).doubled().keepPlace().build();
            Barrier gate = one.barrier("java/gate", plan);
            // With busy agents, the first calls may time out before an agent has seen the session.
            until(() -> {
                assertThrows(DeadlineExceeded.class, () -> gate.enter(SHORT));
                return arrived(client, "java/gate").equals(List.of(one.id()));
            });
            assertEquals(1, client.barriers().get("java/gate").getMissing());
            Barrier other = two.barrier("java/gate", plan);
            long generation = other.enter(LIMIT);
            assertEquals(generation, gate.enter(LIMIT), "the same call takes its place up again");
            CompletableFuture<Long> leaving = other.leaveAsync(null);
            assertEquals(generation, gate.leave(LIMIT));
            assertEquals(generation, ahead(leaving));
            CompletableFuture<Long> entering = gate.enterAsync(null);
            until(() -> client.barriers()
                    .list("java/")
                    .anyMatch(known -> known.getPath().equals("java/gate") && known.getArrivedSessionIdsCount() == 1));
            gate.abort("enough");
            CompletionException caught = assertThrows(CompletionException.class, () -> ahead(entering));
            BarrierBroken broken = assertInstanceOf(BarrierBroken.class, caught.getCause());
            assertEquals("aborted", broken.metadata().get("why"));
        }
    }

    @Test
    void names() {
        BindOptions free = BindOptions.builder().expectedRevision(0).build();
        try (Client client = connected();
                Session session = client.openSession()) {
            String cursor;
            long revision;
            try (Watch<WatchNamesResponse> watch = client.names().watch("java/names/")) {
                assertEquals(
                        SnapshotReason.SNAPSHOT_REASON_START,
                        watch.next(LIMIT).getSnapshot().getReason());
                assertThrows(DeadlineExceeded.class, () -> watch.next(Duration.ZERO));
                revision = session.bind("java/names/a", bytes("1"), free).getModifiedRevision();
                Binding bound = watch.next(LIMIT).getBound();
                assertEquals("java/names/a", bound.getPath());
                assertEquals(bytes("1"), bound.getValue());
                cursor = watch.cursor();
                watch.close();
                assertFalse(watch.hasNext());
                assertThrows(NoSuchElementException.class, watch::next);
            }
            assertThrows(NameChanged.class, () -> session.bind("java/names/a", bytes("2"), free));
            session.bind(
                    "java/names/a",
                    bytes("2"),
                    BindOptions.builder().expectedRevision(revision).build());
            List<Binding> found = client.names().get("java/names/a");
            assertEquals(
                    List.of(bytes("2")), found.stream().map(Binding::getValue).toList());
            session.unbind("java/names/a");
            WatchOptions after = WatchOptions.builder().cursor(cursor).build();
            try (Watch<WatchNamesResponse> watch = client.names().watch("java/names/", after)) {
                assertEquals(bytes("2"), watch.next(LIMIT).getBound().getValue(), "it goes on after its cursor");
                assertEquals(
                        "java/names/a",
                        watch.next(LIMIT).getUnbound().getBinding().getPath());
            }
            WatchOptions bad = WatchOptions.builder().cursor("nonsense").build();
            try (Watch<WatchNamesResponse> watch = client.names().watch("java/", bad)) {
                assertThrows(BadCursor.class, watch::next);
            }
            try (Watch<WatchEventsResponse> events = client.events()
                    .watch(
                            List.of(EventKind.EVENT_KIND_NAME),
                            "java/names/",
                            WatchOptions.builder().build())) {
                assertTrue(events.next(LIMIT).hasSnapshot());
            }
        }
    }

    @Test
    void values() {
        try (Client client = connected();
                Session session = client.openSession();
                Watch<WatchValuesResponse> watch = client.values().watch("java/values/")) {
            Values values = client.values();
            assertEquals(Optional.empty(), values.get("java/values/a"));
            assertEquals(0, watch.next(LIMIT).getSnapshot().getValuesCount());
            long revision = values.put("java/values/a", bytes("1"), Conditions.absent("java/values/a"));
            Value found = values.get("java/values/a").orElseThrow();
            assertEquals(bytes("1"), found.getValue());
            assertEquals(revision, found.getModifiedRevision());
            ValueChanged caught = assertThrows(
                    ValueChanged.class,
                    () -> values.put("java/values/a", bytes("2"), Conditions.absent("java/values/a")));
            assertEquals(Long.toString(revision), caught.metadata().get("modified_revision"));
            ChangeValuesResponse changed = values.change(ValueChanges.builder()
                    .put("java/values/b", bytes("2"))
                    .delete("java/values/a")
                    .onlyIf(Conditions.lastChangedAt("java/values/a", revision))
                    .build());
            assertEquals(2, changed.getChanged());
            assertEquals(
                    List.of(bytes("2")),
                    values.list("java/values/").map(Value::getValue).toList());
            assertEquals(
                    List.of(ByteString.EMPTY),
                    values.listPaths("java/values/").map(Value::getValue).toList());
            assertEquals(revision, watch.next(LIMIT).getPut().getModifiedRevision());
            Lock lock = session.lock("java/values/lock");
            assertThrows(NameNotHeld.class, lock::condition);
            lock.acquire();
            ValueCondition held = lock.condition();
            values.put("java/values/b", bytes("3"), held);
            lock.release();
            assertThrows(NameNotHeld.class, () -> values.put("java/values/b", bytes("4"), held));
            assertThrows(NameNotHeld.class, () -> values.delete("java/values/b", held));
            assertTrue(values.delete("java/values/b"));
            assertFalse(values.delete("java/values/b"));
        }
    }

    @Test
    void oneIsTheFirstInAPeriod() throws InterruptedException {
        try (Client client = connected()) {
            Duration hour = Duration.ofHours(1);
            assertTrue(client.values().firstInPeriod("java/job", hour, "one"));
            assertFalse(client.values().firstInPeriod("java/job", hour, "two"));
            assertEquals(
                    bytes("one"), client.values().get("java/job").orElseThrow().getValue());
            until(() -> client.values().firstInPeriod("java/job", Duration.ofSeconds(1), "two"));
            client.values().delete("java/job");
            assertTrue(client.values().firstInPeriod("java/job", hour, "three"), "it may be done again");
            assertThrows(BadRequest.class, () -> client.values().firstInPeriod("java/job", hour.negated(), "four"));
        }
    }

    @Test
    void operatorsEndSessionsAndReservations() {
        try (Client client = connected();
                Session one = client.openSession();
                Session two = client.openSession()) {
            one.lock("java/stuck").acquire();
            client.endSession(one.id(), false);
            Lock lock = two.lock("java/stuck");
            assertEquals(Optional.empty(), lock.tryAcquire(), "the other program may still rely on it");
            assertThrows(BadOptions.class, () -> client.endReservation(""));
            client.endReservation("java/stuck");
            assertTrue(lock.tryAcquire().isPresent());
            assertInstanceOf(SessionEnded.class, one.waitLost().error().orElseThrow());
            client.endSession(two.id(), true);
            client.endReservation();
            assertThrows(SessionUnknown.class, () -> client.endSession("1-99999", true));
        }
    }

    @Test
    void aBarrierStaysOpenAndAParticipantComesAgain() throws InterruptedException {
        try (Client client = connected();
                Session one = client.openSession();
                Session again = client.openSession();
                Session two = client.openSession()) {
            BarrierOptions.Builder plan = BarrierOptions.count(2).staysOpen().keepPlace();
            Barrier first = one.barrier("java/open", plan.participant("one").build());
            Barrier second = again.barrier("java/open", plan.build());
            CompletableFuture<Long> replaced = first.enterAsync(null);
            until(() -> arrived(client, "java/open").equals(List.of(one.id())));
            CompletableFuture<Long> entering = second.enterAsync(null);
            until(() -> arrived(client, "java/open").equals(List.of(again.id())));
            CompletionException caught = assertThrows(CompletionException.class, () -> ahead(replaced));
            assertInstanceOf(BarrierNotThere.class, caught.getCause());
            Barrier other = two.barrier("java/open", plan.participant("two").build());
            long generation = other.enter(LIMIT);
            assertEquals(generation, ahead(entering));
            assertEquals(generation, first.enter(LIMIT), "it stays open");
            other.abort("closed");
            assertThrows(DeadlineExceeded.class, () -> first.enter(SHORT));
            assertEquals(generation, first.enter(LIMIT, generation), "this one was passed");
            assertThrows(BadRequest.class, () -> second.enter(LIMIT, generation + 9));
        }
    }

    private static List<String> arrived(Client client, String path) {
        return client.barriers()
                .list(path)
                .flatMap(barrier -> barrier.getArrivedSessionIdsList().stream())
                .toList();
    }

    @Test
    void aSubscriberGetsAsManyMessagesAsItRequests() throws InterruptedException {
        try (Client client = connected();
                Session session = client.openSession();
                Watch<WatchNamesResponse> watch = client.names().watch("java/flow/")) {
            Collector collector = new Collector();
            watch.subscribe(collector);
            collector.subscription.request(1);
            assertEquals("snapshot", collector.take());
            session.bind("java/flow/a", bytes("1"));
            session.bind("java/flow/a", bytes("2"));
            try (var quorum = client.quorum().watch()) {
                quorum.next();
                assertThrows(DeadlineExceeded.class, () -> quorum.next(Duration.ZERO));
            }
            assertTrue(collector.told.isEmpty(), "nothing was requested");
            collector.subscription.request(2);
            assertEquals("1", collector.take());
            assertEquals("2", collector.take());
            watch.close();
            collector.subscription.request(1);
            assertEquals("complete", collector.take());
        }
    }

    /** A subscriber that keeps all messages. */
    private static final class Collector implements Flow.Subscriber<WatchNamesResponse> {
        private final BlockingQueue<String> told = new LinkedBlockingQueue<>();
        private volatile Flow.Subscription subscription;

        String take() throws InterruptedException {
            return told.poll(LIMIT.toSeconds(), TimeUnit.SECONDS);
        }

        @Override
        public void onSubscribe(Flow.Subscription begun) {
            subscription = begun;
        }

        @Override
        public void onNext(WatchNamesResponse message) {
            if (!message.hasBookmark()) {
                told.add(
                        message.hasSnapshot()
                                ? "snapshot"
                                : message.getBound().getValue().toStringUtf8());
            } else {
                subscription.request(1);
            }
        }

        @Override
        public void onError(Throwable error) {
            told.add(error.toString());
        }

        @Override
        public void onComplete() {
            told.add("complete");
        }
    }

    /** Records its calls. */
    private static final class Program implements Participant {
        private final BlockingQueue<String> told = new LinkedBlockingQueue<>();

        @Override
        public void prepare(OptionalLong epoch) {
            told.add(epoch.isPresent() ? "prepare" : "prepare, without an agent");
        }

        @Override
        public void recover(long epoch) {
            told.add("recover");
        }

        /** Continues until the thread is interrupted. */
        @Override
        public void resume(long epoch) throws InterruptedException {
            told.add("resume");
            Thread.sleep(Duration.ofDays(1).toMillis());
        }

        /** Checks the next call, and waits for the last one. */
        void isTold(String first, String last) throws InterruptedException {
            String line = told.poll(LIMIT.toSeconds(), TimeUnit.SECONDS);
            assertEquals(first, line);
            while (!last.equals(line)) {
                assertNotNull(line, last);
                line = told.poll(LIMIT.toSeconds(), TimeUnit.SECONDS);
            }
        }
    }

    @Test
    void participants() throws InterruptedException {
        ParticipantOptions options = ParticipantOptions.builder("java").level(1).build();
        Program program = new Program();
        try (Client client = connected()) {
            ParticipantOptions bad = ParticipantOptions.builder("").build();
            try (Participation refused = client.participate(bad, program)) {
                assertInstanceOf(BadRequest.class, refused.waitEnded());
            }
            try (Participation participation = client.participate(options, program)) {
                program.isTold("prepare", "resume");
                assertFalse(participation.waitEndedAsync().isDone());
                try (Watch<WatchRecoveryResponse> watch = client.recovery().watch()) {
                    assertNotEquals(
                            WatchRecoveryResponse.MessageCase.MESSAGE_NOT_SET,
                            watch.next().getMessageCase());
                }
                List<String> names = client.recovery().get().getRecovery().getNodesList().stream()
                        .flatMap(node -> node.getParticipantsList().stream())
                        .map(ParticipantStatus::getName)
                        .toList();
                assertEquals(List.of("java"), names);
            }
            assertTrue(program.told.isEmpty(), "it is not told when it takes part no more");
        }
        Client client = connected();
        Participation participation = client.participate(options, program);
        program.isTold("prepare", "resume");
        client.close();
        program.isTold("prepare, without an agent", "prepare, without an agent");
        assertInstanceOf(Closed.class, participation.waitEnded());
        participation.close();
    }

    @Test
    void nobody() {
        List<String> nowhere = List.of("127.0.0.1:1", "127.0.0.1:2");
        try (Client client = new Client(nowhere)) {
            Unavailable caught =
                    assertThrows(Unavailable.class, () -> client.membership().view());
            assertEquals(nowhere, caught.tried().stream().map(Tried::endpoint).toList());
            WatchOptions options =
                    WatchOptions.builder().giveUpAfter(Duration.ofMillis(300)).build();
            try (Watch<WatchMembershipResponse> watch = client.membership().watch(options)) {
                assertThrows(Unavailable.class, watch::next);
            }
        }
    }

    @Test
    void overMany() {
        List<String> endpoints =
                Stream.concat(Stream.of("127.0.0.1:1"), ENDPOINTS.stream()).toList();
        try (Client client = new Client(endpoints)) {
            assertTrue(client.membership().view().getView().getMembersCount() > 0);
            try (Watch<WatchMembershipResponse> watch = client.membership().watch()) {
                assertTrue(watch.next().hasSnapshot());
                assertEquals(Optional.of(ENDPOINTS.get(0)), watch.endpoint());
            }
        }
    }

    @Test
    void errorsTellWhereTheCallWas() {
        try (Client client = connected()) {
            QuorateException caught = assertThrows(
                    QuorateException.class, () -> client.membership().node("n9"));
            assertTrue(Stream.of(caught.getStackTrace())
                    .anyMatch(frame -> frame.getClassName().contains("ClusterTest")));
        }
    }
}
