package io.quorate;

import static io.quorate.MockValues.cut;
import static io.quorate.MockValues.refusal;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.grpc.Status.Code;
import io.grpc.stub.StreamObserver;
import io.quorate.QuorateException.AccessDenied;
import io.quorate.QuorateException.Closed;
import io.quorate.QuorateException.DeadlineExceeded;
import io.quorate.v1.Binding;
import io.quorate.v1.NameUnbound;
import io.quorate.v1.ResponseHeader;
import io.quorate.v1.Value;
import io.quorate.v1.WatchNamesResponse;
import io.quorate.v1.WatchValuesResponse;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Watches that return whole batches, and the caches that they feed. */
@Timeout(60)
final class CacheTest {
    private final MockValues agent = new MockValues();
    private final Values values = agent.client.values();

    @AfterEach
    void stop() {
        agent.close();
    }

    private static WatchValuesResponse snapshot(String path, String cursor, boolean first) {
        WatchValuesResponse.Builder message = WatchValuesResponse.newBuilder().setCursor(cursor);
        message.getSnapshotBuilder()
                .setFirst(first)
                .setMore(cursor.isEmpty())
                .addValuesBuilder()
                .setPath(path);
        return message.build();
    }

    private static WatchValuesResponse put(String path, String cursor) {
        return WatchValuesResponse.newBuilder()
                .setCursor(cursor)
                .setPut(Value.newBuilder().setPath(path))
                .build();
    }

    /** Sends messages on the next stream. */
    private StreamObserver<WatchValuesResponse> stream(WatchValuesResponse... messages) throws InterruptedException {
        StreamObserver<WatchValuesResponse> stream = agent.watches.take();
        List.of(messages).forEach(stream::onNext);
        return stream;
    }

    private static void expect(Cache<Value> cache, boolean stale, String... paths) {
        assertEquals(Set.of(paths), cache.snapshot().entries().keySet());
        assertEquals(stale, cache.isStale());
    }

    @Test
    void watchReturnsOnlyWholeBatches() throws Exception {
        Watch<WatchValuesResponse> watch = values.watch("");
        CompletableFuture<WatchValuesResponse> next = watch.nextAsync();
        stream(snapshot("lost", "", true)).onError(cut());
        stream(snapshot("a", "", true), snapshot("b", "1", false), put("c", "")).onError(cut());
        assertEquals(snapshot("a", "", true), next.get());
        assertEquals("", watch.cursor());
        assertEquals(snapshot("b", "1", false), watch.next());
        next = watch.nextAsync();
        stream(snapshot("lost", "", true), snapshot("d", "2", true), put("e", ""), put("f", "3"))
                .onError(refusal(Code.PERMISSION_DENIED, "ACCESS_DENIED"));
        assertEquals(snapshot("d", "2", true), next.get());
        assertEquals(List.of(put("e", ""), put("f", "3")), List.of(watch.next(), watch.next()));
        assertThrows(AccessDenied.class, watch::next);
    }

    @Test
    void cacheAppliesWholeBatchesAndReportsStaleness() throws Exception {
        CompletableFuture<Cache<Value>> opening = values.cacheAsync("", Duration.ofSeconds(50));
        StreamObserver<WatchValuesResponse> stream = stream(snapshot("a", "1", true), put("lost", ""));
        Cache<Value> cache = opening.get();
        expect(cache, false, "a");

        CompletableFuture<Void> change = cache.nextChange();
        stream.onError(cut());
        change.get();
        expect(cache, true, "a");

        change = cache.nextChange();
        stream = stream(snapshot("b", "", true), snapshot("c", "2", false));
        change.get();
        expect(cache, false, "b", "c");

        change = cache.nextChange();
        stream.onNext(put("d", "3").toBuilder()
                .setHeader(ResponseHeader.newBuilder().setStale(true).setRevision(3))
                .build());
        change.get();
        expect(cache, true, "b", "c", "d");
        assertEquals(3, cache.revision());

        stream.onError(refusal(Code.PERMISSION_DENIED, "ACCESS_DENIED"));
        assertThrows(ExecutionException.class, cache.nextChange()::get);
        assertInstanceOf(AccessDenied.class, cache.error().orElseThrow());
    }

    @Test
    void cacheEndsWithItsClient() throws Exception {
        CompletableFuture<Cache<Value>> opening = values.cacheAsync("", Duration.ofSeconds(50));
        stream(snapshot("a", "1", true));
        Cache<Value> cache = opening.get();
        agent.client.close();
        expect(cache, true, "a");
        assertInstanceOf(Closed.class, cache.error().orElseThrow());
    }

    @Test
    void cacheWithoutSnapshotDoesNotOpen() {
        assertThrows(DeadlineExceeded.class, () -> values.cache("", Duration.ofMillis(50)));
    }

    @Test
    void nameHasOneBindingPerSession() {
        CacheTable.OfNames table = new CacheTable.OfNames();
        Binding one = Binding.newBuilder().setPath("a").setSessionId("1").build();
        Binding two = one.toBuilder().setSessionId("2").build();
        for (Binding binding : List.of(one, two, one)) {
            table.apply(WatchNamesResponse.newBuilder().setBound(binding).build());
        }
        for (List<Binding> left : List.of(List.of(one, two), List.of(two))) {
            assertEquals(Optional.of(left), table.get("a"));
            table.apply(WatchNamesResponse.newBuilder()
                    .setUnbound(NameUnbound.newBuilder().setBinding(left.get(0)))
                    .build());
        }
        assertEquals(Set.of(), table.paths());
    }
}
