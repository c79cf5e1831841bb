package quorate

import (
	"math/rand/v2"
	"time"
)

const (
	leastPause = 50 * time.Millisecond
	mostPause  = 2 * time.Second
)

// rotation is the endless order in which endpoints are tried.
//
// There is no pause within a round over all endpoints, because the next agent may answer at once. The pauses between
// rounds grow, with jitter, so that many clients do not reconnect to a restarted cluster at the same time.
type rotation struct {
	endpoints, next, attempts int
	pause                     time.Duration
}

// turn is the next attempt.
type turn struct {
	// index is the index of the endpoint.
	index int
	// pause is the time to wait before the attempt.
	pause time.Duration
	// rounds is the number of completed rounds over all endpoints.
	rounds int
}

func newRotation(endpoints, first int) rotation {
	return rotation{endpoints: endpoints, next: first, pause: leastPause}
}

func (r *rotation) step() turn {
	next := turn{index: r.next, rounds: r.attempts / r.endpoints}
	if next.rounds > 0 && r.attempts%r.endpoints == 0 {
		next.pause = r.pause + rand.N(r.pause)
		r.pause = min(r.pause*2, mostPause)
	}
	r.next = (r.next + 1) % r.endpoints
	r.attempts++
	return next
}

// jump returns an extra attempt, which has no pause and belongs to no round. The rotation continues after it.
func (r *rotation) jump(index int) turn {
	r.next = (index + 1) % r.endpoints
	return turn{index: index}
}

// reset starts again without a pause, at the endpoint after the last one.
func (r *rotation) reset() { r.attempts, r.pause = 0, leastPause }
