package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

const (
	// allWatches is the watch id of a response to a progress request.
	allWatches = -1
	// fragmentLimit is the size in bytes at which etcd splits a response, if the watch allows it.
	fragmentLimit = 2 << 20
)

// watchStreams is a stream to each server, with the same watches.
type watchStreams struct {
	sides both[*watchStream]
	// open has the requests of the open watches, by their ids.
	open  map[int64]*pb.WatchCreateRequest
	close context.CancelFunc
}

// watchStream collects the events of one stream.
type watchStream struct {
	name    string
	send    func(*pb.WatchRequest) error
	answers <-chan answer
	// events has the events that are not compared yet, by watch id.
	events map[int64][]*mvccpb.Event
	// complete has the last revision that each watch has got in full.
	complete map[int64]int64
}

func newWatchStream(side int, answers <-chan answer) *watchStream {
	return &watchStream{name: sideNames[side], answers: answers, events: map[int64][]*mvccpb.Event{}, complete: map[int64]int64{}}
}

func (r *round) openWatchStreams() *watchStreams {
	ctx, cancel := context.WithCancel(r.ctx)
	w := &watchStreams{open: map[int64]*pb.WatchCreateRequest{}, close: cancel}
	for side, server := range r.servers {
		stream, err := pb.NewWatchClient(server.Conn).Watch(ctx)
		if err != nil {
			r.abort("%s opens no watch stream: %w", sideNames[side], err)
		}
		w.sides[side] = newWatchStream(side, receive(ctx, func() answer {
			response, err := stream.Recv()
			if err != nil {
				return grpcFailure(err)
			}
			return answer{response: response}
		}, true))
		w.sides[side].send = stream.Send
	}
	return w
}

func (g *generator) watchRequest() *pb.WatchCreateRequest {
	request := &pb.WatchCreateRequest{
		StartRevision: maybe(g, 60, min(g.someRevision(), g.revision+3)),
		PrevKv:        g.percent(50),
		Fragment:      g.percent(20),
		WatchId:       maybe(g, 25, 1+g.Int64N(30)),
		Filters: maybe(g, 30, pick(g,
			[]pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT},
			[]pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NODELETE},
			[]pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT, pb.WatchCreateRequest_NODELETE})),
	}
	request.Key, request.RangeEnd = g.span(75)
	return request
}

func creation(request *pb.WatchCreateRequest) *pb.WatchRequest {
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}}
}

func (r *round) isCompacted(request *pb.WatchCreateRequest) bool {
	return 0 < request.StartRevision && request.StartRevision < r.compacted
}

// createWatch adds a watch to the long-lived streams. A compacted watch gets a stream of its own, because etcd answers no progress
// request beside one.
func (r *round) createWatch() {
	if request := r.watchRequest(); r.isCompacted(request) {
		r.watchCompacted(request)
	} else {
		r.addWatch(r.watches, request)
	}
}

func (r *round) addWatch(w *watchStreams, request *pb.WatchCreateRequest) {
	if response := r.control(w, creation(request)); !response.Canceled {
		w.open[response.WatchId] = request
	}
}

func (r *round) cancelWatch() {
	w := r.watches
	cancellation := func(id int64) *pb.WatchRequest {
		return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: id}}}
	}
	if len(w.open) == 0 || r.percent(10) {
		// These get no answer. If one did, it would be taken for the answer to the next request.
		r.sendWatchRequest(w, pick(&r.generator, cancellation(1_000_000), &pb.WatchRequest{}))
		return
	}
	r.compareEvents(w)
	id := pick(&r.generator, slices.Sorted(maps.Keys(w.open))...)
	r.control(w, cancellation(id))
	delete(w.open, id)
	for _, s := range w.sides {
		delete(s.complete, id)
	}
}

func (r *round) sendWatchRequest(w *watchStreams, request *pb.WatchRequest) {
	fmt.Fprintf(r.trace, "watch stream {%s}\n", describe(request))
	for _, s := range w.sides {
		if err := s.send(request); err != nil {
			r.abort("%s has ended the watch stream: %v", s.name, await(s.answers))
		}
	}
}

// control creates or cancels a watch, compares the responses, and returns etcd's.
func (r *round) control(w *watchStreams, request *pb.WatchRequest) *pb.WatchResponse {
	r.sendWatchRequest(w, request)
	var responses both[*pb.WatchResponse]
	for side, s := range w.sides {
		for !responses[side].GetCreated() && !responses[side].GetCanceled() {
			responses[side] = r.collect(w, s, await(s.answers))
		}
	}
	reference, actual := responses[etcdSide], responses[quorateSide]
	r.compare("watch stream {"+describe(request)+"}", both[answer]{{response: reference}, {response: actual}})
	if reference.WatchId != actual.WatchId || reference.Canceled != actual.Canceled {
		r.abort("the watches of the servers have diverged")
	}
	return reference
}

// collect keeps the events of a response. Servers may batch them as they like, but may split a revision only into fragments.
func (r *round) collect(w *watchStreams, s *watchStream, a answer) *pb.WatchResponse {
	response, ok := a.response.(*pb.WatchResponse)
	if !ok {
		r.abort("watch stream of %s: %v", s.name, a)
	}
	if len(response.Events) == 0 {
		return response
	}
	id, watch := response.WatchId, w.open[response.WatchId]
	first, last := response.Events[0].Kv.GetModRevision(), response.Events[len(response.Events)-1].Kv.GetModRevision()
	complaint := ""
	switch {
	case watch == nil:
		complaint = "events of a watch that is not open"
	case first <= s.complete[id]:
		complaint = "a revision in two responses"
	case last > response.Header.GetRevision():
		complaint = "events that are newer than their header"
	case response.Fragment && !watch.Fragment:
		complaint = "a fragment, though the watch allows none"
	case watch.Fragment && len(response.Events) > 1 && proto.Size(response) > fragmentLimit:
		complaint = "a response that should have been split"
	}
	if complaint != "" {
		r.abort("%s sent %s: watch {%s}, response {%s}", s.name, complaint, describe(watch), describe(response))
	}
	if !response.Fragment {
		s.complete[id] = last
	}
	s.events[id] = append(s.events[id], response.Events...)
	return response
}

// compareEvents compares the events that precede a progress response for the current revision.
func (r *round) compareEvents(w *watchStreams) {
	if len(w.open) == 0 {
		return
	}
	// A new revision tells the response from those to earlier requests. etcd gives none before all watches have started.
	goal := r.revision + 1
	for _, watch := range w.open {
		goal = max(goal, watch.StartRevision)
	}
	for r.revision < goal {
		r.call(&pb.PutRequest{Key: []byte("progress")})
	}
	r.compare("progress request", both[answer]{r.awaitProgress(w, w.sides[etcdSide]), r.awaitProgress(w, w.sides[quorateSide])})
	r.compareCollected(w)
}

// awaitProgress repeats its request, because etcd ignores it while a watch catches up.
func (r *round) awaitProgress(w *watchStreams, s *watchStream) answer {
	request := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}
	deadline, again := time.After(patience), time.After(0)
	for {
		select {
		case <-again:
			// The stream reports its failure as an answer.
			_ = s.send(request)
			again = time.After(25 * time.Millisecond)
		case a := <-s.answers:
			response := r.collect(w, s, a)
			if response.Created || response.Canceled || response.WatchId == allWatches && response.Header.GetRevision() >= r.revision {
				return a
			}
		case <-deadline:
			r.abort("%s reports no progress to revision %d", s.name, r.revision)
		}
	}
}

func (r *round) compareCollected(w *watchStreams) {
	for _, id := range slices.Sorted(maps.Keys(w.open)) {
		reference, actual := w.sides[etcdSide].events[id], w.sides[quorateSide].events[id]
		r.events += len(reference)
		same := 0
		for ; same < min(len(reference), len(actual)); same++ {
			normaliseEvent(w.open[id], r.compacted, reference[same], actual[same])
			if !proto.Equal(reference[same], actual[same]) {
				break
			}
		}
		if same < max(len(reference), len(actual)) {
			r.differ(fmt.Sprintf("watch {%s}, after %d equal events", describe(w.open[id]), same),
				describeEvents(reference[same:]), describeEvents(actual[same:]))
		}
	}
	for _, s := range w.sides {
		clear(s.events)
	}
}

func describeEvents(events []*mvccpb.Event) string {
	return fmt.Sprintf("%d events: %s", len(events), describe(&pb.WatchResponse{Events: events[:min(3, len(events))]}))
}

func (r *round) watchCompacted(request *pb.WatchCreateRequest) {
	e := r.begin(r.transport(), creation(request))
	defer e.cancel()
	if created, ok := r.finish(e).response.(*pb.WatchResponse); ok && !created.Canceled {
		r.finish(e)
	}
}

// watchAlone runs a watch on a stream that takes no further requests, as the JSON gateway has it.
func (r *round) watchAlone() {
	request := r.watchRequest()
	if r.isCompacted(request) {
		r.watchCompacted(request)
		return
	}
	request.Filters = request.Filters[:min(1, len(request.Filters))]
	request.StartRevision = min(request.StartRevision, r.revision+1)
	if len(request.Key) == 0 {
		request.Key = []byte{0}
	}
	r.watchDuring(pick[transport](&r.generator, grpcTransport{}, jsonTransport{}), request, func() {
		for range r.IntN(10) {
			r.call(r.write())
		}
		// The last event shows that the watch has caught up.
		r.call(&pb.PutRequest{Key: request.Key})
		if !slices.Contains(request.Filters, pb.WatchCreateRequest_NODELETE) {
			r.call(&pb.DeleteRangeRequest{Key: request.Key})
		}
	})
}

// watchDuring compares the events of a watch up to the revision that is current after the changes. That one must have an event.
func (r *round) watchDuring(t transport, request *pb.WatchCreateRequest, change func()) {
	e := r.begin(t, creation(request))
	defer e.cancel()
	created, ok := r.finish(e).response.(*pb.WatchResponse)
	if !ok || created.Canceled {
		return
	}
	change()
	w := &watchStreams{open: map[int64]*pb.WatchCreateRequest{created.WatchId: request}}
	for side := range w.sides {
		s := newWatchStream(side, e.answers[side])
		for w.sides[side] = s; s.complete[created.WatchId] < r.revision; {
			r.collect(w, s, await(s.answers))
		}
	}
	r.compareCollected(w)
}
