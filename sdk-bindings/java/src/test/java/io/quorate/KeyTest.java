package io.quorate;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Server;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import io.quorate.QuorateException.BadKey;
import io.quorate.v1.AccessServiceGrpc;
import io.quorate.v1.GetCallerRequest;
import io.quorate.v1.GetCallerResponse;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Renewed key files, and keys that must stay on this machine. */
@Timeout(60)
final class KeyTest {
    private final AtomicInteger calls = new AtomicInteger();
    private Server server;
    private String endpoint;
    private Pool pool;

    @BeforeEach
    void start() throws IOException {
        server = NettyServerBuilder.forAddress(new InetSocketAddress("127.0.0.1", 0))
                .addService(new AccessServiceGrpc.AccessServiceImplBase() {
                    @Override
                    public void getCaller(GetCallerRequest request, StreamObserver<GetCallerResponse> response) {
                        calls.incrementAndGet();
                        response.onNext(GetCallerResponse.getDefaultInstance());
                        response.onCompleted();
                    }
                })
                .build()
                .start();
        endpoint = "127.0.0.1:" + server.getPort();
    }

    @AfterEach
    void stop() throws InterruptedException {
        if (pool != null) {
            pool.close();
        }
        server.shutdownNow().awaitTermination();
    }

    private void connect(ClientOptions.Builder options, Predicate<InetAddress> isLocal) {
        pool = new Pool(options.rounds(1).build(), Optional.of(new PlaintextGuard(isLocal)));
    }

    private void call() {
        Futures.await(pool.ask(stubs -> stubs.access().getCaller(GetCallerRequest.getDefaultInstance())));
    }

    @Test
    void theLastGoodKeyStays(@TempDir Path folder) throws Exception {
        Path file = Files.writeString(folder.resolve("key"), "first-key");
        CurrentKey key = KeySource.file(file).open().orElseThrow();
        for (String content : List.of("", "second", "two words\n")) {
            Files.writeString(file, content);
            assertEquals("first-key", key.reload());
        }
        Files.delete(file);
        assertEquals("first-key", key.reload());
        Files.writeString(file, "short\n");
        while (!key.get().equals("short")) {
            Thread.sleep(10);
        }
    }

    @Test
    void whichAddressesAreLocal() throws IOException {
        Optional<InetAddress> own = Optional.of(InetAddress.getByName("192.0.2.1"));
        for (String address : List.of("127.0.0.2", "::1", "0.0.0.0", "192.0.2.1", "::ffff:192.0.2.1")) {
            assertTrue(PlaintextGuard.isLocal(InetAddress.getByName(address), to -> own), address);
        }
        assertFalse(PlaintextGuard.isLocal(InetAddress.getByName("192.0.2.2"), to -> own));
        assertFalse(PlaintextGuard.isLocal(own.get(), to -> Optional.empty()));
        InetAddress loopback = InetAddress.getByName("127.0.0.1");
        assertEquals(Optional.of(loopback), PlaintextGuard.source(loopback));
    }

    @Test
    void aKeyIsNotSentToAnotherMachine() throws Exception {
        AtomicBoolean isLocal = new AtomicBoolean();
        connect(ClientOptions.builder(endpoint, endpoint).key("qk.secret"), address -> isLocal.get());
        String text = assertThrows(BadKey.class, this::call).getMessage();
        assertTrue(text.startsWith("the access key is not sent to " + endpoint + ", because"), text);
        CompletableFuture<QuorateException> lost = new CompletableFuture<>();
        KeepAlives keepAlives = new KeepAlives(pool, "1-2.3", 1_000_000_000, sent -> {}, lost::complete);
        pool.execute(() -> keepAlives.start(Moment.now()));
        assertInstanceOf(BadKey.class, lost.get());
        assertEquals(0, calls.get());
        isLocal.set(true);
        call();
    }

    @Test
    void theAddressOfEachConnectionIsChecked() {
        AtomicBoolean isFirstCheck = new AtomicBoolean(true);
        connect(ClientOptions.builder(endpoint).key("qk.secret"), address -> isFirstCheck.getAndSet(false));
        assertThrows(BadKey.class, this::call);
        assertEquals(0, calls.get());
    }

    @Test
    void anotherMachineIsSkipped() {
        String far = endpoint.replace("127.0.0.1", "127.0.0.2");
        connect(ClientOptions.builder(far, endpoint).key("qk.secret"), address -> address.getAddress()[3] == 1);
        call();
    }

    @Test
    void anEndpointMayBeAnIpv6Address() {
        String mapped = endpoint.replace("127.0.0.1", "[::ffff:127.0.0.1]");
        connect(ClientOptions.builder(mapped).key("qk.secret"), InetAddress::isLoopbackAddress);
        call();
    }

    @Test
    void aClientWithoutAKeyHasNoGuard() {
        connect(ClientOptions.builder(endpoint), address -> false);
        call();
    }
}
