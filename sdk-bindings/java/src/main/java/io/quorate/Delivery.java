package io.quorate;

import io.grpc.Attributes;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.ClientStreamTracer;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import java.util.regex.Pattern;

/** What gRPC did with the requests of one attempt. As an interceptor, it attaches itself to these requests. */
final class Delivery implements ClientInterceptor {
    private static final CallOptions.Key<Delivery> KEY = CallOptions.Key.create("quorate-delivery");

    /** Methods that only read or renew. Verbs are whole words: ReadmitNode is a change. */
    private static final Pattern READS =
            Pattern.compile("/(Get|List|Count|Watch|Observe|Explain|Read|Backup|KeepAlive|Renew|Check)(?![a-z])");

    /** The last interceptor of a channel. If an earlier one drops the options of a request, that counts as sent. */
    static final ClientInterceptor TRACER = new ClientInterceptor() {
        @Override
        public <Q, R> ClientCall<Q, R> interceptCall(MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
            Delivery delivery = options.getOption(KEY);
            return next.newCall(method, delivery == null ? options : options.withStreamTracerFactory(delivery.trace()));
        }
    };

    private volatile boolean change;
    private volatile boolean followsChange;
    private volatile boolean traced;
    private volatile boolean sent;

    static boolean isChange(MethodDescriptor<?, ?> method) {
        return !READS.matcher(method.getFullMethodName()).find();
    }

    /** Whether the attempt has a request that changes something. */
    boolean hasChange() {
        return change;
    }

    /** Whether it is certain that no request of an attempt that is over has left this process. */
    boolean isUnsent() {
        return traced && !sent;
    }

    /** Whether an attempt that failed may have made a change. A refusal covers only its last request. */
    boolean isUncertain(Failure failure) {
        return change && !isUnsent() && (followsChange || !failure.promisesNoChange());
    }

    @Override
    public <Q, R> ClientCall<Q, R> interceptCall(MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
        if (change) {
            followsChange = true;
        } else if (isChange(method)) {
            change = true;
        }
        return next.newCall(method, options.withOption(KEY, this));
    }

    private ClientStreamTracer.Factory trace() {
        traced = true;
        return new ClientStreamTracer.Factory() {
            @Override
            public ClientStreamTracer newClientStreamTracer(ClientStreamTracer.StreamInfo info, Metadata headers) {
                return new ClientStreamTracer() {
                    @Override
                    public void streamCreated(Attributes transport, Metadata request) {
                        sent = true;
                    }
                };
            }
        };
    }
}
