package io.quorate;

import com.google.protobuf.Any;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.rpc.ErrorInfo;
import io.grpc.Metadata;
import io.grpc.Status;
import io.quorate.PlaintextGuard.KeyWithheld;
import io.quorate.QuorateException.Answer;
import io.quorate.QuorateException.Refused;
import io.quorate.QuorateException.Tried;
import java.util.EnumSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** The error of an attempt at one endpoint. */
final class Failure {
    private static final String DOMAIN = "quorate.v1";
    private static final Optional<String> BAD_KEY = Optional.of("BAD_KEY");
    private static final Metadata.Key<byte[]> DETAILS =
            Metadata.Key.of("grpc-status-details-bin", Metadata.BINARY_BYTE_MARSHALLER);

    private static final Set<Status.Code> FINAL = EnumSet.of(
            Status.Code.INVALID_ARGUMENT,
            Status.Code.NOT_FOUND,
            Status.Code.ALREADY_EXISTS,
            Status.Code.FAILED_PRECONDITION,
            Status.Code.OUT_OF_RANGE,
            Status.Code.PERMISSION_DENIED,
            Status.Code.UNAUTHENTICATED,
            Status.Code.UNIMPLEMENTED);
    private static final Set<Status.Code> SILENCE = EnumSet.of(Status.Code.DEADLINE_EXCEEDED, Status.Code.CANCELLED);
    /** Codes with which a call ends when a proxy cuts it. */
    private static final Set<Status.Code> CUT = EnumSet.of(
            Status.Code.UNAVAILABLE,
            Status.Code.CANCELLED,
            Status.Code.INTERNAL,
            Status.Code.UNKNOWN,
            Status.Code.DEADLINE_EXCEEDED);

    private final Answer answer;
    private final boolean connected;
    private final boolean keyWithheld;
    private final boolean keyRenewed;

    Failure(String endpoint, Status status, Metadata trailers) {
        this(endpoint, status, trailers, false);
    }

    /** With {@code unsent}, it is certain that the request never left this process. */
    Failure(String endpoint, Status status, Metadata trailers, boolean unsent) {
        Optional<ErrorInfo> info = errorInfo(trailers);
        keyWithheld = rootCause(status) instanceof KeyWithheld;
        keyRenewed = false;
        answer = new Answer(
                endpoint,
                status.getCode(),
                keyWithheld ? rootCause(status).getMessage() : message(status),
                info.map(ErrorInfo::getReason),
                info.map(ErrorInfo::getMetadataMap).orElse(Map.of()));
        connected = !unsent;
    }

    private Failure(Answer answer, boolean keyRenewed) {
        this.answer = answer;
        this.connected = false;
        this.keyWithheld = false;
        this.keyRenewed = keyRenewed;
    }

    /** The failure of an agent that does not respond. */
    static Failure silence(String endpoint) {
        return new Failure(endpoint, Status.CANCELLED, null);
    }

    /** The failure for an error of gRPC. */
    static Failure of(String endpoint, Throwable error) {
        return new Failure(endpoint, Status.fromThrowable(error), Status.trailersFromThrowable(error));
    }

    /** The endpoint. */
    String endpoint() {
        return answer.endpoint();
    }

    /** Whether the agent did not answer in time. If the agent notices the deadline first, its error is CANCELLED. */
    boolean isSilence() {
        return SILENCE.contains(answer.code()) && answer.reason().isEmpty();
    }

    /** Whether the call ended without an answer of an agent, as when a proxy cuts it or the connection is lost. */
    boolean isCut() {
        return CUT.contains(answer.code()) && answer.reason().isEmpty();
    }

    /** Whether the agent refused the call because it is cut off or has not joined. */
    boolean isStale() {
        return answer.reason().equals(Optional.of("STALE"));
    }

    /** Whether the agent refused the key. */
    boolean isBadKey() {
        return answer.reason().equals(BAD_KEY);
    }

    /** Whether the agent refused the key, and the client has another one by now. */
    boolean isKeyRenewed() {
        return keyRenewed;
    }

    /** Whether the endpoint was skipped, because it must not get the key. */
    boolean isKeyWithheld() {
        return keyWithheld;
    }

    /** This refusal of a key, after the client has got another one. */
    Failure withRenewedKey() {
        return new Failure(answer, true);
    }

    /** This failure as a refusal of the key. */
    Failure asBadKey() {
        return new Failure(
                new Answer(endpoint(), Status.Code.UNAUTHENTICATED, answer.message(), BAD_KEY, Map.of()), false);
    }

    /** Whether another agent, or the same one a little later, may serve the call. */
    boolean mayPass() {
        return answer.code() == Status.Code.UNAVAILABLE || isSilence();
    }

    /** Whether every agent would refuse the call in the same way, now and later. */
    boolean isFinal() {
        return isFinal(answer.code(), answer.reason()) && !keyRenewed;
    }

    static boolean isFinal(Status.Code code, Optional<String> reason) {
        return FINAL.contains(code) || reason.equals(Optional.of("BARRIER_BROKEN"));
    }

    /** Whether an agent has refused the request. UNIMPLEMENTED has no reason, but the method has not run. */
    boolean promisesNoChange() {
        return answer.reason().isEmpty()
                ? answer.code() == Status.Code.UNIMPLEMENTED
                : Uncertainty.promisesNoChange(answer.reason());
    }

    /** Whether an agent may have carried out the request. */
    boolean wasSent() {
        return answer.reason().isEmpty() && connected;
    }

    /** The error to throw if this attempt ends the call. */
    Refused refused() {
        return Refused.of(answer);
    }

    /** The entry of this endpoint in the error of a call that failed everywhere. */
    Tried tried() {
        return new Tried(answer.endpoint(), isSilence() ? "silent" : answer.message(), answer.reason(), isSilence());
    }

    /** The description and its root cause, without the further lines that gRPC adds. */
    private static String message(Status status) {
        String text = Optional.ofNullable(status.getDescription()).orElse("");
        Throwable cause = rootCause(status);
        if (cause == null || cause.getMessage() == null) {
            return text;
        }
        return text.lines().findFirst().orElse("") + ": " + cause.getMessage();
    }

    private static Throwable rootCause(Status status) {
        Throwable cause = status.getCause();
        while (cause != null && cause.getCause() != null) {
            cause = cause.getCause();
        }
        return cause;
    }

    private static Optional<ErrorInfo> errorInfo(Metadata trailers) {
        byte[] details = trailers == null ? null : trailers.get(DETAILS);
        if (details == null) {
            return Optional.empty();
        }
        try {
            for (Any detail : com.google.rpc.Status.parseFrom(details).getDetailsList()) {
                if (detail.is(ErrorInfo.class)) {
                    ErrorInfo info = detail.unpack(ErrorInfo.class);
                    if (info.getDomain().equals(DOMAIN)) {
                        return Optional.of(info);
                    }
                }
            }
        } catch (InvalidProtocolBufferException notOurs) {
            return Optional.empty();
        }
        return Optional.empty();
    }
}
