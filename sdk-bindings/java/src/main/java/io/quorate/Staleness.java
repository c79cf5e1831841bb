package io.quorate;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.ClientInterceptors;
import io.grpc.ForwardingClientCall.SimpleForwardingClientCall;
import io.grpc.ForwardingClientCallListener.SimpleForwardingClientCallListener;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.stub.MetadataUtils;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;

/** Whether the last data of one endpoint was stale. As an interceptor, it reads that from unary responses. */
final class Staleness implements ClientInterceptor {
    private static final Metadata.Key<String> STALE = key("quorate-stale");
    private static final ClientInterceptor REQUIRE_QUORUM = attach(key("quorate-require-quorum"));

    /** Methods that describe the answering agent itself, so that their responses are never out of date. */
    private static final Set<String> ABOUT_AGENT =
            Set.of("quorate.v1.QuorumService/GetQuorum", "quorate.v1.AdminService/GetAgent");

    private final String endpoint;
    private final AtomicBoolean stale = new AtomicBoolean();

    Staleness(String endpoint) {
        this.endpoint = endpoint;
    }

    /** Wraps a channel so that a stale agent refuses its calls. */
    static Channel requiringQuorum(Channel channel) {
        return ClientInterceptors.intercept(channel, REQUIRE_QUORUM);
    }

    /** Records whether a response or a message is stale, and warns when that begins. */
    void observe(boolean isStale) {
        if (!stale.getAndSet(isStale) && isStale) {
            Log.stale(endpoint);
        }
    }

    @Override
    public <Q, R> ClientCall<Q, R> interceptCall(MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
        ClientCall<Q, R> call = next.newCall(method, options);
        if (method.getType() != MethodDescriptor.MethodType.UNARY || ABOUT_AGENT.contains(method.getFullMethodName())) {
            return call;
        }
        return new SimpleForwardingClientCall<>(call) {
            @Override
            public void start(Listener<R> listener, Metadata headers) {
                super.start(observing(listener), headers);
            }
        };
    }

    private <R> ClientCall.Listener<R> observing(ClientCall.Listener<R> listener) {
        return new SimpleForwardingClientCallListener<>(listener) {
            private boolean isStale;

            @Override
            public void onHeaders(Metadata headers) {
                isStale = "true".equals(headers.get(STALE));
                super.onHeaders(headers);
            }

            @Override
            public void onMessage(R response) {
                observe(isStale);
                super.onMessage(response);
            }
        };
    }

    private static Metadata.Key<String> key(String name) {
        return Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
    }

    private static ClientInterceptor attach(Metadata.Key<String> key) {
        Metadata metadata = new Metadata();
        metadata.put(key, "true");
        return MetadataUtils.newAttachHeadersInterceptor(metadata);
    }
}
