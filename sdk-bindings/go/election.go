package quorate

import (
	"context"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// Election is an election that a session can join. The candidate that joined first leads, with a fencing [Token]. When
// it resigns or its session ends, the next one leads.
//
// Election objects of one session for the same path wait for each other. Goroutines that share an Election must use
// [Election.Do] to exclude each other: [Election.Campaign] returns the same token to all of them.
type Election struct {
	grant
	value []byte
}

// Election makes an election that this session can join, with a value that others can read while it leads. It sends
// nothing.
func (s *Session) Election(path string, value []byte) *Election {
	return &Election{grant{session: s, at: place{v1.NameKind_NAME_KIND_ELECTION, path}}, value}
}

// IsLeader tells whether this object leads and may act as the leader now. It never returns true for too long.
func (e *Election) IsLeader() bool { return e.valid() }

// Campaign joins the election, and waits until the session leads or the context ends. An object that already leads gets
// the same token again. When the context ends, the session leaves the election before Campaign returns or, if no agent
// answers for 1 s, in the background.
//
// Errors: [ErrNotGranted], which is also a [context.DeadlineExceeded], if another session led all the time;
// [context.DeadlineExceeded] alone if no agent answered; [ErrSessionEnded] or another session error if the session is
// over; [ErrNameMismatch] if the path has another use, such as a lock.
func (e *Election) Campaign(ctx context.Context) (Token, error) {
	return e.CampaignWith(ctx, WaitOptions{})
}

// CampaignWith is [Election.Campaign] with options.
func (e *Election) CampaignWith(ctx context.Context, options WaitOptions) (Token, error) {
	return e.campaign(ctx, e.entry(false, false), visit[granted]{keep: options.KeepPlace})
}

func (e *Election) campaign(ctx context.Context, one *entry, how visit[granted]) (Token, error) {
	request := &v1.CampaignRequest{Session: e.session.token, Path: e.at.path, Value: e.value, RequestId: requestID()}
	how.why = "others lead"
	how.ask = func(ctx context.Context, stubs *Stubs) (granted, error) {
		return stubs.Elections.Campaign(ctx, request)
	}
	how.leave = withdraw(how.ask, e.resign(Token{}), e.isFree)
	return e.take(ctx, one, how)
}

func (e *Election) isFree(ctx context.Context, stubs *Stubs) bool {
	election, err := stubs.Elections.GetLeader(ctx, &v1.GetLeaderRequest{Path: e.at.path, Consistency: Latest})
	return err == nil && election.GetLeader() == nil
}

func (e *Election) resign(Token) withdrawal {
	return releasing(func(ctx context.Context, stubs *Stubs, id string) error {
		_, err := stubs.Elections.Resign(ctx, &v1.ResignRequest{
			Session: e.session.token, Path: e.at.path, RequestId: id, RequestAge: requestAge(ctx),
		})
		return err
	})
}

// Proclaim changes the value that others can read while this session leads. The call is safe to repeat.
//
// Errors: [ErrNameNotHeld] if the session does not lead.
func (e *Election) Proclaim(ctx context.Context, value []byte) error {
	id := requestID()
	_, err := ask(ctx, e.session.pool, func(ctx context.Context, stubs *Stubs) (*v1.ProclaimResponse, error) {
		return stubs.Elections.Proclaim(ctx, &v1.ProclaimRequest{
			Session: e.session.token, Path: e.at.path, Value: value, RequestId: id, RequestAge: requestAge(ctx),
		})
	})
	return err
}

// Resign resigns, or leaves the election, also if the context has already ended. If no agent answers within 1 s, or
// the outcome is unknown, it continues in the background. The call is safe to repeat.
//
// Errors: [ErrNameNotHeld] if this object neither leads nor is a candidate.
func (e *Election) Resign(ctx context.Context) error { return e.giveUp(ctx, e.resign) }

// Do joins the election, calls act when the session leads, and resigns, also after a panic. The context of act is
// canceled when the session is lost, or has less than a sixth of its time left. Calls of Do with the same Election wait
// for each other. So do not call Do inside itself, or while the same goroutine leads by [Election.Campaign].
func (e *Election) Do(ctx context.Context, act func(ctx context.Context, token Token) error) error {
	one := e.entry(true, false)
	take := func() (Token, error) { return e.campaign(ctx, one, visit[granted]{}) }
	return e.during(ctx, one, take, e.resign, act)
}
