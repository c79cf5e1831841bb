package quorate

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// LockOptions are options of a lock. The zero value is an exclusive lock.
type LockOptions struct {
	// Mode is [Exclusive], [Shared] or [Counted]. Default: [Exclusive].
	Mode v1.NameMode
	// Limit is the maximum number of holders of a [Counted] lock. All sessions must give the same number.
	Limit uint32
	// Value is a value that others can read while the session holds the lock: at most 64 KiB.
	Value []byte
	// Delay is how long the lock is kept free after the session expires: 0 to 60 s.
	Delay time.Duration
}

// Modes of a lock.
const (
	// Exclusive: one session holds the lock.
	Exclusive = v1.NameMode_NAME_MODE_EXCLUSIVE
	// Shared: any number of sessions hold the lock together.
	Shared = v1.NameMode_NAME_MODE_SHARED
	// Counted: up to Limit sessions hold the lock together.
	Counted = v1.NameMode_NAME_MODE_COUNTED
)

// Lock is a lock of a session.
//
// Sessions get the lock in the order in which they asked for it. Every grant has a fencing [Token]. The lock is lost
// when the session is lost, so check [Lock.IsValid] before you act.
//
// Lock objects of one session for the same path wait for each other. Goroutines that share a Lock must use [Lock.Do] to
// exclude each other: [Lock.Acquire] returns the same token to all of them.
type Lock struct {
	grant
	claim *v1.LockClaim
}

// Lock makes a lock of this session. It sends nothing: acquire the lock to get it.
func (s *Session) Lock(path string, options LockOptions) *Lock {
	if options.Mode == v1.NameMode_NAME_MODE_UNSPECIFIED {
		options.Mode = Exclusive
	}
	claim := &v1.LockClaim{Path: path, Mode: options.Mode, Limit: options.Limit, Value: options.Value}
	if options.Delay != 0 {
		claim.Delay = durationpb.New(options.Delay)
	}
	return &Lock{grant{session: s, at: place{v1.NameKind_NAME_KIND_LOCK, path}}, claim}
}

// IsValid tells whether this object holds the lock and the program may act on it now. It never returns true for too
// long.
func (l *Lock) IsValid() bool { return l.valid() }

// Acquire acquires the lock, and waits for it until the context ends. An object that already holds the lock gets the
// same token again. When the context ends, the session leaves the queue before Acquire returns or, if no agent answers
// for 1 s, in the background.
//
// Errors: [ErrNotGranted], which is also a [context.DeadlineExceeded], if another session held the lock all the time;
// [context.DeadlineExceeded] alone if no agent answered; [ErrSessionEnded] or another session error if the session is
// over; [ErrNameMismatch] if the path has another use, such as an election, or another mode; [ErrLimitReached] if the
// queue is full.
func (l *Lock) Acquire(ctx context.Context) (Token, error) { return l.AcquireWith(ctx, WaitOptions{}) }

// AcquireWith is [Lock.Acquire] with options.
func (l *Lock) AcquireWith(ctx context.Context, options WaitOptions) (Token, error) {
	return l.acquire(ctx, l.entry(false, l.isShared()), visit[granted]{keep: options.KeepPlace})
}

// TryAcquire acquires the lock if it is free. Otherwise held is false, and the session does not join the queue.
func (l *Lock) TryAcquire(ctx context.Context) (token Token, held bool, err error) {
	token, err = l.acquire(ctx, l.entry(false, l.isShared()), visit[granted]{try: true})
	if errors.Is(err, ErrNameHeld) || errors.Is(err, ErrNameDelayed) || errors.Is(err, errNotFree) {
		return Token{}, false, nil
	}
	return token, err == nil, err
}

func (l *Lock) isShared() bool { return l.claim.GetMode() == Shared }

func (l *Lock) acquire(ctx context.Context, one *entry, how visit[granted]) (Token, error) {
	id := requestID()
	request := func(noWait bool) func(context.Context, *Stubs) (granted, error) {
		claim := &v1.LockClaim{
			Path: l.at.path, Mode: l.claim.GetMode(), Limit: l.claim.GetLimit(), Value: l.claim.GetValue(),
			Delay: l.claim.GetDelay(), NoWait: noWait,
		}
		request := &v1.AcquireLockRequest{Session: l.session.token, Claim: claim, RequestId: id}
		return func(ctx context.Context, stubs *Stubs) (granted, error) { return stubs.Locks.AcquireLock(ctx, request) }
	}
	how.why = "others hold the lock"
	how.ask = request(how.try)
	how.leave = withdraw(request(false), l.release(Token{}), l.isFree)
	return l.take(ctx, one, how)
}

func (l *Lock) isFree(ctx context.Context, stubs *Stubs) bool {
	lock, err := stubs.Locks.GetLock(ctx, &v1.GetLockRequest{Path: l.at.path, Consistency: Latest})
	return err == nil && len(lock.GetHolders()) == 0 && !lock.GetDelayed()
}

// release makes the call that releases a grant with this token. The zero token releases any grant.
func (l *Lock) release(token Token) withdrawal {
	return releasing(func(ctx context.Context, stubs *Stubs, id string) error {
		request := &v1.ReleaseLockRequest{Session: l.session.token, Path: l.at.path, RequestId: id, RequestAge: requestAge(ctx)}
		if token != (Token{}) {
			request.Token = token.Proto()
		}
		_, err := stubs.Locks.ReleaseLock(ctx, request)
		return err
	})
}

// Release releases the lock, or leaves the queue, also if the context has already ended. If no agent answers within 1
// s, or the outcome is unknown, it continues in the background. The call is safe to repeat.
//
// Errors: [ErrNameNotHeld] if this object neither holds the lock nor waits for it; [ErrSessionEnded] or another session
// error if the session is over, and has lost the lock: another session may hold it already.
func (l *Lock) Release(ctx context.Context) error { return l.giveUp(ctx, l.release) }

// Do acquires the lock, calls act, and releases the lock, also after a panic. The context of act is canceled when the
// session is lost, or has less than a sixth of its time left. Calls of Do with the same Lock wait for each other,
// unless the lock is shared. So do not call Do inside itself, or while the same goroutine holds the lock by
// [Lock.Acquire].
func (l *Lock) Do(ctx context.Context, act func(ctx context.Context, token Token) error) error {
	one := l.entry(true, l.isShared())
	take := func() (Token, error) { return l.acquire(ctx, one, visit[granted]{}) }
	return l.during(ctx, one, take, l.release, act)
}
