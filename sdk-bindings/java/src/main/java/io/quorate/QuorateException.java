package io.quorate;

import io.grpc.Status;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Collectors;

/**
 * Base class of all errors of this package.
 *
 * <p>When an agent refuses a call, the error is a {@link Refused}, with one class for each documented reason. Catch the
 * class, such as {@link NameHeld}, and do not compare texts.
 */
@SuppressWarnings("serial")
public class QuorateException extends RuntimeException {
    private static final String MAY_HAVE_BEEN_MADE = "the change may have been made";

    /** Whether an attempt of the call may have made its change. */
    private volatile boolean outcomeUnknown;

    QuorateException(String text) {
        super(text);
    }

    QuorateException(String text, Throwable cause) {
        super(text, cause);
    }

    /** {@return the documented reason that an agent gave, such as {@code "NAME_HELD"}; empty if no agent gave one} */
    public Optional<String> reason() {
        return Optional.empty();
    }

    /**
     * Returns whether the call may have made its change, or may still make it. This is so when any attempt was sent and
     * got no definite answer. A read does not settle it: a delayed attempt may arrive afterwards. Give a change a
     * condition on the revision, and repeat it with the same condition, so that only one attempt can succeed.
     *
     * @return whether the outcome of the call is unknown
     */
    public boolean isOutcomeUnknown() {
        return outcomeUnknown;
    }

    @Override
    public String getMessage() {
        if (!outcomeUnknown) {
            return super.getMessage();
        }
        // These words of an agent hold only for one attempt.
        String text = super.getMessage().replaceAll("(?i)[;:,.]? *nothing was changed", "");
        return text.contains(MAY_HAVE_BEEN_MADE) ? text : text + "; " + MAY_HAVE_BEEN_MADE;
    }

    /** Marks this error, or returns a marked one in its place. */
    QuorateException withUnknownOutcome() {
        outcomeUnknown = true;
        return this;
    }

    /**
     * An option has a value that is not allowed, or a library on the class path is too old. Nothing was sent. Do not
     * retry: correct the option or the library.
     */
    public static final class BadOptions extends QuorateException {
        BadOptions(String text) {
            super(text);
        }

        BadOptions(String text, Throwable cause) {
            super(text, cause);
        }
    }

    /**
     * The client was closed before the call was answered. If the call changes something, the change may have been made.
     */
    public static final class Closed extends QuorateException {
        Closed() {
            this("the client is closed");
        }

        Closed(String text) {
            super(text);
        }
    }

    /**
     * The thread was interrupted while it waited; its interrupt status is set. If the call changes something, the
     * change may have been made.
     */
    public static final class Interrupted extends QuorateException {
        Interrupted(InterruptedException cause) {
            super("interrupted", cause);
        }
    }

    /**
     * An endpoint that was tried, and what went wrong there.
     *
     * @param endpoint the endpoint, as {@code host:port}
     * @param what human-readable text of what went wrong
     * @param reason the documented reason; empty if the agent gave none
     * @param silent whether the agent got the request and did not answer in time
     */
    public record Tried(String endpoint, String what, Optional<String> reason, boolean silent) {
        @Override
        public String toString() {
            return endpoint + ": " + what;
        }
    }

    /** Base class of the errors of calls that failed at every endpoint. Check {@link #isOutcomeUnknown}. */
    public abstract static class NotDone extends QuorateException {
        /** Every endpoint that was tried. */
        private final List<Tried> tried;

        private NotDone(String text, List<Tried> tried) {
            super(text);
            this.tried = List.copyOf(tried);
        }

        private static String list(List<Tried> tried) {
            return tried.isEmpty()
                    ? "none was tried"
                    : tried.stream().map(Tried::toString).collect(Collectors.joining("; "));
        }

        /** {@return every endpoint that was tried, with its last error} */
        public List<Tried> tried() {
            return tried;
        }

        /**
         * {@return the first documented reason that an agent gave; empty if no agent gave one} If the outcome is
         * unknown, {@code OUTCOME_UNKNOWN} replaces a reason that promises no change.
         */
        @Override
        public Optional<String> reason() {
            Optional<String> first =
                    tried.stream().flatMap(one -> one.reason().stream()).findFirst();
            return isOutcomeUnknown() && Uncertainty.promisesNoChange(first) ? Optional.of("OUTCOME_UNKNOWN") : first;
        }
    }

    /**
     * No agent answered, or no agent can serve the call now. Retry later.
     *
     * <p>{@link #isOutcomeUnknown} tells whether a change may have been made.
     */
    public static final class Unavailable extends NotDone {
        Unavailable(List<Tried> tried) {
            super("no endpoint could serve the call: " + NotDone.list(tried), tried);
        }
    }

    /** The deadline passed. If the call changes something, the change may have been made. */
    public static class DeadlineExceeded extends NotDone {
        /** The deadline of the call. */
        private final Duration limit;

        /** Whether the agent at which the call waited answered other calls. */
        private final boolean heard;

        DeadlineExceeded(Duration limit, List<Tried> tried) {
            this(limit, tried, false);
        }

        DeadlineExceeded(Duration limit, List<Tried> tried, boolean heard) {
            this("no answer within " + Spans.text(limit) + ": " + NotDone.list(tried), limit, tried, heard);
        }

        DeadlineExceeded(String text, Duration limit, List<Tried> tried, boolean heard) {
            super(text, tried);
            this.limit = limit;
            this.heard = heard;
        }

        boolean heard() {
            return heard;
        }

        /** {@return the deadline of the call} */
        public Duration limit() {
            return limit;
        }
    }

    /**
     * The wait timed out: another session held the lock or led, or participants were missing at the barrier. The
     * session has left the queue, unless the call was to keep its place.
     */
    public static final class NotGranted extends DeadlineExceeded {
        /** The path of the lock, election or barrier. */
        private final String path;

        NotGranted(String path, String why, Duration limit, List<Tried> tried) {
            super("'" + path + "' was not granted within " + Spans.text(limit) + ": " + why, limit, tried, true);
            this.path = path;
        }

        /** {@return the path of the lock, election or barrier} */
        public String path() {
            return path;
        }
    }

    /** The connection was lost during a call that is not safe to repeat. The change may have been made. */
    public static final class ConnectionLost extends NotDone {
        ConnectionLost(Tried tried) {
            super("the call may have been carried out: " + tried, List.of(tried));
        }
    }

    /** The response of an agent that refused a call. Without a reason, it came from a proxy, for example. */
    record Answer(
            String endpoint, Status.Code code, String message, Optional<String> reason, Map<String, String> metadata) {
        private String text() {
            String text = message.isEmpty() ? code.toString() : message;
            return reason.map(known -> text + " (" + known + ")").orElse(text);
        }
    }

    /**
     * An agent refused the call. Nothing was changed, unless {@link #isOutcomeUnknown} or the documentation of the
     * method says otherwise.
     *
     * <p>The subclasses are the documented reasons. This class itself is thrown for reasons that this version does not
     * know.
     */
    public static class Refused extends QuorateException {
        private static final Map<String, Function<Answer, Refused>> REASONS = Map.ofEntries(
                Map.entry("BAD_REQUEST", BadRequest::new),
                Map.entry("NODE_NOT_FOUND", NodeNotFound::new),
                Map.entry("NO_VIEW", NoView::new),
                Map.entry("STOPPING", Stopping::new),
                Map.entry("BAD_CURSOR", BadCursor::new),
                Map.entry("BAD_PAGE_TOKEN", BadPageToken::new),
                Map.entry("LIMIT_REACHED", LimitReached::new),
                Map.entry("EVICTION_STATE", EvictionState::new),
                Map.entry("VIEW_CHANGED", ViewChanged::new),
                Map.entry("INTERNAL", Internal::new),
                Map.entry("QUORUM_LOST", QuorumLost::new),
                Map.entry("OUTCOME_UNKNOWN", OutcomeUnknown::new),
                Map.entry("CLUSTER_STATE", ClusterState::new),
                Map.entry("BAD_BACKUP", BadBackup::new),
                Map.entry("CONFLICT", Conflict::new),
                Map.entry("NOT_SERVED", NotServed::new),
                Map.entry("SESSION_REQUIRED", SessionRequired::new),
                Map.entry("SESSION_UNKNOWN", SessionUnknown::new),
                Map.entry("SESSION_ENDED", SessionEnded::new),
                Map.entry("SESSION_LOST", SessionLost::new),
                Map.entry("SESSION_TOKEN_WRONG", SessionTokenWrong::new),
                Map.entry("NAME_HELD", NameHeld::new),
                Map.entry("NAME_DELAYED", NameDelayed::new),
                Map.entry("NAME_NOT_HELD", NameNotHeld::new),
                Map.entry("NAME_CHANGED", NameChanged::new),
                Map.entry("NAME_MISMATCH", NameMismatch::new),
                Map.entry("BARRIER_MISMATCH", BarrierMismatch::new),
                Map.entry("BARRIER_NOT_THERE", BarrierNotThere::new),
                Map.entry("BARRIER_BROKEN", BarrierBroken::new),
                Map.entry("REQUEST_ID_USED", RequestIdUsed::new),
                Map.entry("SERVICE_INVALID", ServiceInvalid::new),
                Map.entry("SERVICE_NOT_FOUND", ServiceNotFound::new),
                Map.entry("CANNOT_MOVE", CannotMove::new),
                Map.entry("HOST_NOT_ALLOWED", HostNotAllowed::new),
                Map.entry("VALUE_CHANGED", ValueChanged::new),
                Map.entry("ACCESS_DENIED", AccessDenied::new),
                Map.entry("BAD_KEY", BadKey::new),
                Map.entry("STALE", Stale::new),
                Map.entry("REVISION_COMPACTED", RevisionCompacted::new),
                Map.entry("LEASE_NOT_FOUND", LeaseNotFound::new),
                Map.entry("REQUEST_FORGOTTEN", RequestForgotten::new));

        /** The response of the agent. */
        private final Answer answer;

        private Refused(Answer answer) {
            super(answer.text());
            this.answer = answer;
        }

        static Refused of(Answer answer) {
            return REASONS.getOrDefault(answer.reason().orElse(""), Refused::new)
                    .apply(answer);
        }

        @Override
        QuorateException withUnknownOutcome() {
            if (!Uncertainty.promisesNoChange(reason())) {
                return super.withUnknownOutcome();
            }
            String text = "a retry was refused: " + answer.text();
            return of(new Answer(endpoint(), code(), text, Optional.of("OUTCOME_UNKNOWN"), metadata()))
                    .withUnknownOutcome();
        }

        /** A refusal that the SDK makes itself, as if an agent had sent it. */
        private static Refused known(String reason, String text, Map<String, String> metadata) {
            return of(new Answer("", Status.Code.FAILED_PRECONDITION, text, Optional.of(reason), metadata));
        }

        static Refused held(String path, String session) {
            String text = "another part of this program holds '" + path + "' in the same session";
            return known("NAME_HELD", text, Map.of("session_id", session));
        }

        static Refused notHeld(String path) {
            return known("NAME_NOT_HELD", "this object does not hold '" + path + "'", Map.of());
        }

        static Refused noResult(String path, long generation) {
            String text = "'" + path + "' was passed, but generation " + generation
                    + " has no result: results need all agents at 0.5.0 or later, or the generation is too old";
            return known("CLUSTER_STATE", text, Map.of());
        }

        static Refused ended() {
            return known("SESSION_ENDED", "the session was closed by this program", Map.of());
        }

        /**
         * {@return the documented reason, such as {@code "NAME_HELD"}; empty if the response did not come from an
         * agent}
         */
        @Override
        public Optional<String> reason() {
            return answer.reason();
        }

        /** {@return the endpoint that answered; empty if the SDK made the refusal itself} */
        public String endpoint() {
            return answer.endpoint();
        }

        /** {@return the canonical gRPC code} */
        public Status.Code code() {
            return answer.code();
        }

        /** {@return details of the reason, such as {@code session_id} for {@code NAME_HELD}} */
        public Map<String, String> metadata() {
            return answer.metadata();
        }
    }

    /** A field of the request is missing, malformed or out of range. Do not retry: correct the request. */
    public static final class BadRequest extends Refused {
        private BadRequest(Answer answer) {
            super(answer);
        }
    }

    /** The answering node knows no node of that name. */
    public static final class NodeNotFound extends Refused {
        private NodeNotFound(Answer answer) {
            super(answer);
        }
    }

    /** The answering node has had no view since it started. Retry, or ask another agent. */
    public static final class NoView extends Refused {
        private NoView(Answer answer) {
            super(answer);
        }
    }

    /** The agent is stopping or leaving the cluster. Ask another agent. */
    public static final class Stopping extends Refused {
        private Stopping(Answer answer) {
            super(answer);
        }
    }

    /** The cursor cannot be read, or belongs to another cluster. Start without a cursor. */
    public static final class BadCursor extends Refused {
        private BadCursor(Answer answer) {
            super(answer);
        }
    }

    /** The page token cannot be read, or belongs to another listing. Start from the first page. */
    public static final class BadPageToken extends Refused {
        private BadPageToken(Answer answer) {
            super(answer);
        }
    }

    /** A limit was reached; the metadata {@code limit_of} names it. Retry with backoff. */
    public static final class LimitReached extends Refused {
        private LimitReached(Answer answer) {
            super(answer);
        }
    }

    /** The node is already evicted or, for a readmission, is not evicted. */
    public static final class EvictionState extends Refused {
        private EvictionState(Answer answer) {
            super(answer);
        }
    }

    /** The view changed before the call was finished. Read the new view and retry. */
    public static final class ViewChanged extends Refused {
        private ViewChanged(Answer answer) {
            super(answer);
        }
    }

    /** A fault of the agent itself. See the log of the agent. */
    public static final class Internal extends Refused {
        private Internal(Answer answer) {
            super(answer);
        }
    }

    /**
     * The cluster database has no leader, or the leader no majority. Nothing was changed. Retry when there is quorum.
     */
    public static final class QuorumLost extends Refused {
        private QuorumLost(Answer answer) {
            super(answer);
        }
    }

    /** An attempt got no definite answer. The change may have been made, or may still be made. */
    public static final class OutcomeUnknown extends Refused {
        private OutcomeUnknown(Answer answer) {
            super(answer);
        }
    }

    /**
     * The state of the cluster does not allow the call; the metadata {@code state} names the state. Nothing was
     * changed, unless {@link Barrier#meet(Duration, MeetOptions)} says that the barrier was passed.
     */
    public static final class ClusterState extends Refused {
        private ClusterState(Answer answer) {
            super(answer);
        }
    }

    /**
     * The file is no backup, or is damaged, of a later version or of another cluster. Nothing was changed. Do not
     * retry.
     */
    public static final class BadBackup extends Refused {
        private BadBackup(Answer answer) {
            super(answer);
        }
    }

    /**
     * Another client made the same kind of change at the same time. Nothing was changed. Read the new state and retry.
     */
    public static final class Conflict extends Refused {
        private Conflict(Answer answer) {
            super(answer);
        }
    }

    /**
     * Coordination is unavailable: there is no leader, or this agent is still syncing.
     *
     * Nothing was changed. Retry when there is quorum, or ask another agent.
     */
    public static final class NotServed extends Refused {
        private NotServed(Answer answer) {
            super(answer);
        }
    }

    /** Base class of the errors about sessions. */
    public abstract static class SessionError extends Refused {
        private SessionError(Answer answer) {
            super(answer);
        }
    }

    /** The call needs a session. Open one. */
    public static final class SessionRequired extends SessionError {
        private SessionRequired(Answer answer) {
            super(answer);
        }
    }

    /** This cluster never had such a session. Open one. */
    public static final class SessionUnknown extends SessionError {
        private SessionUnknown(Answer answer) {
            super(answer);
        }
    }

    /**
     * The session was closed, has expired, or was ended by an operator. It holds nothing any more. Open another
     * session.
     */
    public static final class SessionEnded extends SessionError {
        private SessionEnded(Answer answer) {
            super(answer);
        }
    }

    /**
     * The session was lost with everything that it held, because most voters restarted at once. Open another session.
     */
    public static final class SessionLost extends SessionError {
        private SessionLost(Answer answer) {
            super(answer);
        }
    }

    /** The secret in the request is not that of the session. Use {@link Session#token}. */
    public static final class SessionTokenWrong extends SessionError {
        private SessionTokenWrong(Answer answer) {
            super(answer);
        }
    }

    /** Another session holds the name; the metadata {@code session_id} has its id. Nothing was changed. */
    public static final class NameHeld extends Refused {
        private NameHeld(Answer answer) {
            super(answer);
        }
    }

    /** The name is kept free for a while, because its holder expired. Retry later, or wait in the queue. */
    public static final class NameDelayed extends Refused {
        private NameDelayed(Answer answer) {
            super(answer);
        }
    }

    /** The session does not hold the name, or holds it with another fencing token. Nothing was changed. */
    public static final class NameNotHeld extends Refused {
        private NameNotHeld(Answer answer) {
            super(answer);
        }
    }

    /**
     * The binding was last changed at another revision than expected. Nothing was changed. Read the binding and retry.
     */
    public static final class NameChanged extends Refused {
        private NameChanged(Answer answer) {
            super(answer);
        }
    }

    /** The name has another use (binding, lock or election), or another mode. Nothing was changed. */
    public static final class NameMismatch extends Refused {
        private NameMismatch(Answer answer) {
            super(answer);
        }
    }

    /** The barrier exists with different settings. Nothing was changed. */
    public static final class BarrierMismatch extends Refused {
        private BarrierMismatch(Answer answer) {
            super(answer);
        }
    }

    /** The barrier is empty, or this session has not joined it. */
    public static final class BarrierNotThere extends Refused {
        private BarrierNotThere(Answer answer) {
            super(answer);
        }
    }

    /**
     * This generation of the barrier was broken: nobody passed, or nobody left without an error.
     *
     * <p>The metadata has {@code generation}, {@code why} ({@code aborted}, {@code overdue}, {@code departed},
     * {@code late} or {@code forgotten}), {@code participant} (who aborted or ended; may be absent), and
     * {@code missing} (a JSON array of the first 8 names).
     */
    public static final class BarrierBroken extends Refused {
        private BarrierBroken(Answer answer) {
            super(answer);
        }
    }

    /** The request id was already used for a different request. Nothing was changed. */
    public static final class RequestIdUsed extends Refused {
        private RequestIdUsed(Answer answer) {
            super(answer);
        }
    }

    /**
     * The definitions of services are not valid. The text lists everything that is wrong. Nothing was changed. Do not
     * retry.
     */
    public static final class ServiceInvalid extends Refused {
        private ServiceInvalid(Answer answer) {
            super(answer);
        }
    }

    /** There is no service or instance of that name. Nothing was changed. */
    public static final class ServiceNotFound extends Refused {
        private ServiceNotFound(Answer answer) {
            super(answer);
        }
    }

    /** The instance cannot run on that node, or would not stay there. The text says why. Nothing was changed. */
    public static final class CannotMove extends Refused {
        private CannotMove(Answer answer) {
            super(answer);
        }
    }

    /** The agent does not allow the host name of the request, or the origin of the web page. Nothing was changed. */
    public static final class HostNotAllowed extends Refused {
        private HostNotAllowed(Answer answer) {
            super(answer);
        }
    }

    /**
     * A condition on a durable value does not hold. Nothing was changed. Read the value and retry.
     *
     * The metadata {@code path} names the value, and {@code modified_revision} has its revision, or 0 if the value does
     * not exist.
     */
    public static final class ValueChanged extends Refused {
        private ValueChanged(Answer answer) {
            super(answer);
        }
    }

    /** The history of values no longer has the revision. The metadata {@code oldest_revision} has its oldest one. */
    public static final class RevisionCompacted extends Refused {
        private RevisionCompacted(Answer answer) {
            super(answer);
        }
    }

    /** The lease has expired, was revoked, never existed, or belongs to another account. Nothing was changed. */
    public static final class LeaseNotFound extends Refused {
        private LeaseNotFound(Answer answer) {
            super(answer);
        }
    }

    /**
     * A retry came too late for the cluster to recognize it. The change may have been made. See
     * {@link QuorateException#isOutcomeUnknown} for a safe repetition.
     */
    public static final class RequestForgotten extends Refused {
        private RequestForgotten(Answer answer) {
            super(answer);
        }
    }

    /**
     * The access rules do not allow the call. Do not retry: show another credential, or change the rules. The metadata
     * {@code account} names the caller, and {@code lacks} what it needs.
     */
    public static final class AccessDenied extends Refused {
        private AccessDenied(Answer answer) {
            super(answer);
        }
    }

    /**
     * The access key is unknown, revoked or expired, or would go to another machine without TLS. Do not retry: the
     * client has already looked for a new key in its key file.
     */
    public static final class BadKey extends Refused {
        private BadKey(Answer answer) {
            super(answer);
        }
    }

    /**
     * The agent is cut off or has not joined, and the call requires quorum. Ask another agent.
     *
     * <p>The client does that by itself. If no agent is current, the error is {@link Unavailable} with the reason
     * {@code STALE}.
     */
    public static final class Stale extends Refused {
        private Stale(Answer answer) {
            super(answer);
        }
    }
}
