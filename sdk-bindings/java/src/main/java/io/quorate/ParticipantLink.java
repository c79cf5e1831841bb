package io.quorate;

import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import io.quorate.QuorateException.Closed;
import io.quorate.v1.ParticipateRequest;
import io.quorate.v1.ParticipateResponse;
import io.quorate.v1.Phase;
import io.quorate.v1.PhaseDone;
import io.quorate.v1.PhaseOrder;
import io.quorate.v1.RecoveryServiceGrpc;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;

/**
 * The connection of a participant to the agents. Takes part through one agent after the other, until all of them refuse
 * the program. Used only in the client's thread.
 */
final class ParticipantLink implements Pool.Part {
    private final Pool pool;
    private final PhaseRunner phases;
    private final ParticipateRequest introduction;
    private final long idle;
    private final Rotation rotation;
    private final KeyRetry retry;
    private Future<?> timer = CompletableFuture.completedFuture(null);
    private Stream stream;
    private boolean over;

    ParticipantLink(Pool pool, ParticipantOptions options, PhaseRunner phases) {
        this.pool = pool;
        this.phases = phases;
        this.introduction = options.introduction();
        this.idle = Spans.nanos(options.idleTimeout());
        this.rotation = new Rotation(pool.options().endpoints().size(), pool.preferred());
        this.retry = pool.keyRetry();
    }

    void start() {
        Rotation.Step step = rotation.step();
        timer = pool.schedule(() -> open(step.index()), step.pause());
    }

    /** Ends the participation because the client is closed. */
    @Override
    public void stop() {
        if (over) {
            return;
        }
        boolean told = stream != null && stream.heard;
        finish();
        if (told) {
            phases.tell(PhaseRunner.Order.GONE);
        }
        phases.end(new Closed());
    }

    /** Ends the participation because the program has closed it. */
    void leave() {
        if (!over) {
            finish();
            phases.leave(new Closed("it takes part no more"));
        }
    }

    private void finish() {
        over = true;
        drop();
        pool.remove(this);
    }

    private void drop() {
        timer.cancel(false);
        if (stream != null) {
            stream.call.cancel("not needed any more", null);
            stream = null;
        }
    }

    private void open(int index) {
        retry.begin();
        try {
            stream = new Stream(index);
            stream.begin();
        } catch (RuntimeException thrown) {
            Log.thrown("an interceptor", thrown);
            drop();
            start();
        }
    }

    /** Continues at the next agent, unless that would refuse the program as well. */
    private void failed(Stream at, Failure failure) {
        drop();
        phases.notice(new Notice.Away(failure.tried()));
        Log.goesOn("a participant", failure.tried());
        if (at.heard) {
            phases.tell(PhaseRunner.Order.GONE);
        }
        if (failure.isFinal()) {
            finish();
            phases.end(failure.refused());
            return;
        }
        if (at.heard && System.nanoTime() - at.opened >= Resume.GOOD_AFTER) {
            rotation.reset();
        }
        start();
    }

    /** The stream to one agent. */
    private final class Stream extends ClientCall.Listener<ParticipateResponse> {
        private final int index;
        private final Endpoint endpoint;
        private final ClientCall<ParticipateRequest, ParticipateResponse> call;
        private final long opened = System.nanoTime();
        private boolean heard;

        Stream(int index) {
            this.index = index;
            this.endpoint = pool.endpoint(index);
            this.call = endpoint.ready().newCall(RecoveryServiceGrpc.getParticipateMethod(), CallOptions.DEFAULT);
        }

        void begin() {
            call.start(this, new Metadata());
            call.request(1);
            call.sendMessage(introduction);
            await(Spans.nanos(pool.options().callTimeout()));
        }

        /** Counts the agent as gone if no message comes for this long. */
        private void await(long nanos) {
            timer.cancel(false);
            timer = pool.schedule(() -> onClose(Status.CANCELLED, null), nanos);
        }

        @Override
        public void onHeaders(Metadata headers) {
            if (stream == this) {
                await(idle);
            }
        }

        @Override
        public void onMessage(ParticipateResponse told) {
            if (stream != this) {
                return;
            }
            await(idle);
            call.request(1);
            if (!heard) {
                heard = true;
                pool.prefer(index);
                phases.notice(new Notice.Joined(endpoint.name()));
            }
            switch (told.getMessageCase()) {
                case ORDER -> hand(told.getOrder());
                case ISOLATED ->
                    phases.notice(new Notice.Isolated(told.getIsolated().getPhase()));
                default -> {}
            }
        }

        private void hand(PhaseOrder order) {
            Phase phase = order.getPhase();
            // This version does not know the phases of later versions, so it does not acknowledge them.
            if (phase != Phase.PHASE_UNSPECIFIED && phase != Phase.UNRECOGNIZED) {
                PhaseDone done = PhaseDone.newBuilder()
                        .setEpoch(order.getEpoch())
                        .setPhase(phase)
                        .build();
                phases.tell(new PhaseRunner.Order(phase, OptionalLong.of(order.getEpoch()), () -> acknowledge(done)));
            }
        }

        /** Acknowledges a phase, unless the agent is gone. */
        private void acknowledge(PhaseDone done) {
            pool.execute(() -> {
                if (stream == this) {
                    call.sendMessage(
                            ParticipateRequest.newBuilder().setDone(done).build());
                }
            });
        }

        @Override
        public void onClose(Status status, Metadata trailers) {
            if (stream == this) {
                Status why = status.isOk() ? Status.UNAVAILABLE.withDescription("the stream was ended") : status;
                failed(this, retry.judge(new Failure(endpoint.name(), why, trailers)));
            }
        }
    }
}
