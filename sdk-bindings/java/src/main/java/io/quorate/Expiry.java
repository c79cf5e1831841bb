package io.quorate;

import io.quorate.v1.PutValueRequest;
import java.time.Duration;

/** When a durable value is deleted: after a time to live, or with a lease. */
public final class Expiry {
    private final PutValueRequest fields;

    private Expiry(PutValueRequest.Builder fields) {
        this.fields = fields.build();
    }

    /**
     * Gives the value a new lease.
     *
     * @param ttl the time to live: 1 s to 365 days
     * @return the expiry
     */
    public static Expiry after(Duration ttl) {
        return new Expiry(PutValueRequest.newBuilder().setTtl(Spans.toProto(ttl)));
    }

    /**
     * Lets the value belong to a lease; see {@link Leases}.
     *
     * @param lease the id of the lease; 0 for none
     * @return the expiry
     */
    public static Expiry withLease(long lease) {
        return new Expiry(PutValueRequest.newBuilder().setLeaseId(lease));
    }

    PutValueRequest.Builder newRequest() {
        return fields.toBuilder();
    }
}
