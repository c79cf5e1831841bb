package io.quorate;

import static java.nio.charset.StandardCharsets.UTF_16;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.Any;
import com.google.rpc.ErrorInfo;
import io.grpc.Metadata;
import io.grpc.Server;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;
import io.grpc.StatusException;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.MultiThreadIoEventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.nio.NioIoHandler;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioServerDomainSocketChannel;
import io.grpc.protobuf.StatusProto;
import io.quorate.QuorateException.AccessDenied;
import io.quorate.QuorateException.BadKey;
import io.quorate.QuorateException.BadOptions;
import io.quorate.v1.AccessServiceGrpc;
import io.quorate.v1.GetCallerRequest;
import io.quorate.v1.QuorumServiceGrpc;
import io.quorate.v1.SessionServiceGrpc;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/** Keys, Unix sockets, and agents that refuse a client. */
@Timeout(60)
final class AccessTest {
    @TempDir
    Path folder;

    /** Notes the key of each call, and refuses the call. */
    private record Refusing(Status.Code code, String reason, List<String> shown) implements ServerInterceptor {
        @Override
        public <Q, A> ServerCall.Listener<Q> interceptCall(
                ServerCall<Q, A> call, Metadata headers, ServerCallHandler<Q, A> next) {
            shown.add(headers.get(Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER)));
            ErrorInfo info = ErrorInfo.newBuilder()
                    .setDomain("quorate.v1")
                    .setReason(reason)
                    .build();
            StatusException refusal = StatusProto.toStatusException(com.google.rpc.Status.newBuilder()
                    .setCode(code.value())
                    .addDetails(Any.pack(info))
                    .build());
            call.close(refusal.getStatus(), refusal.getTrailers());
            return new ServerCall.Listener<>() {};
        }
    }

    private static void fails(String why, Executable wrong) {
        String text = assertThrows(BadOptions.class, wrong).getMessage();
        assertTrue(text.contains(why) && !text.contains("secret"), text);
    }

    @Test
    void optionsComeBeforeTheVariable() throws IOException {
        Path file = folder.resolve("key");
        assertEquals(Optional.empty(), KeySource.environment().load(file.toString()));
        fails(
                "cannot read",
                () -> new Client(ClientOptions.builder("n1:1").keyFile(file).build()));
        Files.writeString(file, "\ufeff secret\r\n");
        assertEquals(Optional.of("secret"), KeySource.environment().load(file.toString()));
        assertEquals(Optional.of("secret"), KeySource.file(file).load(null));
        assertEquals(Optional.of("other"), KeySource.text("other").load(file.toString()));
        assertFalse(
                ClientOptions.builder("n1:1").key("secret").build().toString().contains("secret"));
        fails(
                "not both",
                () -> ClientOptions.builder("n1:1").key("secret").keyFile(file).build());
    }

    @Test
    void aWrongFileIsNotQuoted() throws IOException {
        Path file = folder.resolve("key");
        for (String content : List.of("secret\nsecret", "secret\u00e4", "x".repeat(513))) {
            fails("malformed", () -> KeySource.text(content));
            fails(
                    "malformed",
                    () -> KeySource.file(Files.writeString(file, content)).load(null));
        }
        Files.writeString(file, "\r\n");
        fails("empty", () -> KeySource.environment().load(file.toString()));
        Files.writeString(file, "secret", UTF_16);
        fails("UTF-16", () -> KeySource.file(file).load(null));
    }

    @Test
    void thePathOfASocketIsAbsolute() {
        for (String endpoint : List.of("unix:", "unix:api.sock", "unix://run/api.sock")) {
            fails("absolute", () -> ClientOptions.builder(endpoint).build());
        }
    }

    @Test
    void refusalsEndCallsWatchesAndSessions() throws Exception {
        refused(Status.Code.PERMISSION_DENIED, "ACCESS_DENIED", AccessDenied.class);
        refused(Status.Code.UNAUTHENTICATED, "BAD_KEY", BadKey.class);
    }

    private void refused(Status.Code code, String reason, Class<? extends QuorateException> kind) throws Exception {
        Path socket = folder.resolve(reason + " #%41");
        List<String> shown = new CopyOnWriteArrayList<>();
        EventLoopGroup loop = new MultiThreadIoEventLoopGroup(1, NioIoHandler.newFactory());
        Server server = NettyServerBuilder.forAddress(UnixDomainSocketAddress.of(socket))
                .channelType(NioServerDomainSocketChannel.class)
                .withChildOption(ChannelOption.SO_KEEPALIVE, null)
                .bossEventLoopGroup(loop)
                .workerEventLoopGroup(loop)
                .addService(new AccessServiceGrpc.AccessServiceImplBase() {})
                .addService(new QuorumServiceGrpc.QuorumServiceImplBase() {})
                .addService(new SessionServiceGrpc.SessionServiceImplBase() {})
                .intercept(new Refusing(code, reason, shown))
                .build()
                .start();
        Path ca = Files.writeString(folder.resolve("ca.pem"), "not used for sockets");
        ClientOptions options = ClientOptions.builder("unix:" + socket + "-missing", "unix://" + socket)
                .tls(new TlsOptions(ca, Optional.empty(), Optional.empty(), Optional.empty()))
                .key("secret")
                .build();
        Pool pool = new Pool(options);
        try (Client client = new Client(options)) {
            // Nothing is sent to a missing socket, so even a call that must not be repeated moves on.
            GetCallerRequest request = GetCallerRequest.getDefaultInstance();
            assertThrows(
                    kind, () -> client.call(stubs -> stubs.access().getCaller(request), Duration.ofMinutes(1), false));
            assertThrows(kind, () -> client.quorum().watch().next());
            assertEquals(List.of("Bearer secret", "Bearer secret"), shown);
            CompletableFuture<QuorateException> lost = new CompletableFuture<>();
            KeepAlives keepAlives = new KeepAlives(pool, "1-2.3", 1_000_000_000, sent -> {}, lost::complete);
            pool.execute(() -> keepAlives.start(Moment.now()));
            assertInstanceOf(kind, lost.get());
        } finally {
            pool.close();
            server.shutdownNow().awaitTermination();
            loop.shutdownGracefully(0, 5, TimeUnit.SECONDS).await();
        }
    }
}
