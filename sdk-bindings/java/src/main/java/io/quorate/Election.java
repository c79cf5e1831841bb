package io.quorate;

import com.google.protobuf.ByteString;
import io.quorate.v1.CampaignRequest;
import io.quorate.v1.CampaignResponse;
import io.quorate.v1.ProclaimRequest;
import io.quorate.v1.ResignRequest;
import io.quorate.v1.ResignResponse;
import io.quorate.v1.ValueCondition;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * An election that a session can join. In a try-with-resources statement, the session resigns at the end.
 *
 * <p>The candidate that joined first leads, with a fencing {@link #token}. When it resigns or its session ends, the
 * next one leads.
 */
public final class Election implements AutoCloseable {
    private final Session session;
    private final String path;
    private final boolean keepPlace;
    private final Place place;
    private volatile ByteString value;

    Election(Session session, String path, ByteString value, boolean keepPlace) {
        this.session = session;
        this.path = path;
        this.value = value;
        this.keepPlace = keepPlace;
        this.place =
                new Place(session, new LocalQueues.Key(LocalQueues.Kind.ELECTION, path), false, token -> departure());
    }

    /** {@return the path of the election} */
    public String path() {
        return path;
    }

    /** {@return the fencing token; empty if this object does not lead} */
    public Optional<Token> token() {
        return place.token();
    }

    /**
     * A condition for changes of {@link Values}: this object still leads with its current token. So a program that was
     * suspended and lost the election changes nothing.
     *
     * @return the condition
     * @throws QuorateException.NameNotHeld this object does not lead
     */
    public ValueCondition condition() {
        return place.condition();
    }

    /** {@return whether this object leads and may act as the leader now; never true for too long} */
    public boolean isLeader() {
        return place.isValid();
    }

    /**
     * Joins the election, and waits without a limit until the session leads. See {@link #campaign(Duration)}.
     *
     * @return the fencing token
     */
    public Token campaign() {
        return campaign(null);
    }

    /**
     * Joins the election, and waits up to {@code timeout} until the session leads.
     *
     * <p>After a timeout or an interruption, the session leaves the election before this call returns, which takes up
     * to 1 s more. With {@link ElectionOptions.Builder#keepPlace} it stays a candidate, and the same call continues to
     * wait. Election objects of one session for the same path wait for each other. An object that already leads gets
     * the same token again.
     *
     * @param timeout maximum time to wait; null for no limit
     * @return the fencing token
     * @throws QuorateException.NotGranted another session led all the time
     * @throws QuorateException.DeadlineExceeded no agent answered in time
     * @throws QuorateException.SessionError the session is over
     * @throws QuorateException.NameMismatch the path has another use, such as a lock
     */
    public Token campaign(Duration timeout) {
        return place.await(() -> campaignAsync(timeout));
    }

    /**
     * As {@link #campaign(Duration)}, without blocking. Cancelling the future ends the wait.
     *
     * @param timeout maximum time to wait; null for no limit
     * @return completes with the fencing token
     */
    public CompletableFuture<Token> campaignAsync(Duration timeout) {
        CampaignRequest request = CampaignRequest.newBuilder()
                .setSession(session.token())
                .setPath(path)
                .setValue(value)
                .setRequestId(Session.requestId())
                .build();
        return place.ask(
                new Place.Manner(timeout, keepPlace, true),
                stubs -> stubs.elections().campaign(request),
                Election::won,
                Election::won);
    }

    /**
     * Changes the value that others can read while this session leads. The call is safe to repeat.
     *
     * @param newValue the new value: at most 64 KiB
     * @throws QuorateException.NameNotHeld the session does not lead
     */
    public void proclaim(ByteString newValue) {
        Futures.await(proclaimAsync(newValue));
    }

    /**
     * As {@link #proclaim}, without blocking.
     *
     * @param newValue the new value: at most 64 KiB
     * @return completes when the call is done
     */
    public CompletableFuture<Void> proclaimAsync(ByteString newValue) {
        ProclaimRequest.Builder request = ProclaimRequest.newBuilder()
                .setSession(session.token())
                .setPath(path)
                .setValue(newValue)
                .setRequestId(Session.requestId());
        return Futures.outward(
                session.pool().ask(stubs -> {
                    stubs.requestAge().ifPresent(request::setRequestAge);
                    return stubs.elections().proclaim(request.build());
                }),
                answer -> {
                    value = newValue;
                    return null;
                });
    }

    /**
     * Resigns, or leaves the election; also if the thread is interrupted. The call is safe to repeat.
     *
     * @throws QuorateException.NameNotHeld this object neither leads nor is a candidate
     */
    public void resign() {
        Futures.finish(resignAsync());
    }

    /**
     * As {@link #resign}, without blocking. The call continues if the future is cancelled.
     *
     * @return completes when the call is done
     */
    public CompletableFuture<Void> resignAsync() {
        return place.release();
    }

    /** Resigns, or leaves the election, if this object is in it. Otherwise it does nothing. */
    @Override
    public void close() {
        Futures.finish(place.close());
    }

    private Place.Request<ResignResponse> departure() {
        ResignRequest.Builder request = ResignRequest.newBuilder()
                .setSession(session.token())
                .setPath(path)
                .setRequestId(Session.requestId());
        return stubs -> {
            stubs.requestAge().ifPresentOrElse(request::setRequestAge, request::clearRequestAge);
            return stubs.elections().resign(request.build());
        };
    }

    private static Token won(CampaignResponse answer) {
        return Token.of(answer.getToken());
    }
}
