package quorate

import "time"

// searchTime is the maximum time for a search for a current agent, and the minimum time between two searches after a
// fallback.
const searchTime = time.Second

// notFound is the result of a search that found no current agent.
const notFound = -1

// route is a rotation with moves, which cost no round and no pause. It decides which attempts require quorum.
//
// A stale agent refuses an attempt that requires quorum. The client then searches for a current agent, and moves there.
// If there is none, it falls back: it repeats the attempt at the stale agent, without the requirement.
type route struct {
	rotation rotation
	// strict forbids the fallback.
	strict bool
	// hasFallenBack tells whether the attempts accept stale data, because no current agent was found.
	hasFallenBack bool
	// refusals is the number of STALE refusals.
	refusals int
	// index is the endpoint of the last attempt or, if isMoving, of the next one.
	index    int
	isMoving bool
}

func newRoute(endpoints, first int, strict bool) route {
	return route{rotation: newRotation(endpoints, first), strict: strict}
}

// requiresQuorum tells whether a stale agent must refuse the attempt.
func (r *route) requiresQuorum() bool {
	return (r.strict || r.rotation.endpoints > 1) && !r.hasFallenBack
}

func (r *route) step() turn {
	if r.isMoving {
		r.isMoving = false
		return r.rotation.jump(r.index)
	}
	next := r.rotation.step()
	r.index = next.index
	return next
}

// repeat makes the next attempt at the same endpoint.
func (r *route) repeat() { r.isMoving = true }

// refused records a STALE refusal. It returns whether to search for a current agent.
func (r *route) refused() bool {
	if r.refusals++; r.refusals < r.rotation.endpoints {
		return true
	}
	r.searched(notFound)
	return false
}

// searched records the result of a search: the index of a current agent, or notFound.
func (r *route) searched(found int) {
	switch {
	case found != notFound:
		r.index, r.isMoving, r.hasFallenBack = found, true, false
	case !r.strict && !r.hasFallenBack:
		r.isMoving, r.hasFallenBack = true, true
	}
}
