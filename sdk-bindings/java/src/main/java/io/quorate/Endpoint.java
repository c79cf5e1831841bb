package io.quorate;

import io.grpc.Channel;
import io.grpc.ChannelCredentials;
import io.grpc.ClientInterceptor;
import io.grpc.ConnectivityState;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.TlsChannelCredentials;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioDomainSocketChannel;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioSocketChannel;
import io.quorate.QuorateException.BadOptions;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/** An endpoint and its channel, which connects when it is first used. */
record Endpoint(String name, ManagedChannel channel, Staleness staleness) {
    private static final String VERSION = "0.4.0";

    static Endpoint open(
            String name,
            ClientOptions options,
            ChannelCredentials credentials,
            Optional<ClientInterceptor> bearer,
            EventLoopGroup loop,
            Executor lookups) {
        try {
            Staleness staleness = new Staleness(name);
            NettyChannelBuilder builder = builder(name, options, credentials)
                    .intercept(Delivery.TRACER)
                    .intercept(staleness)
                    .intercept(inOrder(options.interceptors(), bearer))
                    .eventLoopGroup(loop)
                    .executor(loop)
                    .offloadExecutor(lookups);
            return new Endpoint(name, builder.build(), staleness);
        } catch (IllegalArgumentException bad) {
            throw new BadOptions("TLS cannot be set up: " + bad.getMessage(), bad);
        }
    }

    private static NettyChannelBuilder builder(String name, ClientOptions options, ChannelCredentials credentials) {
        return route(name, options, credentials)
                .withOption(ChannelOption.CONNECT_TIMEOUT_MILLIS, (int)
                        options.connectTimeout().toMillis())
                .userAgent("quorate-java/" + VERSION)
                .maxInboundMessageSize(options.maxMessageSize())
                .keepAliveTime(Spans.nanos(options.keepAliveInterval()), TimeUnit.NANOSECONDS)
                .keepAliveTimeout(Spans.nanos(options.keepAliveTimeout()), TimeUnit.NANOSECONDS)
                .keepAliveWithoutCalls(true)
                .proxyDetector(address -> null)
                .disableServiceConfigLookUp()
                .disableRetry();
    }

    private static NettyChannelBuilder route(String name, ClientOptions options, ChannelCredentials credentials) {
        if (name.startsWith("unix:/")) {
            UnixDomainSocketAddress socket = UnixDomainSocketAddress.of(name.substring("unix:".length()));
            return NettyChannelBuilder.forAddress(socket, InsecureChannelCredentials.create())
                    .channelType(NioDomainSocketChannel.class, UnixDomainSocketAddress.class)
                    // Unsets an option of TCP, about which Netty would warn.
                    .withOption(ChannelOption.SO_KEEPALIVE, null)
                    .overrideAuthority("localhost");
        }
        NettyChannelBuilder builder =
                NettyChannelBuilder.forTarget("dns:///" + name, credentials).channelType(NioSocketChannel.class);
        options.tls().flatMap(TlsOptions::serverName).ifPresent(builder::overrideAuthority);
        return builder;
    }

    /** gRPC calls the last interceptor first. The key is added after the interceptors of the program. */
    private static List<ClientInterceptor> inOrder(
            List<ClientInterceptor> interceptors, Optional<ClientInterceptor> bearer) {
        List<ClientInterceptor> reversed = new ArrayList<>(interceptors);
        bearer.ifPresent(reversed::add);
        Collections.reverse(reversed);
        return reversed;
    }

    /**
     * Reads the certificates.
     *
     * @throws BadOptions a file cannot be read, or the certificate or its key is missing
     */
    static ChannelCredentials credentials(ClientOptions options) {
        if (options.tls().isEmpty()) {
            return InsecureChannelCredentials.create();
        }
        TlsOptions tls = options.tls().get();
        if (tls.certificate().isPresent() != tls.key().isPresent()) {
            throw new BadOptions("a certificate needs its key, and a key its certificate");
        }
        TlsChannelCredentials.Builder builder = TlsChannelCredentials.newBuilder();
        try {
            builder.trustManager(tls.ca().toFile());
            if (tls.certificate().isPresent()) {
                builder.keyManager(
                        tls.certificate().get().toFile(),
                        tls.key().orElseThrow().toFile());
            }
        } catch (IOException unreadable) {
            throw new BadOptions("cannot read " + unreadable.getMessage(), unreadable);
        }
        return builder.build();
    }

    /** Returns the channel. If it failed to connect, it tries again at once, because the callers make the pauses. */
    ManagedChannel ready() {
        if (channel.getState(false) == ConnectivityState.TRANSIENT_FAILURE) {
            channel.enterIdle();
        }
        return channel;
    }

    /** As {@link #ready()}. With {@code requireQuorum}, a stale agent refuses the calls. */
    Channel ready(boolean requireQuorum) {
        return requireQuorum ? Staleness.requiringQuorum(ready()) : ready();
    }
}
