package quorate

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// link is the connection of a participant to the agents. It takes part through one agent after the other.
type link struct {
	pool    *pool
	options *ParticipantOptions
	told    chan<- event
}

type participation = grpc.BidiStreamingClient[v1.ParticipateRequest, v1.ParticipateResponse]

// run takes part until every agent would refuse the program, or the context ends.
func (l *link) run(ctx context.Context) error {
	rotation := newRotation(len(l.pool.stubs), int(l.pool.preferred.Load()))
	retry := l.pool.newKeyRetry()
	for {
		next := rotation.step()
		if err := l.pool.pause(ctx, next.pause); err != nil {
			return err
		}
		begun := time.Now()
		heard, why := l.takePart(ctx, next.index, &retry)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		closed := l.pool.ctx.Err() != nil
		if !closed {
			l.tell(ctx, event{notice: NoticeAway{why.tried()}})
		}
		if heard {
			l.tell(ctx, event{order: &order{phase: v1.Phase_PHASE_PREPARE}})
		}
		switch {
		case closed:
			return ErrClosed
		case why.isFinal():
			return why.refused()
		case heard && time.Since(begun) >= goodAfter:
			rotation.reset()
		}
	}
}

// takePart takes part through one agent until that fails. heard tells whether the agent has sent a message.
func (l *link) takePart(ctx context.Context, index int, retry *keyRetry) (heard bool, why failure) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silent := time.AfterFunc(l.pool.options.CallTimeout, cancel)
	defer silent.Stop()
	stubs := l.pool.stubs[index]
	retry.begin()
	stream, err := l.open(ctx, stubs)
	for err == nil {
		silent.Reset(l.options.IdleTimeout)
		var told *v1.ParticipateResponse
		if told, err = stream.Recv(); err != nil {
			break
		}
		silent.Stop()
		if !heard {
			heard = true
			l.pool.preferred.Store(int64(index))
			l.tell(ctx, event{notice: NoticeJoined{stubs.Endpoint}})
		}
		l.hand(ctx, stream, told)
	}
	if errors.Is(err, io.EOF) {
		err = status.Error(codes.Unavailable, "the stream was ended")
	}
	return heard, retry.failed(stubs.Endpoint, err)
}

// open sends the introduction, and waits until the agent has accepted it.
func (l *link) open(ctx context.Context, stubs *Stubs) (participation, error) {
	stream, err := stubs.Recovery.Participate(ctx)
	if err != nil {
		return nil, err
	}
	// If the stream has failed, Header or Recv returns the error.
	_ = stream.Send(l.options.introduction())
	_, err = stream.Header()
	return stream, err
}

// hand forwards a message of the agent. This version does not know the phases of later versions, so it does not
// acknowledge them.
func (l *link) hand(ctx context.Context, stream participation, told *v1.ParticipateResponse) {
	switch message := told.GetMessage().(type) {
	case *v1.ParticipateResponse_Order:
		epoch, phase := message.Order.GetEpoch(), message.Order.GetPhase()
		if phase < v1.Phase_PHASE_PREPARE || phase > v1.Phase_PHASE_RESUME {
			return
		}
		done := &v1.ParticipateRequest_Done{Done: &v1.PhaseDone{Epoch: epoch, Phase: phase}}
		// If the agent is gone, there is nobody to tell.
		acknowledge := func() { _ = stream.Send(&v1.ParticipateRequest{Message: done}) }
		l.tell(ctx, event{order: &order{phase, epoch, acknowledge}})
	case *v1.ParticipateResponse_Isolated:
		l.tell(ctx, event{notice: NoticeIsolated{message.Isolated.GetPhase()}})
	}
}

func (l *link) tell(ctx context.Context, what event) {
	select {
	case l.told <- what:
	case <-ctx.Done():
	}
}
