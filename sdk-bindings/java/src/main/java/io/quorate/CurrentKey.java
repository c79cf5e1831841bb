package io.quorate;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.ForwardingClientCall.SimpleForwardingClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import java.nio.file.Path;

/** The key of a client, which follows its key file. As an interceptor, it sends the key with each call. */
final class CurrentKey implements ClientInterceptor {
    /** How long a key is used before its file is read again, in nanoseconds. */
    private static final long MAX_AGE = 1_000_000_000;

    private static final Metadata.Key<String> AUTHORIZATION =
            Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);

    private final Path file;
    private String key;
    private Moment readAt = Moment.now();

    /** Without a file, the key never changes. */
    CurrentKey(String key, Path file) {
        this.key = key;
        this.file = file;
    }

    /** Returns the key for a call. */
    synchronized String get() {
        return file != null && readAt.elapsed() > MAX_AGE ? reload() : key;
    }

    /** Reads the file at once. Returns the last good key. */
    synchronized String reload() {
        if (file != null) {
            readAt = Moment.now();
            key = KeySource.renewed(file, key).orElse(key);
        }
        return key;
    }

    @Override
    public <Q, R> ClientCall<Q, R> interceptCall(MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
        return new SimpleForwardingClientCall<>(next.newCall(method, options)) {
            @Override
            public void start(Listener<R> listener, Metadata headers) {
                headers.put(AUTHORIZATION, "Bearer " + get());
                super.start(listener, headers);
            }
        };
    }
}
