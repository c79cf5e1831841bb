package io.quorate;

import io.quorate.v1.GetLeaseRequest;
import io.quorate.v1.GrantLeaseRequest;
import io.quorate.v1.RenewLeaseRequest;
import io.quorate.v1.RevokeLeaseRequest;
import io.quorate.v1.RevokeLeaseResponse;
import io.quorate.v1.ValueLease;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/**
 * Durable leases. When a lease expires or is revoked, its values are deleted in one revision. A lease survives restarts
 * of all agents. The SDK does not renew it: call {@link #renew}.
 */
public final class Leases {
    private final Pool pool;

    Leases(Pool pool) {
        this.pool = pool;
    }

    /**
     * Grants a new lease.
     *
     * @param ttl the time to live: 1 s to 365 days
     * @return the lease
     */
    public ValueLease grant(Duration ttl) {
        return Futures.await(grantAsync(ttl));
    }

    /**
     * As {@link #grant(Duration)}, without blocking.
     *
     * @param ttl the time to live: 1 s to 365 days
     * @return completes with the lease
     */
    public CompletableFuture<ValueLease> grantAsync(Duration ttl) {
        GrantLeaseRequest.Builder request =
                GrantLeaseRequest.newBuilder().setTtl(Spans.toProto(ttl)).setRequestId(Session.requestId());
        return Futures.outward(
                pool.ask(stubs -> {
                    stubs.requestAge().ifPresent(request::setRequestAge);
                    return stubs.values().grantLease(request.build());
                }),
                answer -> answer.getLease());
    }

    /**
     * Starts the time to live of a lease again. Count that time from the start of this call.
     *
     * @param lease the id of the lease
     * @return the lease
     * @throws QuorateException.LeaseNotFound the lease has ended
     */
    public ValueLease renew(long lease) {
        return Futures.await(renewAsync(lease));
    }

    /**
     * As {@link #renew(long)}, without blocking.
     *
     * @param lease the id of the lease
     * @return completes with the lease
     */
    public CompletableFuture<ValueLease> renewAsync(long lease) {
        RenewLeaseRequest request =
                RenewLeaseRequest.newBuilder().setLeaseId(lease).build();
        return Futures.outward(pool.ask(stubs -> stubs.values().renewLease(request)), answer -> answer.getLease());
    }

    /**
     * Returns a lease.
     *
     * @param lease the id of the lease
     * @return the lease with its remaining time
     * @throws QuorateException.LeaseNotFound the lease has ended
     */
    public ValueLease get(long lease) {
        return Futures.await(getAsync(lease));
    }

    /**
     * As {@link #get(long)}, without blocking.
     *
     * @param lease the id of the lease
     * @return completes with the lease with its remaining time
     */
    public CompletableFuture<ValueLease> getAsync(long lease) {
        GetLeaseRequest request = GetLeaseRequest.newBuilder().setLeaseId(lease).build();
        return Futures.outward(pool.ask(stubs -> stubs.values().getLease(request)), answer -> answer.getLease());
    }

    /**
     * Ends a lease, and deletes its values.
     *
     * @param lease the id of the lease
     * @return the revision, and how many values were deleted
     * @throws QuorateException.LeaseNotFound the lease has ended
     */
    public RevokeLeaseResponse revoke(long lease) {
        return Futures.await(revokeAsync(lease));
    }

    /**
     * As {@link #revoke(long)}, without blocking.
     *
     * @param lease the id of the lease
     * @return completes with the revision, and how many values were deleted
     */
    public CompletableFuture<RevokeLeaseResponse> revokeAsync(long lease) {
        RevokeLeaseRequest.Builder request =
                RevokeLeaseRequest.newBuilder().setLeaseId(lease).setRequestId(Session.requestId());
        return Futures.outward(
                pool.ask(stubs -> {
                    stubs.requestAge().ifPresent(request::setRequestAge);
                    return stubs.values().revokeLease(request.build());
                }),
                answer -> answer);
    }
}
