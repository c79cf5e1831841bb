package io.quorate;

import com.google.protobuf.Any;
import com.google.protobuf.Duration;
import com.google.rpc.ErrorInfo;
import io.grpc.Grpc;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Server;
import io.grpc.ServerCall;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.StatusException;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.protobuf.StatusProto;
import io.quorate.v1.AcquireLockRequest;
import io.quorate.v1.AcquireLockResponse;
import io.quorate.v1.BarrierServiceGrpc;
import io.quorate.v1.CloseSessionResponse;
import io.quorate.v1.EnterBarrierRequest;
import io.quorate.v1.GetQuorumResponse;
import io.quorate.v1.GetViewResponse;
import io.quorate.v1.KeepAliveResponse;
import io.quorate.v1.LockServiceGrpc;
import io.quorate.v1.MembershipServiceGrpc;
import io.quorate.v1.NameServiceGrpc;
import io.quorate.v1.OpenSessionResponse;
import io.quorate.v1.QuorumServiceGrpc;
import io.quorate.v1.ReleaseLockRequest;
import io.quorate.v1.ReleaseLockResponse;
import io.quorate.v1.ResponseHeader;
import io.quorate.v1.SessionServiceGrpc;
import io.quorate.v1.WatchMembershipResponse;
import io.quorate.v1.WatchNamesResponse;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;

/** An agent that can be cut off, behind a proxy that can cut calls. */
final class MockAgent implements AutoCloseable {
    /** The calls, without probes and sessions. "!" marks those that require quorum, "@" the cursor. */
    final List<String> calls = new CopyOnWriteArrayList<>();
    /** Codes with which the next calls are cut. */
    final Queue<Status.Code> cuts = new ConcurrentLinkedQueue<>();
    /** Codes with which the next streams of keepalives are cut, each after one answer. */
    final Queue<Status.Code> keepAliveCuts = new ConcurrentLinkedQueue<>();
    /** Errors with which the next releases fail. */
    final Queue<StatusException> releaseErrors = new ConcurrentLinkedQueue<>();

    /** Responses and errors for the next calls about barriers. A call that finds none gets no answer. */
    final Queue<Object> enterAnswers = new ConcurrentLinkedQueue<>();

    final Queue<Object> leaveAnswers = new ConcurrentLinkedQueue<>();
    final Queue<Object> barrierAnswers = new ConcurrentLinkedQueue<>();

    final List<ReleaseLockRequest> releases = new CopyOnWriteArrayList<>();
    final List<EnterBarrierRequest> entries = new CopyOnWriteArrayList<>();
    final Set<String> requestIds = ConcurrentHashMap.newKeySet();
    final Set<SocketAddress> peers = ConcurrentHashMap.newKeySet();
    final AtomicInteger probes = new AtomicInteger();
    final AtomicInteger quorumReads = new AtomicInteger();
    final AtomicInteger keepAlives = new AtomicInteger();
    volatile boolean stale;
    volatile boolean hasQuorum = true;
    volatile long epoch = 1;
    volatile java.time.Duration valid = java.time.Duration.ofHours(1);
    /** The code with which GetQuorum fails; null for none. */
    volatile Status.Code quorumError;
    /** Whether GetQuorum gets no answer. */
    volatile boolean silent;
    /** Whether reads, watches and locks get no answer. */
    volatile boolean mute;

    volatile boolean lockFree;

    /** The open calls. Each one returns whether it has ended. */
    private final List<BooleanSupplier> open = new ArrayList<>();

    private final Map<String, ServerServiceDefinition.Builder> services = new HashMap<>();
    private final Server server;

    MockAgent() {
        serveSessions();
        serveReads();
        serve(BarrierServiceGrpc.getEnterBarrierMethod(), (request, call) -> {
            entries.add(request);
            call.answerWith(enterAnswers.poll());
        });
        serve(BarrierServiceGrpc.getLeaveBarrierMethod(), (request, call) -> call.answerWith(leaveAnswers.poll()));
        serve(BarrierServiceGrpc.getGetBarrierMethod(), (request, call) -> call.answerWith(barrierAnswers.poll()));
        serve(LockServiceGrpc.getAcquireLockMethod(), this::acquire);
        serve(LockServiceGrpc.getReleaseLockMethod(), (request, call) -> {
            calls.add("release");
            releases.add(request);
            StatusException error = releaseErrors.poll();
            if (error == null) {
                call.answer(ReleaseLockResponse.getDefaultInstance());
            } else {
                call.inner.close(error.getStatus(), error.getTrailers() == null ? new Metadata() : error.getTrailers());
            }
        });
        NettyServerBuilder builder = NettyServerBuilder.forAddress(new InetSocketAddress("127.0.0.1", 0));
        services.values().forEach(service -> builder.addService(service.build()));
        try {
            server = builder.build().start();
        } catch (IOException failed) {
            throw new UncheckedIOException(failed);
        }
    }

    /** Returns an error as an agent sends it. */
    static StatusException refusal(String reason) {
        ErrorInfo info =
                ErrorInfo.newBuilder().setDomain("quorate.v1").setReason(reason).build();
        return StatusProto.toStatusException(com.google.rpc.Status.newBuilder()
                .setCode(Status.Code.UNAVAILABLE.value())
                .addDetails(Any.pack(info))
                .build());
    }

    String endpoint() {
        return "127.0.0.1:" + server.getPort();
    }

    /** Lets the open calls notice the state. Each watch sends a bookmark. */
    synchronized void tick() {
        open.removeIf(BooleanSupplier::getAsBoolean);
    }

    @Override
    public void close() {
        server.shutdownNow();
    }

    private void serveSessions() {
        serve(SessionServiceGrpc.getOpenSessionMethod(), (request, call) -> {
            Duration ttl = request.getTtl();
            call.answer(OpenSessionResponse.newBuilder()
                    .setSession("1-2.s")
                    .setSessionId("1-2")
                    .setTtl(ttl)
                    .build());
        });
        serve(
                SessionServiceGrpc.getCloseSessionMethod(),
                (request, call) -> call.answer(CloseSessionResponse.getDefaultInstance()));
        serve(SessionServiceGrpc.getKeepAliveMethod(), (request, call) -> {
            keepAlives.incrementAndGet();
            call.send(KeepAliveResponse.getDefaultInstance());
            call.cut(keepAliveCuts.poll());
        });
    }

    private void serveReads() {
        serve(QuorumServiceGrpc.getGetQuorumMethod(), (request, call) -> {
            (request.getProbe() ? probes : quorumReads).incrementAndGet();
            hold(call, () -> !silent && (call.cut(quorumError) || call.answer(quorum())));
        });
        serve(
                MembershipServiceGrpc.getGetViewMethod(),
                (request, call) -> begin(
                        "view",
                        call,
                        () -> call.fails()
                                || call.answer(GetViewResponse.newBuilder()
                                        .setHeader(header())
                                        .build())));
        serve(
                MembershipServiceGrpc.getWatchMembershipMethod(),
                (request, call) -> begin(
                        "membership",
                        call,
                        () -> call.send(WatchMembershipResponse.newBuilder()
                                .setHeader(header())
                                .build())));
        serve(
                NameServiceGrpc.getWatchNamesMethod(),
                (request, call) -> begin(
                        "names@" + request.getCursor(),
                        call,
                        () -> call.fails()
                                || call.send(WatchNamesResponse.newBuilder()
                                        .setHeader(header())
                                        .setCursor("c")
                                        .build())));
    }

    private void acquire(AcquireLockRequest request, Call<AcquireLockResponse> call) {
        requestIds.add(request.getRequestId());
        begin(
                "acquire",
                call,
                () -> call.fails() || (lockFree && call.answer(AcquireLockResponse.getDefaultInstance())));
    }

    private void begin(String name, Call<?> call, BooleanSupplier step) {
        calls.add(call.requiresQuorum ? name + "!" : name);
        peers.add(call.inner.getAttributes().get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR));
        hold(call, () -> !mute && step.getAsBoolean());
    }

    /** Runs a step now and at each tick, until it has ended the call. */
    private void hold(Call<?> call, BooleanSupplier step) {
        if (!step.getAsBoolean()) {
            open.add(() -> call.inner.isCancelled() || step.getAsBoolean());
        }
    }

    private GetQuorumResponse quorum() {
        GetQuorumResponse.Builder response = GetQuorumResponse.newBuilder().setHeader(header());
        response.getQuorumBuilder().setGranted(hasQuorum).setEpoch(epoch).setValidDuration(Spans.toProto(valid));
        return response.build();
    }

    private ResponseHeader header() {
        return ResponseHeader.newBuilder().setStale(stale).build();
    }

    private static Metadata.Key<String> key(String name) {
        return Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
    }

    private <Q, R> void serve(MethodDescriptor<Q, R> method, BiConsumer<Q, Call<R>> handler) {
        services.computeIfAbsent(method.getServiceName(), ServerServiceDefinition::builder)
                .addMethod(method, (inner, headers) -> {
                    Call<R> call = new Call<>(inner, "true".equals(headers.get(key("quorate-require-quorum"))));
                    inner.request(Integer.MAX_VALUE);
                    return new ServerCall.Listener<Q>() {
                        @Override
                        public void onMessage(Q request) {
                            synchronized (MockAgent.this) {
                                handler.accept(request, call);
                            }
                        }
                    };
                });
    }

    /** One call. Its methods return whether it has ended. */
    private final class Call<R> {
        private final ServerCall<?, R> inner;
        private final boolean requiresQuorum;
        private boolean begun;

        Call(ServerCall<?, R> inner, boolean requiresQuorum) {
            this.inner = inner;
            this.requiresQuorum = requiresQuorum;
        }

        boolean send(R message) {
            if (!begun) {
                begun = true;
                Metadata headers = new Metadata();
                if (stale) {
                    headers.put(key("quorate-stale"), "true");
                }
                inner.sendHeaders(headers);
            }
            inner.sendMessage(message);
            return false;
        }

        boolean answer(R response) {
            send(response);
            return cut(Status.Code.OK);
        }

        /** Ends the call with a response or an error; null leaves it open. */
        @SuppressWarnings("unchecked")
        void answerWith(Object given) {
            if (given instanceof StatusException error) {
                inner.close(error.getStatus(), error.getTrailers());
            } else if (given != null) {
                answer((R) given);
            }
        }

        boolean cut(Status.Code code) {
            if (code != null) {
                inner.close(code.toStatus(), new Metadata());
            }
            return code != null;
        }

        boolean fails() {
            if (stale && requiresQuorum) {
                StatusException refusal = refusal("STALE");
                inner.close(refusal.getStatus(), refusal.getTrailers());
                return true;
            }
            return cut(cuts.poll());
        }
    }
}
