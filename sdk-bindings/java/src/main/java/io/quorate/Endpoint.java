package io.quorate;

import io.grpc.Channel;
import io.grpc.ChannelCredentials;
import io.grpc.ClientInterceptor;
import io.grpc.ConnectivityState;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioDomainSocketChannel;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioSocketChannel;
import io.quorate.QuorateException.BadOptions;
import java.net.UnixDomainSocketAddress;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/**
 * An endpoint and its channel, which connects when it is first used. gRPC fixes the certificates of a channel, so a
 * channel without a connection is replaced when the TLS files have changed.
 */
final class Endpoint {
    private static final String VERSION = "0.5.0";

    /** What all endpoints of a client have in common. */
    record Shared(
            ClientOptions options,
            Optional<TlsFiles> tls,
            Optional<CurrentKey> key,
            Optional<PlaintextGuard> guard,
            EventLoopGroup loop,
            Executor lookups) {}

    private final String name;
    private final Shared shared;
    private final Staleness staleness;
    /** Replaced channels, which end with their last call. */
    private final List<ManagedChannel> replaced = new ArrayList<>();

    private ChannelCredentials credentials;
    private ManagedChannel channel;

    Endpoint(String name, Shared shared) {
        this.name = name;
        this.shared = shared;
        this.staleness = new Staleness(name);
        this.credentials = shared.tls().map(TlsFiles::lastGood).orElseGet(InsecureChannelCredentials::create);
        try {
            this.channel = open();
        } catch (IllegalArgumentException bad) {
            throw new BadOptions("TLS cannot be set up: " + bad.getMessage(), bad);
        }
    }

    String name() {
        return name;
    }

    Staleness staleness() {
        return staleness;
    }

    /** Returns the channel. If it failed to connect, it tries again at once, because the callers make the pauses. */
    synchronized ManagedChannel ready() {
        if (channel.getState(false) != ConnectivityState.READY && !channel.isShutdown() && !isSocket(name)) {
            shared.tls().map(TlsFiles::reload).ifPresent(this::use);
        }
        if (channel.getState(false) == ConnectivityState.TRANSIENT_FAILURE) {
            channel.enterIdle();
        }
        return channel;
    }

    /** As {@link #ready()}. With {@code requireQuorum}, a stale agent refuses the calls. */
    Channel ready(boolean requireQuorum) {
        return requireQuorum ? Staleness.requiringQuorum(ready()) : ready();
    }

    /**
     * Makes later calls use a new connection, because this one may be dead. Calls under way continue. A connection that
     * is still being made stays, because its link may be slow.
     */
    synchronized void replaceConnection() {
        if (channel.getState(false) == ConnectivityState.READY) {
            channel.enterIdle();
        }
    }

    /** Ends all calls. Returns the channels, whose end the caller may await. */
    synchronized List<ManagedChannel> shutdown() {
        List<ManagedChannel> all = new ArrayList<>(replaced);
        all.add(channel);
        all.forEach(ManagedChannel::shutdownNow);
        return all;
    }

    private void use(ChannelCredentials renewed) {
        if (renewed == credentials) {
            return;
        }
        credentials = renewed;
        try {
            ManagedChannel old = channel;
            channel = open();
            replaced.removeIf(ManagedChannel::isTerminated);
            replaced.add(old.shutdown());
        } catch (IllegalArgumentException unusable) {
            // The channel with the last good files stays.
        }
    }

    private ManagedChannel open() {
        NettyChannelBuilder builder = builder(name, shared.options(), credentials)
                .intercept(Delivery.TRACER)
                .intercept(staleness)
                .intercept(inOrder(shared.options().interceptors(), shared.key()))
                .eventLoopGroup(shared.loop())
                .executor(shared.loop())
                .offloadExecutor(shared.lookups());
        if (!isSocket(name)) {
            shared.guard().ifPresent(guard -> guard.apply(name, builder));
        }
        return builder.build();
    }

    private static boolean isSocket(String name) {
        return name.startsWith("unix:/");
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
        if (isSocket(name)) {
            UnixDomainSocketAddress socket = UnixDomainSocketAddress.of(name.substring("unix:".length()));
            return NettyChannelBuilder.forAddress(socket, InsecureChannelCredentials.create())
                    .channelType(NioDomainSocketChannel.class, UnixDomainSocketAddress.class)
                    // Unsets an option of TCP, about which Netty would warn.
                    .withOption(ChannelOption.SO_KEEPALIVE, null)
                    .overrideAuthority("localhost");
        }
        // The path of a URI has no brackets.
        String target = "dns:///" + name.replace("[", "%5B").replace("]", "%5D");
        NettyChannelBuilder builder =
                NettyChannelBuilder.forTarget(target, credentials).channelType(NioSocketChannel.class);
        options.tls().flatMap(TlsOptions::serverName).ifPresent(builder::overrideAuthority);
        return builder;
    }

    /** gRPC calls the last interceptor first. The key is added after the interceptors of the program. */
    private static List<ClientInterceptor> inOrder(List<ClientInterceptor> interceptors, Optional<CurrentKey> key) {
        List<ClientInterceptor> reversed = new ArrayList<>(interceptors);
        key.ifPresent(reversed::add);
        Collections.reverse(reversed);
        return reversed;
    }
}
