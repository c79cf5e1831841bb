package io.quorate;

import io.grpc.ClientInterceptor;
import io.grpc.Metadata;
import io.grpc.stub.MetadataUtils;
import io.quorate.QuorateException.BadOptions;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import java.util.regex.Pattern;

/**
 * Options of a client. A value that is out of range makes {@link Builder#build} throw
 * {@link QuorateException.BadOptions}.
 *
 * @param endpoints API addresses of 1 to 64 agents, as {@code host:port}, {@code [v6]:port} or {@code unix:/path}; the
 *     client uses the first one that answers, and when that one fails, the next one
 * @param tls certificates, to use TLS with all endpoints but Unix sockets; default: plain text
 * @param connectTimeout maximum time for one attempt to connect: 10 ms to 60 s; default: 1 s
 * @param callTimeout maximum time for one call, with all its attempts: 10 ms to 1 h; default: 5 s
 * @param attemptTimeout maximum time for one attempt of a call, before the client tries the next endpoint: 10 ms to
 *     1 h; default: an equal share of the call's time for each endpoint, but no less than a third of it
 * @param rounds how often a call tries each endpoint before it throws {@link QuorateException.Unavailable}: 1 to 100;
 *     default: 3
 * @param maxMessageSize maximum size of a received message, in bytes: 64 KiB to 1 GiB; default: 16 MiB
 * @param keepAliveInterval time between two HTTP/2 pings on a connection, also while it is idle: 10 s to 1 h; default:
 *     10 s
 * @param keepAliveTimeout time after which a connection is closed if a ping is not answered: 100 ms to 1 h; default:
 *     5 s
 * @param interceptors interceptors of gRPC, which see every attempt of every call; the first one is the outermost;
 *     default: none
 * @param context returns an executor that runs a task in the context of the calling thread; default: calls are made in
 *     the client's thread, without the context of the caller
 * @param key source of the access key, which is sent with every call; default: {@link KeySource#environment}
 * @param requireQuorum whether to refuse stale data also when no agent is current; default: no, the client prefers a
 *     current agent, and otherwise uses a stale one
 */
public record ClientOptions(
        List<String> endpoints,
        Optional<TlsOptions> tls,
        Duration connectTimeout,
        Duration callTimeout,
        Optional<Duration> attemptTimeout,
        int rounds,
        int maxMessageSize,
        Duration keepAliveInterval,
        Duration keepAliveTimeout,
        List<ClientInterceptor> interceptors,
        Supplier<Executor> context,
        KeySource key,
        boolean requireQuorum) {
    private static final Pattern HOST = Pattern.compile("[A-Za-z0-9._-]+");
    private static final Pattern CLUSTER = Pattern.compile("[a-z0-9.-]{1,63}");
    private static final Metadata.Key<String> AT = Metadata.Key.of("quorate-at", Metadata.ASCII_STRING_MARSHALLER);
    private static final Pattern V6 = Pattern.compile("\\[[0-9A-Fa-f:]*:[0-9A-Fa-f:.]*]");
    private static final Pattern PORT = Pattern.compile("[0-9]{1,5}");
    private static final Duration HOUR = Duration.ofHours(1);
    private static final Supplier<Executor> NO_CONTEXT = () -> Runnable::run;
    private static final Duration SHORTEST = Duration.ofMillis(10);

    /**
     * Options without interceptors.
     *
     * @param endpoints see the component
     * @param tls see the component
     * @param connectTimeout see the component
     * @param callTimeout see the component
     * @param attemptTimeout see the component
     * @param rounds see the component
     * @param maxMessageSize see the component
     * @param keepAliveInterval see the component
     * @param keepAliveTimeout see the component
     * @throws QuorateException.BadOptions a value is not allowed
     */
    public ClientOptions(
            List<String> endpoints,
            Optional<TlsOptions> tls,
            Duration connectTimeout,
            Duration callTimeout,
            Optional<Duration> attemptTimeout,
            int rounds,
            int maxMessageSize,
            Duration keepAliveInterval,
            Duration keepAliveTimeout) {
        this(
                endpoints,
                tls,
                connectTimeout,
                callTimeout,
                attemptTimeout,
                rounds,
                maxMessageSize,
                keepAliveInterval,
                keepAliveTimeout,
                List.of(),
                NO_CONTEXT);
    }

    /**
     * Options with the default source of the key.
     *
     * @param endpoints see the component
     * @param tls see the component
     * @param connectTimeout see the component
     * @param callTimeout see the component
     * @param attemptTimeout see the component
     * @param rounds see the component
     * @param maxMessageSize see the component
     * @param keepAliveInterval see the component
     * @param keepAliveTimeout see the component
     * @param interceptors see the component
     * @param context see the component
     * @throws QuorateException.BadOptions a value is not allowed
     */
    public ClientOptions(
            List<String> endpoints,
            Optional<TlsOptions> tls,
            Duration connectTimeout,
            Duration callTimeout,
            Optional<Duration> attemptTimeout,
            int rounds,
            int maxMessageSize,
            Duration keepAliveInterval,
            Duration keepAliveTimeout,
            List<ClientInterceptor> interceptors,
            Supplier<Executor> context) {
        this(
                endpoints,
                tls,
                connectTimeout,
                callTimeout,
                attemptTimeout,
                rounds,
                maxMessageSize,
                keepAliveInterval,
                keepAliveTimeout,
                interceptors,
                context,
                KeySource.environment());
    }

    /**
     * Options that do not require quorum.
     *
     * @param endpoints see the component
     * @param tls see the component
     * @param connectTimeout see the component
     * @param callTimeout see the component
     * @param attemptTimeout see the component
     * @param rounds see the component
     * @param maxMessageSize see the component
     * @param keepAliveInterval see the component
     * @param keepAliveTimeout see the component
     * @param interceptors see the component
     * @param context see the component
     * @param key see the component
     * @throws QuorateException.BadOptions a value is not allowed
     */
    public ClientOptions(
            List<String> endpoints,
            Optional<TlsOptions> tls,
            Duration connectTimeout,
            Duration callTimeout,
            Optional<Duration> attemptTimeout,
            int rounds,
            int maxMessageSize,
            Duration keepAliveInterval,
            Duration keepAliveTimeout,
            List<ClientInterceptor> interceptors,
            Supplier<Executor> context,
            KeySource key) {
        this(
                endpoints,
                tls,
                connectTimeout,
                callTimeout,
                attemptTimeout,
                rounds,
                maxMessageSize,
                keepAliveInterval,
                keepAliveTimeout,
                interceptors,
                context,
                key,
                false);
    }

    /**
     * Checks all values.
     *
     * @param endpoints see the component
     * @param tls see the component
     * @param connectTimeout see the component
     * @param callTimeout see the component
     * @param attemptTimeout see the component
     * @param rounds see the component
     * @param maxMessageSize see the component
     * @param keepAliveInterval see the component
     * @param keepAliveTimeout see the component
     * @param interceptors see the component
     * @param context see the component
     * @param key see the component
     * @param requireQuorum see the component
     * @throws QuorateException.BadOptions a value is not allowed
     */
    public ClientOptions {
        Objects.requireNonNull(endpoints, "endpoints must not be null");
        within("number of endpoints", endpoints.size(), 1, 64);
        endpoints = endpoints.stream().map(ClientOptions::endpoint).toList();
        Spans.within("connectTimeout", connectTimeout, SHORTEST, Duration.ofMinutes(1));
        Spans.within("callTimeout", callTimeout, SHORTEST, HOUR);
        attemptTimeout.ifPresent(timeout -> Spans.within("attemptTimeout", timeout, SHORTEST, HOUR));
        within("rounds", rounds, 1, 100);
        within("maxMessageSize", maxMessageSize, 64 << 10, 1 << 30);
        Spans.within("keepAliveInterval", keepAliveInterval, Duration.ofSeconds(10), HOUR);
        Spans.within("keepAliveTimeout", keepAliveTimeout, Duration.ofMillis(100), HOUR);
        interceptors = List.copyOf(interceptors);
        Objects.requireNonNull(context, "context must not be null");
        Objects.requireNonNull(key, "key must not be null");
    }

    /**
     * Makes a builder with the endpoints, and defaults for everything else.
     *
     * @param endpoints 1 to 64 of {@code host:port}, {@code [v6]:port} or {@code unix:/path}
     * @return a builder
     */
    public static Builder builder(List<String> endpoints) {
        return new Builder(endpoints);
    }

    /**
     * Makes a builder with the endpoints, and defaults for everything else.
     *
     * @param endpoints 1 to 64 of {@code host:port}, {@code [v6]:port} or {@code unix:/path}
     * @return a builder
     */
    public static Builder builder(String... endpoints) {
        return new Builder(List.of(endpoints));
    }

    /** Maximum time for one attempt of a call that may take {@code limit}, in nanoseconds. */
    long share(long limit) {
        long equal = limit / Math.min(endpoints.size(), 3);
        return Math.min(attemptTimeout.map(Spans::nanos).orElse(equal), limit);
    }

    private static void within(String name, int value, int least, int most) {
        if (value < least || value > most) {
            throw new BadOptions(name + " is " + value + ", allowed is " + least + " to " + most);
        }
    }

    private static String endpoint(String text) {
        String trimmed =
                Objects.requireNonNull(text, "an endpoint must not be null").strip();
        // "unix:7401" is a host with a port.
        if (trimmed.matches("unix:(?![0-9]+$)[^\\x00]*")) {
            String path = trimmed.replaceFirst("unix:(//)?", "");
            if (!path.startsWith("/")) {
                throw bad(text, "the path of a socket must be absolute, as in unix:/path");
            }
            return "unix:" + path;
        }
        if (trimmed.contains("://")) {
            throw bad(
                    text,
                    "it is host:port, as in 127.0.0.1:7401, without a scheme; ClientOptions.Builder.tls asks for TLS");
        }
        int colon = trimmed.lastIndexOf(':');
        if (colon < 0) {
            throw bad(text, "the port is missing");
        }
        String host = trimmed.substring(0, colon);
        String digits = trimmed.substring(colon + 1);
        int port = PORT.matcher(digits).matches() ? Integer.parseInt(digits) : 0;
        if (port < 1 || port > 65535) {
            throw bad(text, "the port must be a number from 1 to 65535");
        }
        if (host.isEmpty()) {
            throw bad(text, "the host is missing");
        }
        if (host.startsWith("[") && host.endsWith("]")) {
            if (!V6.matcher(host).matches()) {
                throw bad(text, "not an IPv6 address in brackets");
            }
        } else if (host.contains(":")) {
            throw bad(text, "an IPv6 address needs brackets, as in [::1]:7401");
        } else if (!HOST.matcher(host).matches()) {
            throw bad(text, "the host has characters that no host name has");
        }
        return host + ":" + port;
    }

    private static BadOptions bad(String text, String why) {
        return new BadOptions("'" + text + "' is no endpoint: " + why);
    }

    /** Makes {@link ClientOptions}. */
    public static final class Builder {
        private final List<String> endpoints;
        private Optional<TlsOptions> tls = Optional.empty();
        private Duration connectTimeout = Duration.ofSeconds(1);
        private Duration callTimeout = Duration.ofSeconds(5);
        private Optional<Duration> attemptTimeout = Optional.empty();
        private int rounds = 3;
        private int maxMessageSize = 16 << 20;
        private Duration keepAliveInterval = Duration.ofSeconds(10);
        private Duration keepAliveTimeout = Duration.ofSeconds(5);
        private final List<ClientInterceptor> interceptors = new ArrayList<>();
        private Supplier<Executor> context = NO_CONTEXT;
        private Optional<KeySource> key = Optional.empty();
        private Optional<KeySource> keyFile = Optional.empty();
        private boolean requireQuorum;

        private Builder(List<String> endpoints) {
            this.endpoints = endpoints;
        }

        /**
         * Uses TLS with all endpoints but Unix sockets.
         *
         * @param options the certificates
         * @return this builder
         */
        public Builder tls(TlsOptions options) {
            tls = Optional.of(options);
            return this;
        }

        /**
         * Sends an access key with every call. Not allowed with {@link #keyFile}.
         *
         * @param text at most 512 printable ASCII characters without spaces
         * @return this builder
         * @throws QuorateException.BadOptions the key is malformed
         */
        public Builder key(String text) {
            key = Optional.of(KeySource.text(text));
            return this;
        }

        /**
         * Sends the access key of a file with every call. Default without {@link #key}: {@link KeySource#environment}.
         *
         * @param file may be renewed while the client lives; see {@link KeySource#file}
         * @return this builder
         */
        public Builder keyFile(Path file) {
            keyFile = Optional.of(KeySource.file(file));
            return this;
        }

        /**
         * Maximum time for one attempt to connect.
         *
         * @param timeout 10 ms to 60 s
         * @return this builder
         */
        public Builder connectTimeout(Duration timeout) {
            connectTimeout = timeout;
            return this;
        }

        /**
         * Maximum time for one call, with all its attempts.
         *
         * @param timeout 10 ms to 1 h
         * @return this builder
         */
        public Builder callTimeout(Duration timeout) {
            callTimeout = timeout;
            return this;
        }

        /**
         * Maximum time for one attempt of a call, before the client tries the next endpoint.
         *
         * @param timeout 10 ms to 1 h
         * @return this builder
         */
        public Builder attemptTimeout(Duration timeout) {
            attemptTimeout = Optional.of(timeout);
            return this;
        }

        /**
         * How often a call tries each endpoint before it throws {@link QuorateException.Unavailable}.
         *
         * @param number 1 to 100
         * @return this builder
         */
        public Builder rounds(int number) {
            rounds = number;
            return this;
        }

        /**
         * Refuses stale data also when no agent is current. Calls then throw {@link QuorateException.Unavailable} with
         * the reason {@code STALE}, and watches reconnect until they give up.
         *
         * @param required whether to require quorum; default: no
         * @return this builder
         */
        public Builder requireQuorum(boolean required) {
            requireQuorum = required;
            return this;
        }

        /**
         * Maximum size of a received message.
         *
         * @param bytes 64 KiB to 1 GiB
         * @return this builder
         */
        public Builder maxMessageSize(int bytes) {
            maxMessageSize = bytes;
            return this;
        }

        /**
         * Time between two HTTP/2 pings on a connection, also while it is idle.
         *
         * @param interval 10 s to 1 h
         * @return this builder
         */
        public Builder keepAliveInterval(Duration interval) {
            keepAliveInterval = interval;
            return this;
        }

        /**
         * Time after which a connection is closed if a ping is not answered.
         *
         * @param timeout 100 ms to 1 h
         * @return this builder
         */
        public Builder keepAliveTimeout(Duration timeout) {
            keepAliveTimeout = timeout;
            return this;
        }

        /**
         * Makes all calls in the cluster of clusters with this name, in which the agents' own cluster is a member. The
         * agents pass them on. Default: their own cluster.
         *
         * @param level the name of a cluster
         * @return this builder
         * @throws QuorateException.BadOptions no cluster can have this name
         */
        public Builder at(String level) {
            if (!CLUSTER.matcher(level).matches()) {
                throw new BadOptions("at is '" + level + "', allowed is "
                        + "the name of a cluster: 1 to 63 characters of a-z, 0-9, '-' and '.'");
            }
            Metadata named = new Metadata();
            named.put(AT, level);
            return interceptor(MetadataUtils.newAttachHeadersInterceptor(named));
        }

        /**
         * Adds an interceptor, for tracing, metrics or headers. Calls pass through it after those that were added
         * before. It is called in the client's thread, so it must not block.
         *
         * @param interceptor the interceptor
         * @return this builder
         */
        public Builder interceptor(ClientInterceptor interceptor) {
            interceptors.add(Objects.requireNonNull(interceptor, "interceptor must not be null"));
            return this;
        }

        /**
         * Lets interceptors see the context of the caller, such as the span to which its calls belong.
         *
         * @param current called in the thread of each caller; must return an executor that immediately runs a task in
         *     any thread, with the context of that caller
         * @return this builder
         */
        public Builder context(Supplier<Executor> current) {
            context = current;
            return this;
        }

        /**
         * {@return the options}
         *
         * @throws QuorateException.BadOptions a value is not allowed
         */
        public ClientOptions build() {
            if (key.isPresent() && keyFile.isPresent()) {
                throw new BadOptions("set key or keyFile, not both");
            }
            return new ClientOptions(
                    endpoints,
                    tls,
                    connectTimeout,
                    callTimeout,
                    attemptTimeout,
                    rounds,
                    maxMessageSize,
                    keepAliveInterval,
                    keepAliveTimeout,
                    interceptors,
                    context,
                    key.or(() -> keyFile).orElseGet(KeySource::environment),
                    requireQuorum);
        }
    }
}
