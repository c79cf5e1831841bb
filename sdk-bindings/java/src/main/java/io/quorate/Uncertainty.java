package io.quorate;

import io.grpc.Status;
import io.quorate.QuorateException.Refused;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/** Whether any attempt of a call may have made a change. Later attempts do not reset it. */
final class Uncertainty {
    private static final Set<String> UNCERTAIN = Set.of("OUTCOME_UNKNOWN", "INTERNAL", "REQUEST_FORGOTTEN");

    /** Reasons that the cluster gives after looking for earlier attempts. */
    private static final Pattern COVERS_ALL_ATTEMPTS =
            Pattern.compile("VALUE_CHANGED|LEASE_NOT_FOUND|EVICTION_STATE|(NAME|BARRIER|SESSION)_.*");

    /** The running attempt; null between attempts. */
    private Delivery running;

    private Moment started;

    /** The start of the first uncertain attempt; null if there is none. */
    private Moment since;

    /** Whether an attempt that failed with this reason has changed nothing. */
    static boolean promisesNoChange(Optional<String> reason) {
        return reason.isPresent() && !UNCERTAIN.contains(reason.get());
    }

    /** Records the start of an attempt. */
    synchronized Delivery begin() {
        started = Moment.now();
        running = new Delivery();
        return running;
    }

    /** Records that the running attempt has failed or was cancelled. */
    synchronized void failed(Failure failure) {
        if (since == null && running != null && running.isUncertain(failure)) {
            since = started;
        }
        running = null;
    }

    /** The field {@code request_age} of the next attempt. */
    synchronized Optional<com.google.protobuf.Duration> age() {
        return Optional.ofNullable(since).map(start -> Spans.toProto(Duration.ofNanos(start.elapsed())));
    }

    /** Returns the error for the user, given the one that ends the call. */
    synchronized QuorateException judge(QuorateException error) {
        boolean uncertain = since != null || (running != null && running.hasChange());
        return uncertain && !coversAllAttempts(error) ? error.withUnknownOutcome() : error;
    }

    private static boolean coversAllAttempts(QuorateException error) {
        return error instanceof Refused refused
                && (refused.code() == Status.Code.INVALID_ARGUMENT
                        || COVERS_ALL_ATTEMPTS
                                .matcher(refused.reason().orElse(""))
                                .matches());
    }
}
