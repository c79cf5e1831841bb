package quorate

import (
	"context"
	"slices"
	"sync"
	"time"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// queues has a first-in-first-out queue for each name and barrier that a session uses.
//
// Agents grant a lock to a session. Without these queues, all goroutines of that session would hold it at once. An
// entry leaves its queue when an agent has confirmed the release, and not before.
//
//	waiting --all before it are gone--> asking --granted--> holding --released--> leaving --confirmed--> over
//	                                       +------timeout, cancellation, revoked-----^
type queues struct {
	lock  sync.Mutex
	lines map[place][]*entry
}

// place is a name or a barrier. Barriers have no kind.
type place struct {
	kind v1.NameKind
	path string
}

type entryState int

const (
	waiting entryState = iota
	asking
	holding
	leaving
	over
	// The same object already holds the name with another entry.
	merged
)

// entry is one use of a name. The lock of its queues guards all fields that change.
type entry struct {
	at place
	// owner is the lock or election object; nil for a barrier.
	owner *grant
	// scoped tells whether the entry belongs to a call of Do.
	scoped bool
	// joint tells whether other joint entries are admitted at the same time.
	joint bool

	state entryState
	token Token
	// called is closed when the entry no longer waits.
	called chan struct{}
	// isStuck tells whether the entry gave up behind a release that no agent had confirmed.
	isStuck bool
	// revoke cancels the call of the entry from another goroutine; revoked tells that this has happened.
	revoke  context.CancelFunc
	revoked bool
	// err is the result of the release. told is closed when there is a first result, and gone when the release has
	// ended.
	err        error
	told, gone chan struct{}
	isTold     bool
}

func newEntry(at place, owner *grant, scoped, joint bool) *entry {
	return &entry{
		at: at, owner: owner, scoped: scoped, joint: joint, called: make(chan struct{}), told: make(chan struct{}),
		gone: make(chan struct{}), revoke: func() {},
	}
}

// isInside tells whether the entry uses the name, or asks the agents for it.
func (e *entry) isInside() bool { return e.state == asking || e.state == holding }

// enter adds an entry to its queue, and returns its state: waiting, asking, or merged.
func (q *queues) enter(one *entry) entryState {
	q.lock.Lock()
	defer q.lock.Unlock()
	if !one.scoped && q.held(one.at, one.owner) {
		one.state = merged
		return merged
	}
	if q.lines == nil {
		q.lines = map[place][]*entry{}
	}
	q.lines[one.at] = append(q.lines[one.at], one)
	q.admit(one.at)
	return one.state
}

// held tells whether an object holds the name outside of Do.
func (q *queues) held(at place, owner *grant) bool {
	return owner != nil && slices.ContainsFunc(q.lines[at], func(other *entry) bool {
		return other.owner == owner && !other.scoped && other.state == holding
	})
}

// await waits until an entry is admitted, and returns its state. The state is over if the context or the session ended
// before.
func (q *queues) await(ctx, session context.Context, one *entry) entryState {
	select {
	case <-one.called:
	case <-ctx.Done():
	case <-session.Done():
	}
	q.lock.Lock()
	defer q.lock.Unlock()
	if one.state == waiting {
		one.isStuck = q.lines[one.at][0].state == leaving
		q.remove(one)
	}
	return one.state
}

// hold records that the agents granted the name. It returns false if another call has released the entry in the
// meantime.
func (q *queues) hold(one *entry, token Token) bool {
	q.lock.Lock()
	defer q.lock.Unlock()
	if one.revoked {
		return false
	}
	if one.state == merged {
		return true
	}
	one.state, one.token = holding, token
	if one.scoped {
		return true
	}
	// Other calls of the same object get the same token, and one release ends all of them.
	for _, other := range slices.Clone(q.lines[one.at]) {
		if other == one || other.owner != one.owner || other.scoped {
			continue
		}
		switch other.state {
		case waiting:
			q.remove(other)
			other.state = merged
			close(other.called)
		case holding:
			q.remove(other)
		}
	}
	return true
}

// depart starts the release of an entry. It returns true if the agents must release the name as well, because no other
// goroutine uses it.
func (q *queues) depart(one *entry) bool {
	q.lock.Lock()
	defer q.lock.Unlock()
	if !one.isInside() {
		return false
	}
	if slices.ContainsFunc(q.lines[one.at], func(other *entry) bool { return other != one && other.isInside() }) {
		q.remove(one)
		return false
	}
	one.state = leaving
	return true
}

// isRevoked tells whether another call has released the entry.
func (q *queues) isRevoked(one *entry) bool {
	q.lock.Lock()
	defer q.lock.Unlock()
	return one.revoked
}

// tell records an intermediate result of a release.
func (q *queues) tell(one *entry, err error) {
	q.lock.Lock()
	defer q.lock.Unlock()
	one.err = err
	q.know(one)
}

func (q *queues) know(one *entry) {
	if !one.isTold {
		one.isTold = true
		close(one.told)
	}
}

// outcome returns the result of a release as soon as it is known. It waits up to the grace time longer than the
// context.
func (q *queues) outcome(ctx context.Context, one *entry, known <-chan struct{}) error {
	select {
	case <-known:
	case <-ctx.Done():
		timer := time.NewTimer(grace)
		defer timer.Stop()
		select {
		case <-known:
		case <-timer.C:
			// The release continues in the background.
			return ctx.Err()
		}
	}
	q.lock.Lock()
	defer q.lock.Unlock()
	return one.err
}

// end removes an entry, and admits the next ones. err is the result of the release.
func (q *queues) end(one *entry, err error) {
	q.lock.Lock()
	defer q.lock.Unlock()
	one.err = err
	q.remove(one)
}

func (q *queues) remove(one *entry) {
	if one.state == over {
		return
	}
	one.state = over
	q.know(one)
	close(one.gone)
	line := slices.DeleteFunc(q.lines[one.at], func(other *entry) bool { return other == one })
	if len(line) == 0 {
		delete(q.lines, one.at)
		return
	}
	q.lines[one.at] = line
	q.admit(one.at)
}

// admit admits the first entry, and those after it as long as all are joint.
func (q *queues) admit(at place) {
	for index, one := range q.lines[at] {
		if index > 0 {
			before := q.lines[at][index-1]
			if !one.joint || !before.joint || before.state == leaving {
				return
			}
		}
		if one.state == waiting {
			one.state = asking
			close(one.called)
		}
	}
}

// token returns the token with which an object holds the name.
func (q *queues) token(at place, owner *grant) (token Token, held bool) {
	q.lock.Lock()
	defer q.lock.Unlock()
	for _, one := range q.lines[at] {
		if one.owner == owner && one.state == holding {
			return one.token, true
		}
	}
	return Token{}, false
}

// release finds the entry that an object releases: what the object holds itself, or what one of its calls of Do holds,
// or a call that still waits, which is then revoked. An object that never asked for the name releases what another
// object of the session holds. If there is no such entry, anybody tells whether the queue has others.
func (q *queues) release(at place, owner *grant, asked bool) (found *entry, held, anybody bool) {
	q.lock.Lock()
	defer q.lock.Unlock()
	best := 0
	for _, one := range q.lines[at] {
		rank := 0
		switch {
		case one.owner == owner && one.state == holding && !one.scoped:
			rank = 4
		case one.owner == owner && one.state == holding:
			rank = 3
		case one.owner == owner:
			rank = 2
		case !asked && one.state == holding:
			rank = 1
		}
		if rank > best {
			found, best = one, rank
		}
	}
	if found != nil && (found.state == waiting || found.state == asking) {
		found.revoked = true
		found.revoke()
	}
	return found, found != nil && found.state == holding, len(q.lines[at]) > 0
}
