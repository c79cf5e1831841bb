package io.quorate;

import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import io.quorate.v1.KeepAliveRequest;
import io.quorate.v1.KeepAliveResponse;
import io.quorate.v1.SessionServiceGrpc;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.function.Consumer;

/**
 * Keeps a session alive through any agent, until an agent reports that it is over. Used only in the client's thread.
 */
final class KeepAlives {
    private final Pool pool;
    private final KeepAliveRequest sign;
    private final long pace;
    private final Consumer<Moment> heard;
    private final Consumer<QuorateException> over;
    private final Rotation rotation;
    private final KeyRetry retry;
    private Future<?> timer = CompletableFuture.completedFuture(null);
    private Future<?> listening = CompletableFuture.completedFuture(null);
    private Stream stream;

    /**
     * Sends a keepalive each third of the time to live.
     *
     * @param heard called with the time at which each answered keepalive was sent
     * @param over called when the session is over
     */
    KeepAlives(Pool pool, String token, long ttl, Consumer<Moment> heard, Consumer<QuorateException> over) {
        this.pool = pool;
        this.sign = KeepAliveRequest.newBuilder().setSession(token).build();
        this.pace = ttl / 3;
        this.heard = heard;
        this.over = over;
        this.rotation = new Rotation(pool.options().endpoints().size(), pool.preferred());
        this.retry = pool.keyRetry();
    }

    /**
     * Starts the keepalives.
     *
     * @param sent when the session was opened, which may be some time ago
     */
    void start(Moment sent) {
        timer = pool.schedule(this::next, Math.max(0, pace - sent.elapsed()));
    }

    void stop() {
        timer.cancel(false);
        drop();
    }

    private void next() {
        Rotation.Step step = rotation.step();
        timer = pool.schedule(() -> open(step.index()), Math.min(step.pause(), pace));
    }

    private void open(int index) {
        retry.begin();
        try {
            stream = new Stream(index);
            stream.begin();
        } catch (RuntimeException thrown) {
            Log.thrown("an interceptor", thrown);
            timer.cancel(false);
            drop();
            next();
        }
    }

    private void drop() {
        listening.cancel(false);
        if (stream != null) {
            stream.call.cancel("not needed any more", null);
            stream = null;
        }
    }

    /** The stream to one agent. */
    private final class Stream extends ClientCall.Listener<KeepAliveResponse> {
        private final Endpoint endpoint;
        private final Probe probe;
        private final ClientCall<KeepAliveRequest, KeepAliveResponse> call;
        private Moment sent;
        private boolean asked;

        Stream(int index) {
            this.endpoint = pool.endpoint(index);
            this.probe = pool.probe(index);
            this.call = endpoint.ready().newCall(SessionServiceGrpc.getKeepAliveMethod(), CallOptions.DEFAULT);
        }

        void begin() {
            call.start(this, new Metadata());
            // Requests one message more than the keepalives need. Such a message is the end of the stream.
            call.request(1);
            give();
        }

        private void give() {
            sent = Moment.now();
            asked = true;
            call.request(1);
            call.sendMessage(sign);
            timer = pool.schedule(this::leave, pace);
            listening = probe.listen(Probe.PACE, this::probed);
        }

        /** Leaves an agent that does not respond at all. Any other has time until the next keepalive is due. */
        private void probed(Probe.State state) {
            if (state == Probe.State.SILENT) {
                Log.goesOn("a session", Failure.silence(endpoint.name()).tried());
                leave();
            }
        }

        /** Continues at the next agent. */
        private void leave() {
            timer.cancel(false);
            drop();
            next();
        }

        @Override
        public void onMessage(KeepAliveResponse answer) {
            if (stream != this) {
                return;
            }
            if (!asked) {
                leave();
                return;
            }
            asked = false;
            listening.cancel(false);
            timer.cancel(false);
            heard.accept(sent);
            rotation.reset();
            timer = pool.schedule(this::give, pace);
        }

        @Override
        public void onClose(Status status, Metadata trailers) {
            if (stream != this) {
                return;
            }
            Failure failure = retry.judge(new Failure(endpoint.name(), status, trailers));
            if (failure.isFinal()) {
                stop();
                over.accept(failure.refused());
            } else {
                Log.goesOn("a session", failure.tried());
                leave();
            }
        }
    }
}
