package quorate

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
)

// idle is the time without any message after which an agent counts as gone. Agents send bookmarks more often.
const idle = 15 * time.Second

// ahead is the number of messages that are read ahead. So a fast reader does not wait for another goroutine at each
// message.
const ahead = 16

// WatchOptions are options of a watch. The zero value starts with the current state, and never gives up.
type WatchOptions struct {
	// Cursor resumes after this cursor, which may come from any agent of the cluster. Watches without cursors ignore
	// it.
	Cursor string
	// GiveUpAfter ends the watch with [ErrUnavailable] when no agent has answered for this long. Default: never.
	GiveUpAfter time.Duration
}

// Watch is a stream of messages that continues at any agent: a snapshot first, then changes, and bookmarks while
// nothing changes. Close it.
//
// When the stream breaks or ends, the watch continues after its last message, at the next endpoint. It does so within
// 2 s when its agent stops responding, and after 15 s without a message from an agent that responds otherwise. The next
// agent sends a snapshot with a reason: RESUMED means that there is no gap. LAGGED and HISTORY_DROPPED mean that
// changes are missing, and that the snapshot replaces them. ACCESS_CHANGED replaces the state, too: the client may now
// see other paths. The watch returns all of these messages.
//
// A watch of values or names returns a snapshot or a transaction only when all its messages have arrived, and never
// twice. The last of them has a cursor. The first message of a snapshot has First set.
//
// When its agent is cut off, the watch moves to a current one. If there is none, it stays, and [Watch.Stale] is true.
//
// The watch ends with an error only if every agent would answer the same, such as [ErrBadCursor], or with
// [ErrUnavailable] if [WatchOptions.GiveUpAfter] is set. A slow reader is held back by flow control, and gets a LAGGED
// snapshot if it falls too far behind.
type Watch[M any] struct {
	pool *pool
	open func(context.Context, *Stubs, string) (grpc.ServerStreamingClient[M], error)
	// onDrop, if set, is called when the watch has lost or left its stream. It must not use the watch.
	onDrop func()

	// ctx is canceled when the watch or the client is closed.
	ctx  context.Context
	stop context.CancelFunc

	lock   sync.Mutex
	resume resume
	retry  keyRetry
	reader *reader[M]
	search *search
	// next is the attempt that begins at due. It outlives the context of [Watch.Next], so that short reads make progress.
	next *turn
	due  time.Time
	// ready has the messages of complete batches that the program has not read, and cursor the position before them.
	ready  []*M
	cursor string
}

// search is a search for a current agent. It outlives the context of [Watch.Next], so that short reads make progress.
type search struct {
	done chan struct{}
	// found is the result, when done is closed.
	found int
}

// reader reads one stream.
type reader[M any] struct {
	index    int
	messages chan received[M]
	stop     context.CancelFunc
	reading  sync.WaitGroup
	batcher  batcher[M]
	// silence limits the wait for a message.
	silence *time.Timer
	// abort ends the stream, but not the delivery of what was read. isSilent tells whether the probe has done that.
	abort    context.CancelFunc
	isSilent atomic.Bool
	// leaveProbe is nil until the agent is probed.
	leaveProbe func()
}

type received[M any] struct {
	message *M
	err     error
}

func newWatch[M any](
	pool *pool, options WatchOptions, open func(context.Context, *Stubs, string) (grpc.ServerStreamingClient[M], error),
) *Watch[M] {
	ctx, stop := context.WithCancel(pool.ctx)
	resume := newResume(len(pool.stubs), int(pool.preferred.Load()), pool.options.RequireQuorum, options)
	return &Watch[M]{
		pool: pool, open: open, ctx: ctx, stop: stop, resume: resume, retry: pool.newKeyRetry(), cursor: options.Cursor,
	}
}

// Cursor returns the position after the last message. Another watch, also in another process, can resume there. Empty
// at first.
func (w *Watch[M]) Cursor() string {
	w.lock.Lock()
	defer w.lock.Unlock()
	return w.cursor
}

// Endpoint returns the endpoint that sends the messages; empty while the watch connects.
func (w *Watch[M]) Endpoint() string {
	w.lock.Lock()
	defer w.lock.Unlock()
	if w.reader == nil {
		return ""
	}
	return w.pool.stubs[w.reader.index].Endpoint
}

// Stale tells whether the last message, which may be a bookmark, came from an agent that is cut off or has not joined.
// It is also true from when the agent stops responding until the next message.
func (w *Watch[M]) Stale() bool {
	w.lock.Lock()
	defer w.lock.Unlock()
	return w.resume.stale || w.reader != nil && w.reader.isSilent.Load()
}

// Next returns the next message, and waits for it until the context ends. After that, no message is lost: the next call
// returns it. After [Watch.Close] or [Client.Close], the error is [ErrClosed].
func (w *Watch[M]) Next(ctx context.Context) (*M, error) {
	var batch []*M
	for {
		if message := w.dequeue(batch); message != nil {
			return message, nil
		}
		var err error
		if batch, err = w.receive(ctx); err != nil {
			return nil, err
		}
	}
}

// dequeue appends a batch to the unread messages, and removes the first one; nil if there is none to return.
func (w *Watch[M]) dequeue(batch []*M) *M {
	w.lock.Lock()
	defer w.lock.Unlock()
	w.ready = append(w.ready, batch...)
	if len(w.ready) == 0 || w.ctx.Err() != nil {
		return nil
	}
	message := w.ready[0]
	w.ready[0], w.ready = nil, w.ready[1:]
	w.cursor = cmp.Or(cursorOf(message), w.cursor)
	return message
}

// receive waits for one message or for the end of a stream. It returns the batch that is complete with that, if any.
func (w *Watch[M]) receive(ctx context.Context) ([]*M, error) {
	if err := w.finishSearch(ctx); err != nil {
		return nil, err
	}
	reader, err := w.current(ctx)
	if err != nil {
		return nil, err
	}
	var next received[M]
	select {
	case next = <-reader.messages:
	default:
		next = w.await(ctx, reader)
	}
	// The error of a stream comes only once, so it is taken also after the end of the context.
	if next.err != nil && next.err == ctx.Err() {
		return nil, next.err
	}
	if err := w.take(reader, next); err != nil || next.message == nil {
		return nil, err
	}
	w.pool.noteStaleness(reader.index, headerOf(next.message).GetStale())
	w.lock.Lock()
	defer w.lock.Unlock()
	batch := reader.batcher.add(next.message)
	if len(batch) > 0 {
		w.resume.openings = 0
		w.joinProbe()
	}
	return batch, nil
}

// joinProbe has the open stream, if there is one, end when its agent is silent.
func (w *Watch[M]) joinProbe() {
	if reader := w.reader; reader != nil && reader.leaveProbe == nil {
		reader.leaveProbe = w.pool.probes[reader.index].join(func() {
			reader.isSilent.Store(true)
			reader.abort()
		})
	}
}

// await waits for the next message or error of a stream.
func (w *Watch[M]) await(ctx context.Context, from *reader[M]) received[M] {
	from.silence.Reset(idle)
	select {
	case next := <-from.messages:
		return next
	case <-from.silence.C:
		return received[M]{err: ErrSilent}
	case <-ctx.Done():
		return received[M]{err: ctx.Err()}
	case <-w.ctx.Done():
		return received[M]{err: ErrClosed}
	}
}

// All returns all messages until the context ends, the watch is closed or the loop ends. The last pair may have an
// error.
func (w *Watch[M]) All(ctx context.Context) iter.Seq2[*M, error] {
	return func(yield func(*M, error) bool) {
		for {
			message, err := w.Next(ctx)
			if !yield(message, err) || err != nil {
				return
			}
		}
	}
}

// Close ends the watch, and waits until its goroutines have ended.
func (w *Watch[M]) Close() {
	w.stop()
	w.lock.Lock()
	defer w.lock.Unlock()
	w.drop()
	if w.search != nil {
		<-w.search.done
	}
}

// startSearch starts to search for a current agent, at all endpoints but the stale one.
func (w *Watch[M]) startSearch(stale int) {
	running := &search{done: make(chan struct{})}
	w.search = running
	go func() {
		defer close(running.done)
		running.found = w.pool.findCurrent(w.ctx, stale, searchTime)
	}()
}

// finishSearch waits for the result of the search, if there is one. It leaves the stream if another agent is current.
func (w *Watch[M]) finishSearch(ctx context.Context) error {
	w.lock.Lock()
	running := w.search
	w.lock.Unlock()
	if running == nil {
		return nil
	}
	select {
	case <-running.done:
	case <-ctx.Done():
		return ctx.Err()
	}
	w.lock.Lock()
	defer w.lock.Unlock()
	w.search = nil
	w.resume.searched(running.found)
	if running.found != notFound {
		w.drop()
	}
	return nil
}

// current returns the open stream, or opens one.
func (w *Watch[M]) current(ctx context.Context) (*reader[M], error) {
	w.lock.Lock()
	var left time.Duration
	if w.reader == nil {
		if w.next == nil {
			next, err := w.resume.step()
			if err != nil {
				w.lock.Unlock()
				return nil, err
			}
			w.next, w.due = &next, time.Now().Add(next.pause)
		}
		left = time.Until(w.due)
	}
	w.lock.Unlock()
	if err := pause(ctx, left); err != nil {
		return nil, err
	}
	w.lock.Lock()
	defer w.lock.Unlock()
	if w.ctx.Err() != nil {
		return nil, ErrClosed
	}
	if w.reader == nil {
		w.retry.begin()
		w.reader, w.next = w.read(w.next.index, w.resume.cursor), nil
		if w.resume.open() {
			w.joinProbe()
		}
	}
	return w.reader, nil
}

// read starts to read a stream, a few messages ahead.
func (w *Watch[M]) read(index int, cursor string) *reader[M] {
	ctx, stop := context.WithCancel(attemptContext(w.ctx, &w.resume.route))
	streaming, abort := context.WithCancel(ctx)
	reader := &reader[M]{
		index: index, messages: make(chan received[M], ahead), stop: stop, silence: time.NewTimer(idle), abort: abort,
	}
	tell := func(next received[M]) bool {
		select {
		case reader.messages <- next:
			return true
		case <-ctx.Done():
			return false
		}
	}
	reader.reading.Go(func() {
		stream, err := w.open(streaming, w.pool.stubs[index], cursor)
		for err == nil {
			var message *M
			if message, err = stream.Recv(); err == nil && !tell(received[M]{message: message}) {
				return
			}
		}
		if reader.isSilent.Load() {
			err = ErrSilent
		}
		tell(received[M]{err: err})
	})
	return reader
}

// take records the result of a read. It returns an error if that ends the watch.
func (w *Watch[M]) take(from *reader[M], next received[M]) error {
	w.lock.Lock()
	defer w.lock.Unlock()
	if errors.Is(next.err, ErrClosed) || w.ctx.Err() != nil {
		return ErrClosed
	}
	if next.err == nil {
		stale := headerOf(next.message).GetStale()
		if !stale {
			w.pool.preferred.Store(int64(from.index))
		}
		if w.resume.received(cursorOf(next.message), stale) {
			w.startSearch(from.index)
		}
		return nil
	}
	w.drop()
	endpoint := w.pool.stubs[from.index].Endpoint
	w.pool.options.Logger.Debug("watch interrupted, trying the next agent", "endpoint", endpoint, "error", next.err)
	switch {
	case errors.Is(next.err, ErrSilent):
		w.pool.avoid(from.index)
		w.resume.ended(Tried{Endpoint: endpoint, What: "silent", Silent: true})
	case errors.Is(next.err, io.EOF):
		w.resume.ended(Tried{Endpoint: endpoint, What: "the stream was ended"})
	default:
		search, err := w.resume.failed(w.retry.failed(endpoint, next.err))
		if search {
			w.startSearch(from.index)
		}
		return err
	}
	return nil
}

func (w *Watch[M]) drop() {
	if w.reader != nil {
		if w.reader.leaveProbe != nil {
			w.reader.leaveProbe()
		}
		w.reader.stop()
		w.reader.reading.Wait()
		w.reader = nil
		if w.onDrop != nil {
			w.onDrop()
		}
	}
}

// cursorOf returns the cursor of a message; empty if it has none.
func cursorOf(message any) string {
	if with, ok := message.(interface{ GetCursor() string }); ok {
		return with.GetCursor()
	}
	return ""
}
