package quorate

import (
	"fmt"
	"time"
)

const (
	// lastedAfter is how long an attempt must last for a cut to cost no round and no pause.
	lastedAfter = 500 * time.Millisecond
	// early is how long before its limit an agent may end an attempt.
	early = 100 * time.Millisecond
)

// A plan has the attempts of one call over several endpoints, and decides which error ends the call. It does no IO.
type plan struct {
	options *Options
	route   route
	// limit is the maximum time for all attempts; 0 for no limit.
	limit  time.Duration
	end    time.Time
	share  time.Duration
	waits  bool
	repeat bool
	tried  tries
	// uncertainty is that of the failed attempts.
	uncertainty uncertainty
	// started and attemptLimit describe the last attempt. wasCut tells whether it lasted, and then lost its connection.
	started      time.Time
	attemptLimit time.Duration
	wasCut       bool
}

// kind describes a call.
type kind struct {
	// waits tells whether the call waits for other sessions. An attempt may then use all the remaining time.
	waits bool
	// once tells whether the call is not safe to repeat.
	once bool
}

// attempt is the next attempt.
type attempt struct {
	index int
	pause time.Duration
	// limit is the maximum time for the attempt; 0 for no limit.
	limit time.Duration
}

func newPlan(options *Options, first int, limit time.Duration, what kind) plan {
	p := plan{
		options: options, route: newRoute(len(options.Endpoints), first, options.RequireQuorum), limit: limit,
		waits: what.waits, repeat: !what.once,
	}
	if limit > 0 {
		p.end = time.Now().Add(limit)
		if !what.waits {
			p.share = options.share(limit)
		}
	}
	return p
}

// step returns the next attempt, or the error that ends the call.
func (p *plan) step() (attempt, error) {
	next := p.route.step()
	p.started = time.Now().Add(next.pause)
	if p.limit == 0 {
		return attempt{index: next.index, pause: next.pause}, nil
	}
	left := time.Until(p.end) - next.pause
	silent := anySilent(p.tried)
	// A call that waits for other sessions also waits for agents that do not respond, so only the time limits it, and
	// not the number of rounds.
	if left <= 0 || next.rounds >= p.options.Rounds && !(p.waits && silent) {
		if left <= 0 && (len(p.tried) == 0 || silent || p.wasCut) {
			return attempt{}, &DeadlineError{Limit: p.limit, Tried: p.tried}
		}
		return attempt{}, &UnavailableError{Tried: p.tried}
	}
	p.attemptLimit = left
	if p.share > 0 {
		p.attemptLimit = min(left, p.share)
	}
	return attempt{next.index, next.pause, p.attemptLimit}, nil
}

// searchLimit returns the maximum time for a search for a current agent. It leaves time for the attempt after it.
func (p *plan) searchLimit() time.Duration {
	if p.limit == 0 {
		return searchTime
	}
	return min(searchTime, time.Until(p.end)/2)
}

// failed records a failed attempt. It returns an error if that ends the call. After a STALE refusal, search tells
// whether to search for a current agent, and to tell the route the result.
func (p *plan) failed(f failure) (search bool, err error) {
	lasted := time.Since(p.started)
	p.wasCut = f.isCut() && f.wasSent() && lasted >= lastedAfter && (p.limit == 0 || lasted < p.attemptLimit-early)
	if f.isKeyRenewed {
		p.route.repeat()
		return false, nil
	}
	if f.Reason == ErrStale && p.route.requiresQuorum() {
		if p.route.strict {
			p.tried.note(f.tried())
		}
		return p.route.refused(), nil
	}
	if !f.mayPass() && !(p.repeat && f.isCut()) {
		return false, f.refused()
	}
	if !p.repeat && f.wasSent() {
		return false, fmt.Errorf("%w: %v", ErrConnectionLost, triedList{f.tried()})
	}
	p.tried.note(f.tried())
	if p.wasCut {
		p.route.rotation.reset()
	}
	return false, nil
}

func anySilent(tried []Tried) bool {
	for _, one := range tried {
		if one.Silent {
			return true
		}
	}
	return false
}

// goodAfter is how long a stream must last for the next attempt to follow without a pause.
const goodAfter = 2 * time.Second

// resume is the state of a watch between its streams: its cursor, the next endpoint, and since when it has had no
// message.
type resume struct {
	cursor      string
	stale       bool
	route       route
	giveUpAfter time.Duration
	tried       tries
	cutOff      time.Time
	opened      time.Time
	lastSearch  time.Time
	// openings is the number of streams that were opened since the last complete batch.
	openings int
}

func newResume(endpoints, first int, strict bool, options WatchOptions) resume {
	return resume{
		cursor: options.Cursor, route: newRoute(endpoints, first, strict), giveUpAfter: options.GiveUpAfter,
		cutOff: time.Now(),
	}
}

// step returns the next attempt to open a stream, or the error that ends the watch.
func (r *resume) step() (turn, error) {
	isMove := r.route.isMoving
	next := r.route.step()
	if !isMove && r.giveUpAfter > 0 && len(r.tried) > 0 && time.Since(r.cutOff)+next.pause >= r.giveUpAfter {
		return next, &UnavailableError{Tried: r.tried}
	}
	return next, nil
}

// open records that a stream is being opened. It returns whether to probe the agent from the start. That is so only in
// the first round over the endpoints, so that a slow link still delivers a first batch in the second.
func (r *resume) open() (isProbed bool) {
	r.opened = time.Now()
	r.openings++
	return r.openings <= r.route.rotation.endpoints
}

// received records a message, and its cursor if it has one. It returns whether to search for a current agent.
func (r *resume) received(cursor string, stale bool) (search bool) {
	r.tried, r.route.refusals, r.stale = nil, 0, stale
	if cursor != "" {
		r.cursor = cursor
	}
	return stale && r.route.hasFallenBack && time.Since(r.lastSearch) >= searchTime
}

// searched records the result of a search: the index of a current agent, or notFound.
func (r *resume) searched(found int) {
	r.lastSearch = time.Now()
	r.route.searched(found)
}

// failed records a stream that failed, or could not be opened. It returns whether to search for a current agent, or the
// error that ends the watch.
func (r *resume) failed(f failure) (search bool, err error) {
	if f.isFinal() {
		return false, f.refused()
	}
	if f.isKeyRenewed {
		r.route.repeat()
		return false, nil
	}
	isRefusal := f.Reason == ErrStale && r.route.requiresQuorum()
	if r.route.strict || !isRefusal {
		r.ended(f.tried())
	}
	return isRefusal && r.route.refused(), nil
}

// ended records that an agent ended the stream without an error.
func (r *resume) ended(one Tried) {
	if len(r.tried) == 0 {
		r.cutOff = time.Now()
	}
	if time.Since(r.opened) >= goodAfter {
		r.route.rotation.reset()
	}
	r.route.hasFallenBack = false
	r.stale = r.stale || one.Silent
	r.tried.note(one)
}
