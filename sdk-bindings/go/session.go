package quorate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// look is the longest sleep of a wait. Timers do not count a suspension of the machine, so the clock is read this
// often.
const look = time.Second

// SessionOptions are the options of a session.
type SessionOptions struct {
	// TTL is the time to live: 1 s to 1 h. The session expires when no keepalive arrives for this long. So this is how
	// long others wait for its locks when this program dies, and the longest pause that this program survives. Default:
	// 10 s.
	TTL time.Duration
	// Label is a human-readable label: at most 128 bytes.
	Label string
	// Group is the group of the session, for barriers that wait for a group: at most 128 bytes.
	Group string
	// ProcessID is the id of a process on the agent's machine, such as [os.Getpid]. The agent closes the session as
	// soon as this process ends.
	ProcessID uint32
}

// Session is a session, which the SDK keeps alive through any agent. Close it.
//
// A session holds bindings, locks, elections, and places in queues and at barriers. It releases them when it ends: when
// it is closed, or when no keepalive has arrived for its time to live. It survives the loss of agents.
//
// Act on a lock only while [Session.IsValid] returns true. The time counts from when the last answered keepalive was
// sent, by a clock that includes suspensions of the machine. Nobody else gets the lock before that time has passed.
// Fencing tokens protect against a pause between the check and the write.
type Session struct {
	pool      *pool
	token, id string
	ttl       time.Duration

	lock sync.Mutex
	// heard is when the last answered keepalive was sent.
	heard instant
	// ended is why the session is over: the error of an agent, or that the program closed it.
	ended error
	// changed is closed and replaced when one of the fields above changes.
	changed chan struct{}

	// closing is closed when the first Close has its result, which is in closeErr.
	closing  chan struct{}
	closeErr error

	// ctx ends when the session is over or the client is closed.
	ctx     context.Context
	stop    context.CancelFunc
	working sync.WaitGroup
	queues  queues
}

// OpenSession opens a session, and keeps it alive, also after the context has ended. If an attempt is repeated, the
// session is still opened once.
//
// Errors: [ErrBadRequest] if a value is out of range, [ErrLimitReached] if there are too many sessions, [ErrNotServed]
// if coordination is unavailable.
func (c *Client) OpenSession(ctx context.Context, options SessionOptions) (*Session, error) {
	if options.TTL == 0 {
		options.TTL = 10 * time.Second
	}
	request := &v1.OpenSessionRequest{
		Ttl:       durationpb.New(options.TTL),
		Label:     options.Label,
		Group:     options.Group,
		ProcessId: options.ProcessID,
		RequestId: requestID(),
	}
	sent := now()
	opened, err := ask(ctx, c.pool, func(ctx context.Context, stubs *Stubs) (*v1.OpenSessionResponse, error) {
		return stubs.Sessions.OpenSession(ctx, request)
	})
	if err != nil {
		return nil, err
	}
	return newSession(c.pool, opened.GetSession(), opened.GetSessionId(), opened.GetTtl().AsDuration(), sent), nil
}

// ResumeSession resumes a session that another program opened, or this program before a restart, and keeps it alive.
// The token is the [Session.Token] of the session.
//
// Errors: [ErrSessionEnded] if the session was closed or has expired, [ErrSessionUnknown] if this cluster never had
// such a session, [ErrSessionTokenWrong] if the token is not that of the session.
func (c *Client) ResumeSession(ctx context.Context, token string) (*Session, error) {
	sent := now()
	kept, err := ask(ctx, c.pool, func(ctx context.Context, stubs *Stubs) (*v1.KeepAliveResponse, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := stubs.Sessions.KeepAlive(ctx)
		if err != nil {
			return nil, err
		}
		// If the stream has failed, Recv returns the error.
		_ = stream.Send(&v1.KeepAliveRequest{Session: token})
		return stream.Recv()
	})
	if err != nil {
		return nil, err
	}
	return newSession(c.pool, token, kept.GetSessionId(), kept.GetTtl().AsDuration(), sent), nil
}

func newSession(pool *pool, token, id string, ttl time.Duration, sent instant) *Session {
	ctx, stop := context.WithCancel(pool.ctx)
	session := &Session{
		pool: pool, token: token, id: id, ttl: ttl, heard: sent, changed: make(chan struct{}), ctx: ctx, stop: stop,
	}
	session.working.Go(func() { session.keep(ctx) })
	return session
}

// ID returns the public id of the session. It is not a secret.
func (s *Session) ID() string { return s.id }

// Token returns the secret of the session. Anyone who has it can act for the session, and resume it.
func (s *Session) Token() string { return s.token }

// TTL returns the time to live. The session expires when no keepalive arrives for this long.
func (s *Session) TTL() time.Duration { return s.ttl }

// Left returns for how long the session certainly lives if no further keepalive is answered; 0 if that is not known.
func (s *Session) Left() time.Duration {
	left, _, _ := s.state()
	return left
}

// IsValid tells whether the program may act on the locks of the session now. It never returns true for too long.
func (s *Session) IsValid() bool { return s.Left() > 0 }

// state returns how long the session certainly lives, a channel that is closed when that changes, and why the session
// is over.
func (s *Session) state() (left time.Duration, changed <-chan struct{}, ended error) {
	s.lock.Lock()
	defer s.lock.Unlock()
	if s.ended == nil {
		left = max(0, s.ttl-s.heard.passed())
	}
	return left, s.changed, s.ended
}

func (s *Session) change(change func()) {
	s.lock.Lock()
	defer s.lock.Unlock()
	change()
	close(s.changed)
	s.changed = make(chan struct{})
}

// WaitLost waits until the session is over, or until less than margin of its time is left. It returns the reason: the
// error of an agent, such as [ErrSessionEnded]; [ErrSilent] if no agent kept the session alive in time; [ErrClosed] if
// this program closed it; or the error of the context.
//
// Use the margin to stop work that needs the session. Two of three keepalives may fail before less than a third of the
// time is left. After a suspension of the machine, this call may return up to 1 s late; [Session.IsValid] does not.
func (s *Session) WaitLost(ctx context.Context, margin time.Duration) error {
	for {
		left, changed, ended := s.state()
		if ended != nil {
			return ended
		}
		if left -= margin; left <= 0 {
			return ErrSilent
		}
		timer := time.NewTimer(min(left, look))
		select {
		case <-timer.C:
		case <-changed:
		case <-ctx.Done():
		}
		timer.Stop()
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// Context returns a context for work that needs the session. It is canceled when [Session.WaitLost] would return, with
// that error as the cause, and when the parent is canceled. Call the function when the work is done.
func (s *Session) Context(parent context.Context, margin time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	s.lock.Lock()
	defer s.lock.Unlock()
	if s.ended != nil {
		cancel(s.ended)
	} else {
		s.working.Go(func() { cancel(s.WaitLost(ctx, margin)) })
	}
	return ctx, func() { cancel(context.Canceled) }
}

// Close ends the session, and releases everything that it holds. This takes 5 s at most, and works even if the context
// has already ended. A second call returns the result of the first one.
func (s *Session) Close(ctx context.Context) error {
	s.lock.Lock()
	isFirst := s.closing == nil && s.ended == nil
	if isFirst {
		s.closing = make(chan struct{})
	}
	closing := s.closing
	s.lock.Unlock()
	if closing == nil {
		_ = s.end()
		return nil
	}
	if !isFirst {
		<-closing
		return s.closeErr
	}
	defer close(closing)
	_ = s.end()
	limit := s.pool.options.CallTimeout
	if ctx.Err() != nil {
		limit = min(limit, 5*time.Second)
	} else if end, ok := ctx.Deadline(); ok {
		limit = min(limit, max(time.Until(end), grace))
	}
	request := &v1.CloseSessionRequest{Session: s.token}
	invoke := func(ctx context.Context, stubs *Stubs) (*v1.CloseSessionResponse, error) {
		return stubs.Sessions.CloseSession(ctx, request)
	}
	_, s.closeErr = call(context.WithoutCancel(ctx), s.pool, limit, kind{}, invoke)
	return s.closeErr
}

// refusal returns why the session is over; nil if it is not known to be over.
func (s *Session) refusal() error {
	_, _, ended := s.state()
	if errors.Is(ended, ErrClosed) {
		why := fmt.Sprintf("this program does not use session %s any more", s.id)
		refused := &RefusedError{Code: codes.FailedPrecondition, Message: why, Reason: ErrSessionEnded}
		return fmt.Errorf("%w: %w", ErrClosed, refused)
	}
	return ended
}

// overWhy returns why the calls of the session ended: the session is over, or the client is closed.
func (s *Session) overWhy() error { return cmp.Or(s.refusal(), ErrClosed) }

// work runs a function in the background until the session is over. It returns false if the session is over already.
// The function gets the values of a context, such as a trace, but not its end.
func (s *Session) work(values context.Context, work func(context.Context)) bool {
	s.lock.Lock()
	defer s.lock.Unlock()
	if s.ended != nil {
		return false
	}
	s.working.Go(func() {
		ctx, cancel := context.WithCancel(context.WithoutCancel(values))
		defer cancel()
		defer context.AfterFunc(s.ctx, cancel)()
		work(ctx)
	})
	return true
}

// Detach stops the keepalives, and returns the token. Another program can resume the session until its time to live is
// over.
func (s *Session) Detach() string {
	_ = s.end()
	return s.token
}

// end ends the calls of the session. It returns why the session was over before, if it was.
func (s *Session) end() (before error) {
	s.change(func() {
		before = s.ended
		s.ended = cmp.Or(s.ended, ErrClosed)
	})
	s.stop()
	s.working.Wait()
	return before
}

// keep sends keepalives until an agent reports that the session is over.
func (s *Session) keep(ctx context.Context) {
	rotation := newRotation(len(s.pool.stubs), int(s.pool.preferred.Load()))
	pace, retry := s.ttl/3, s.pool.newKeyRetry()
	log, wasValid := s.pool.options.Logger.With("session", s.id), true
	if pause(ctx, pace) != nil {
		return
	}
	for {
		next := rotation.step()
		if pause(ctx, min(next.pause, pace)) != nil {
			return
		}
		stubs := s.pool.stubs[next.index]
		retry.begin()
		heard, err := s.keepAt(ctx, next.index, pace)
		if heard {
			rotation.reset()
		}
		if ctx.Err() != nil {
			return
		}
		if failure := retry.failed(stubs.Endpoint, err); failure.isFinal() {
			log.Warn("session lost", "error", failure.refused())
			s.change(func() { s.ended = cmp.Or(s.ended, failure.refused()) })
			s.stop()
			return
		}
		if errors.Is(err, ErrSilent) {
			s.pool.avoid(next.index)
		}
		log.Debug("session not renewed, trying the next agent", "endpoint", stubs.Endpoint, "error", err)
		if isValid := s.IsValid(); isValid != wasValid {
			wasValid = isValid
			if !isValid {
				log.Warn("session not renewed in time, it may be lost")
			}
		}
	}
}

// keepAt sends keepalives to one agent until that fails. It returns whether any was answered.
func (s *Session) keepAt(ctx context.Context, index int, pace time.Duration) (heard bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	var reading sync.WaitGroup
	defer reading.Wait()
	defer cancel()
	stream, err := s.pool.stubs[index].Sessions.KeepAlive(ctx)
	if err != nil {
		return false, err
	}
	answers := make(chan error)
	reading.Go(func() {
		for err := error(nil); err == nil; {
			_, err = stream.Recv()
			select {
			case answers <- err:
			case <-ctx.Done():
				return
			}
		}
	})
	for {
		sent := now()
		// If the stream has failed, Recv returns the error.
		_ = stream.Send(&v1.KeepAliveRequest{Session: s.token})
		if err := answered(ctx, s.pool.probes[index], answers, pace); err != nil {
			return heard, err
		}
		heard = true
		s.change(func() { s.heard = sent })
		// Any message before the next keepalive is the end of the stream: the session is over, or the agent is
		// stopping.
		select {
		case err := <-answers:
			return heard, err
		case <-time.After(pace):
		}
	}
}

// answered waits for the answer to a keepalive, until the limit is over or the agent stops responding.
func answered(ctx context.Context, probe *probe, answers <-chan error, limit time.Duration) error {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	guarded, done := probe.guard(limited, nil)
	defer done()
	select {
	case err := <-answers:
		return err
	case <-guarded.Done():
		return ErrSilent
	}
}
