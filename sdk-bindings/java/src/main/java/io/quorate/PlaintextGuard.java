package io.quorate;

import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioSocketChannel;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.nio.channels.DatagramChannel;
import java.util.Arrays;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import java.util.function.Predicate;

/** Keeps an access key on this machine while there is no TLS: its channel connects to no other machine. */
final class PlaintextGuard {
    private static final String VARIABLE = "QUORATE_ALLOW_PLAINTEXT_KEY";

    /** The error of an endpoint that must not get the key. */
    static final class KeyWithheld extends IOException {
        private static final long serialVersionUID = 1;

        KeyWithheld(String endpoint) {
            super("the access key is not sent to " + endpoint
                    + ", because that is another machine and the connection has no TLS; use TLS, or set " + VARIABLE
                    + "=1 if a proxy encrypts the connection");
        }
    }

    private final Predicate<InetAddress> isLocal;

    PlaintextGuard(Predicate<InetAddress> isLocal) {
        this.isLocal = isLocal;
    }

    /** The guard for a client with a key and without TLS; empty if the variable switches it off. */
    static Optional<PlaintextGuard> ofEnvironment() {
        return "1".equals(System.getenv(VARIABLE))
                ? Optional.empty()
                : Optional.of(new PlaintextGuard(address -> isLocal(address, PlaintextGuard::source)));
    }

    /** Whether an address belongs to this machine. {@code source} returns the address from which it would send there. */
    static boolean isLocal(InetAddress address, Function<InetAddress, Optional<InetAddress>> source) {
        // A connection to 0.0.0.0 or :: goes to this machine.
        return address.isLoopbackAddress()
                || address.isAnyLocalAddress()
                || source.apply(address).equals(Optional.of(address));
    }

    /** Asks the routing table, and sends no packet. Empty if there is no route. */
    static Optional<InetAddress> source(InetAddress to) {
        try (DatagramChannel probe = DatagramChannel.open()) {
            probe.connect(new InetSocketAddress(to, 9));
            return Optional.of(((InetSocketAddress) probe.getLocalAddress()).getAddress());
        } catch (IOException | IllegalArgumentException noRoute) {
            return Optional.empty();
        }
    }

    /** Checks all addresses of the name whenever gRPC resolves it, and the address of each connection. */
    void apply(String endpoint, NettyChannelBuilder builder) {
        AtomicBoolean isNameLocal = new AtomicBoolean();
        // gRPC asks for a proxy before it resolves a name, in a thread that may block. It would log an error from here.
        builder.proxyDetector(target -> {
            InetAddress[] all = InetAddress.getAllByName(((InetSocketAddress) target).getHostString());
            isNameLocal.set(Arrays.stream(all).allMatch(isLocal));
            return null;
        });
        builder.channelFactory(
                () -> new CheckedChannel(endpoint, address -> isNameLocal.get() && isLocal.test(address)),
                InetSocketAddress.class);
    }

    private static final class CheckedChannel extends NioSocketChannel {
        private final String endpoint;
        private final Predicate<InetAddress> isAllowed;

        CheckedChannel(String endpoint, Predicate<InetAddress> isAllowed) {
            this.endpoint = endpoint;
            this.isAllowed = isAllowed;
        }

        @Override
        protected boolean doConnect(SocketAddress remote, SocketAddress local) throws Exception {
            if (!isAllowed.test(((InetSocketAddress) remote).getAddress())) {
                throw new KeyWithheld(endpoint);
            }
            return super.doConnect(remote, local);
        }
    }
}
