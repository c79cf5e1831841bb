package quorate

import "sync"

// group has goroutines that their owner waits for at its end. Unlike a [sync.WaitGroup], it may be asked to start one
// during or after that wait.
type group struct {
	lock     sync.Mutex
	isClosed bool
	running  sync.WaitGroup
}

// start runs a function in a goroutine. It returns false instead if the group is closed.
func (g *group) start(run func()) bool {
	g.lock.Lock()
	defer g.lock.Unlock()
	if !g.isClosed {
		g.running.Go(run)
	}
	return !g.isClosed
}

// close waits until all goroutines have ended.
func (g *group) close() {
	g.lock.Lock()
	g.isClosed = true
	g.lock.Unlock()
	g.running.Wait()
}
