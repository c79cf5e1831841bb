package quorate

import (
	"context"
	"errors"
	"sync"
	"time"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// Cache is a local copy of the values or names with a prefix. It keeps itself current in the background, through
// outages of any length, and never shows part of a transaction or snapshot. It is safe for concurrent use. Readers
// share its messages, and must not modify them. Close it.
type Cache[E any] struct {
	stop context.CancelFunc
	// loaded is closed after the first snapshot, and done when the cache has ended.
	loaded, done chan struct{}

	lock     sync.RWMutex
	table    table[E]
	revision uint64
	stale    bool
	err      error
	changed  chan struct{}
}

// Cache returns a local copy of the values with a prefix. It waits for the first snapshot until the context ends or,
// if that has no deadline, for [Options.CallTimeout]. The cache outlives the context.
func (v *Values) Cache(ctx context.Context, prefix string) (*Cache[*v1.Value], error) {
	values := valueTable{}
	return openCache(ctx, v.Watch(prefix, WatchOptions{}), values, values.apply)
}

// Cache returns a local copy of the names with a prefix, each with its bindings in the order of their tokens. It waits
// like [Values.Cache].
func (n *Names) Cache(ctx context.Context, prefix string) (*Cache[[]*v1.Binding], error) {
	names := nameTable{}
	return openCache(ctx, n.Watch(prefix, WatchOptions{}), names, names.apply)
}

// Get returns the entry of a path; nil if there is none.
func (c *Cache[E]) Get(path string) E {
	c.lock.RLock()
	defer c.lock.RUnlock()
	return c.table.get(path)
}

// Snapshot returns a copy of all entries by path, and their revision.
func (c *Cache[E]) Snapshot() (entries map[string]E, revision uint64) {
	c.lock.RLock()
	defer c.lock.RUnlock()
	return c.table.all(), c.revision
}

// Revision returns the revision that the cache shows.
func (c *Cache[E]) Revision() uint64 {
	c.lock.RLock()
	defer c.lock.RUnlock()
	return c.revision
}

// Stale tells whether the entries may be out of date: the cache has no stream, its agent is cut off, or it has ended.
func (c *Cache[E]) Stale() bool {
	c.lock.RLock()
	defer c.lock.RUnlock()
	return c.stale
}

// Err returns why the cache has ended, such as [ErrClosed] or [ErrAccessDenied]; nil while it runs.
func (c *Cache[E]) Err() error {
	c.lock.RLock()
	defer c.lock.RUnlock()
	return c.err
}

// Changed returns a channel that is closed at the next change of the entries or of [Cache.Stale]. To miss no change,
// call it before you read. After the end of the cache, the channel is always closed: check [Cache.Err].
func (c *Cache[E]) Changed() <-chan struct{} {
	c.lock.RLock()
	defer c.lock.RUnlock()
	return c.changed
}

// Close ends the cache, and waits until its goroutines have ended. The last entries stay readable.
func (c *Cache[E]) Close() {
	c.stop()
	<-c.done
}

func openCache[M, E any](ctx context.Context, watch *Watch[M], entries table[E], apply func(*M) bool) (*Cache[E], error) {
	limit := watch.pool.options.CallTimeout
	if end, ok := ctx.Deadline(); ok {
		limit = time.Until(end)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	c := &Cache[E]{
		stop: watch.stop, table: entries, stale: true,
		loaded: make(chan struct{}), done: make(chan struct{}), changed: make(chan struct{}),
	}
	watch.onDrop = c.markStale
	go func() {
		err := feed(c, watch, apply)
		watch.Close()
		c.end(err)
	}()
	select {
	case <-c.loaded:
		return c, nil
	case <-c.done:
		return nil, c.Err()
	case <-ctx.Done():
	}
	c.Close()
	if errors.Is(ctx.Err(), context.Canceled) {
		return nil, ctx.Err()
	}
	return nil, &DeadlineError{Limit: limit, Tried: watch.resume.tried}
}

// feed applies the batches of a watch to a cache, until the watch ends.
func feed[M, E any](c *Cache[E], watch *Watch[M], apply func(*M) bool) error {
	markLoaded := sync.OnceFunc(func() { close(c.loaded) })
	for {
		batch, err := watch.receive(watch.ctx)
		switch {
		case watch.ctx.Err() != nil:
			return ErrClosed
		case err != nil:
			return err
		case len(batch) > 0 && cursorOf(batch[len(batch)-1]) != "":
			if applyBatch(c, batch, apply) {
				markLoaded()
			}
		case watch.Stale():
			c.markStale()
		}
	}
}

func applyBatch[M, E any](c *Cache[E], batch []*M, apply func(*M) bool) (hasChanged bool) {
	c.lock.Lock()
	defer c.lock.Unlock()
	for _, message := range batch {
		hasChanged = apply(message) || hasChanged
	}
	header := headerOf(batch[len(batch)-1])
	if hasChanged || header.GetStale() != c.stale {
		c.notify()
	}
	c.revision, c.stale = header.GetRevision(), header.GetStale()
	return hasChanged
}

func (c *Cache[E]) markStale() {
	c.lock.Lock()
	defer c.lock.Unlock()
	if !c.stale {
		c.stale = true
		c.notify()
	}
}

func (c *Cache[E]) notify() {
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *Cache[E]) end(err error) {
	c.lock.Lock()
	defer c.lock.Unlock()
	c.stale, c.err = true, err
	close(c.changed)
	close(c.done)
}
