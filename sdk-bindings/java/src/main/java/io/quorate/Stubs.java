package io.quorate;

import com.google.protobuf.Duration;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.ClientInterceptors;
import io.grpc.Deadline;
import io.grpc.MethodDescriptor;
import io.quorate.v1.AccessServiceGrpc;
import io.quorate.v1.AccessServiceGrpc.AccessServiceFutureStub;
import io.quorate.v1.AdminServiceGrpc;
import io.quorate.v1.AdminServiceGrpc.AdminServiceFutureStub;
import io.quorate.v1.BarrierServiceGrpc;
import io.quorate.v1.BarrierServiceGrpc.BarrierServiceFutureStub;
import io.quorate.v1.ElectionServiceGrpc;
import io.quorate.v1.ElectionServiceGrpc.ElectionServiceFutureStub;
import io.quorate.v1.EtcdServiceGrpc;
import io.quorate.v1.EtcdServiceGrpc.EtcdServiceFutureStub;
import io.quorate.v1.EventServiceGrpc;
import io.quorate.v1.EventServiceGrpc.EventServiceFutureStub;
import io.quorate.v1.FencingServiceGrpc;
import io.quorate.v1.FencingServiceGrpc.FencingServiceFutureStub;
import io.quorate.v1.HierarchyServiceGrpc;
import io.quorate.v1.HierarchyServiceGrpc.HierarchyServiceFutureStub;
import io.quorate.v1.LockServiceGrpc;
import io.quorate.v1.LockServiceGrpc.LockServiceFutureStub;
import io.quorate.v1.MembershipServiceGrpc;
import io.quorate.v1.MembershipServiceGrpc.MembershipServiceFutureStub;
import io.quorate.v1.NameServiceGrpc;
import io.quorate.v1.NameServiceGrpc.NameServiceFutureStub;
import io.quorate.v1.QuorumServiceGrpc;
import io.quorate.v1.QuorumServiceGrpc.QuorumServiceFutureStub;
import io.quorate.v1.RecoveryServiceGrpc;
import io.quorate.v1.RecoveryServiceGrpc.RecoveryServiceFutureStub;
import io.quorate.v1.RoleServiceGrpc;
import io.quorate.v1.RoleServiceGrpc.RoleServiceFutureStub;
import io.quorate.v1.SessionServiceGrpc;
import io.quorate.v1.SessionServiceGrpc.SessionServiceFutureStub;
import io.quorate.v1.ValueServiceGrpc;
import io.quorate.v1.ValueServiceGrpc.ValueServiceFutureStub;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * The generated stubs of one endpoint, for one attempt of {@link Client#call}. Their calls have the deadline of the
 * attempt.
 */
public final class Stubs {
    private final String endpoint;
    private final Channel channel;
    private final Optional<Duration> requestAge;

    Stubs(String endpoint, Channel channel, long timeout) {
        this(endpoint, channel, timeout, Optional.empty());
    }

    Stubs(String endpoint, Channel channel, long timeout, Optional<Duration> requestAge) {
        this.requestAge = requestAge;
        this.endpoint = endpoint;
        this.channel = timeout == Plan.ENDLESS
                ? channel
                : ClientInterceptors.intercept(channel, new Limit(Deadline.after(timeout, TimeUnit.NANOSECONDS)));
    }

    /** The time since the first uncertain attempt of the call; empty if there is none. */
    Optional<Duration> requestAge() {
        return requestAge;
    }

    /** The same stubs, for requests without an age. */
    Stubs withoutAge() {
        return new Stubs(endpoint, channel, Plan.ENDLESS);
    }

    /** {@return the endpoint, as {@code host:port}} */
    public String endpoint() {
        return endpoint;
    }

    /** {@return the channel, for services that have no stub here; calls over it have the deadline of the attempt} */
    public Channel channel() {
        return channel;
    }

    /** {@return the stub for accounts, rights and keys} */
    public AccessServiceFutureStub access() {
        return AccessServiceGrpc.newFutureStub(channel);
    }

    /** {@return agents and their settings} */
    public AdminServiceFutureStub admin() {
        return AdminServiceGrpc.newFutureStub(channel);
    }

    /** {@return barriers} */
    public BarrierServiceFutureStub barriers() {
        return BarrierServiceGrpc.newFutureStub(channel);
    }

    /** {@return elections} */
    public ElectionServiceFutureStub elections() {
        return ElectionServiceGrpc.newFutureStub(channel);
    }

    /** {@return events} */
    public EventServiceFutureStub events() {
        return EventServiceGrpc.newFutureStub(channel);
    }

    /** {@return levels and sites} */
    public HierarchyServiceFutureStub hierarchy() {
        return HierarchyServiceGrpc.newFutureStub(channel);
    }

    /** {@return fence devices and confirmations} */
    public FencingServiceFutureStub fencing() {
        return FencingServiceGrpc.newFutureStub(channel);
    }

    /** {@return locks} */
    public LockServiceFutureStub locks() {
        return LockServiceGrpc.newFutureStub(channel);
    }

    /** {@return membership} */
    public MembershipServiceFutureStub membership() {
        return MembershipServiceGrpc.newFutureStub(channel);
    }

    /** {@return names} */
    public NameServiceFutureStub names() {
        return NameServiceGrpc.newFutureStub(channel);
    }

    /** {@return quorum} */
    public QuorumServiceFutureStub quorum() {
        return QuorumServiceGrpc.newFutureStub(channel);
    }

    /** {@return services and their recovery} */
    public RecoveryServiceFutureStub recovery() {
        return RecoveryServiceGrpc.newFutureStub(channel);
    }

    /** {@return the keys of etcd's clients} */
    public EtcdServiceFutureStub etcd() {
        return EtcdServiceGrpc.newFutureStub(channel);
    }

    /** {@return switchovers of promoted roles, and attributes} */
    public RoleServiceFutureStub roles() {
        return RoleServiceGrpc.newFutureStub(channel);
    }

    /** {@return sessions} */
    public SessionServiceFutureStub sessions() {
        return SessionServiceGrpc.newFutureStub(channel);
    }

    /** {@return durable values} */
    public ValueServiceFutureStub values() {
        return ValueServiceGrpc.newFutureStub(channel);
    }

    /** Sets the deadline of the attempt for each call. */
    private record Limit(Deadline deadline) implements ClientInterceptor {
        @Override
        public <Q, R> ClientCall<Q, R> interceptCall(MethodDescriptor<Q, R> method, CallOptions given, Channel next) {
            return next.newCall(method, given.withDeadline(deadline));
        }
    }
}
