package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"regexp"
	"strings"
	"time"

	"github.com/quorate/quorate/tests/etcd/judges/cluster"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
)

// both has one value for etcd and one for Quorate.
type both[T any] [2]T

const etcdSide, quorateSide = 0, 1

var sideNames = both[string]{"etcd", "Quorate"}

const (
	// patience limits every wait for an answer.
	patience = 20 * time.Second
	// printedDifferences limits the output of a round.
	printedDifferences = 12
)

// round is a sequence of requests to two new servers. It depends only on the seed and on etcd's answers.
type round struct {
	generator
	ctx     context.Context
	servers both[*cluster.Member]
	trace   io.Writer
	watches *watchStreams
	// overlaps has the revisions that may have put and deleted one key.
	overlaps map[int64]bool

	answers, failures, jsonAnswers, events, differences int
}

// abort is the value of a panic that ends a round, because further answers would not be comparable.
type abort struct{ error }

func newRound(ctx context.Context, seed uint64, servers both[*cluster.Member], trace io.Writer) *round {
	g := generator{Rand: rand.New(rand.NewPCG(seed, 0)), revision: 1}
	return &round{generator: g, ctx: ctx, servers: servers, trace: trace, overlaps: map[int64]bool{}}
}

func (r *round) run(steps int) (err error) {
	defer func() {
		value := recover()
		if cause, ok := value.(abort); ok {
			err = cause.error
		} else if value != nil {
			panic(value)
		}
	}()
	r.compareContents()
	r.watches = r.openWatchStreams()
	for range steps {
		r.step()
	}
	r.compareEvents(r.watches)
	r.watches.close()
	for _, scenario := range []func(){
		r.describeCluster, r.spellJSON, r.malformJSON, r.expireLease, r.exceedOperations, r.changeManyKeys,
		r.notifyProgress, r.watchLongHistory, r.fragmentEvents, r.exceedSizes,
		// This one leaves different ids in the histories.
		r.chooseLeaseID,
	} {
		scenario()
		r.compareContents()
	}
	return nil
}

func (r *round) step() {
	type choice struct {
		weight int
		run    func()
	}
	choices := []choice{
		{560, func() { r.call(r.write()) }},
		{260, func() { r.call(r.rangeRequest()) }},
		{110, func() { r.call(r.leaseRequest()) }},
		{12, r.compact},
		{20, r.createWatch},
		{12, r.cancelWatch},
		{6, r.watchAlone},
		{5, r.compareContents},
		{3, r.contendForLock},
		{3, r.contendInElection},
		{9, func() { r.call(r.strayRecipeRequest()) }},
	}
	total := 0
	for _, c := range choices {
		total += c.weight
	}
	point := r.IntN(total)
	for _, c := range choices {
		if point -= c.weight; point < 0 {
			c.run()
			return
		}
	}
}

// compact first lets the watches catch up, because a compaction cancels those that lag.
func (r *round) compact() {
	r.compareEvents(r.watches)
	request := &pb.CompactionRequest{Revision: r.someRevision(), Physical: r.percent(50)}
	// At such a revision, etcd's compaction drops the put: a watch misses it (seed 366352072), or a read ends etcd (366352076).
	for r.overlaps[request.Revision] {
		request.Revision--
	}
	if r.call(request).response != nil {
		r.compacted = request.Revision
	}
}

func (r *round) transport() transport {
	if r.percent(75) {
		return grpcTransport{}
	}
	return jsonTransport{protojson.MarshalOptions{UseProtoNames: r.percent(70), UseEnumNumbers: r.percent(30), EmitUnpopulated: r.percent(20)}}
}

// call sends a request to both servers, compares the answers, and returns etcd's.
func (r *round) call(request proto.Message) answer {
	return r.callBy(r.transport(), request)
}

func (r *round) callBy(t transport, request proto.Message) answer {
	e := r.begin(t, request)
	defer e.cancel()
	before := r.differences
	result := r.finish(e)
	if r.differences > before {
		r.demandSameContents()
	}
	return result
}

// exchange is a request that both servers have got.
type exchange struct {
	transport transport
	request   proto.Message
	answers   both[<-chan answer]
	cancel    context.CancelFunc
	// waited is set for a campaign that was not the first.
	waited bool
}

func (e exchange) String() string {
	return fmt.Sprintf("%v %s {%s}", e.transport, methodOf(e.request).grpc, describe(e.request))
}

func (r *round) begin(t transport, request proto.Message) exchange {
	ctx, cancel := context.WithCancel(r.ctx)
	e := exchange{transport: t, request: request, cancel: cancel}
	fmt.Fprintln(r.trace, e)
	requests := both[proto.Message]{widen(request), request}
	for side, sent := range requests {
		e.answers[side] = receive(ctx, t.send(ctx, r.servers[side], sent), methodOf(request).streams)
	}
	return e
}

// receive passes on one answer, or those of a stream up to its first failure.
func receive(ctx context.Context, next func() answer, streams bool) <-chan answer {
	answers := make(chan answer)
	go func() {
		for more := true; more; {
			a := next()
			more = streams && a.response != nil
			select {
			case answers <- a:
			case <-ctx.Done():
				return
			}
		}
	}()
	return answers
}

func await(answers <-chan answer) answer {
	select {
	case a := <-answers:
		return a
	case <-time.After(patience):
		return answer{failure: fmt.Sprint("no answer within ", patience)}
	}
}

// finish compares the next answers of an exchange, and returns etcd's.
func (r *round) finish(e exchange) answer {
	answers := both[answer]{await(e.answers[etcdSide]), await(e.answers[quorateSide])}
	if _, ok := e.transport.(grpcTransport); !ok {
		r.jsonAnswers++
	}
	narrow(e.request, answers[etcdSide].response, answers[quorateSide].response)
	if e.waited {
		normaliseVictory(answers[etcdSide].response, r.revision)
	}
	r.compare(e, answers)
	if response, ok := answers[etcdSide].response.(hasHeader); ok {
		r.revision = max(r.revision, response.GetHeader().GetRevision())
	}
	if request, ok := e.request.(*pb.TxnRequest); ok {
		eachOverlap(request, func(*pb.PutRequest) { r.overlaps[r.revision] = true })
	}
	return answers[etcdSide]
}

func (r *round) compare(subject any, answers both[answer]) {
	r.answers++
	reference, actual := answers[etcdSide], answers[quorateSide]
	if reference.response == nil {
		r.failures++
	}
	normalise(reference.response)
	normalise(actual.response)
	fmt.Fprintln(r.trace, "  ->", reference)
	if reference.failure != actual.failure || !proto.Equal(reference.response, actual.response) {
		r.differ(subject, reference, actual)
	}
}

func (r *round) differ(subject, reference, actual any) {
	text := fmt.Sprintf("DIFFERENCE at revision %d, compacted %d\n  sent:    %v\n  etcd:    %v\n  Quorate: %v",
		r.revision, r.compacted, subject, reference, actual)
	fmt.Fprintln(r.trace, text)
	if r.differences++; r.differences <= printedDifferences {
		log.Print(text)
	}
}

func everything() *pb.RangeRequest {
	return &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}
}

func (r *round) compareContents() {
	r.callBy(grpcTransport{}, everything())
}

// demandSameContents ends the round if the servers no longer have the same keys and leases.
func (r *round) demandSameContents() {
	before := r.differences
	for _, request := range []proto.Message{everything(), &pb.LeaseLeasesRequest{}} {
		e := r.begin(grpcTransport{}, request)
		r.finish(e)
		e.cancel()
	}
	if r.differences > before {
		r.abort("the contents of the servers have diverged")
	}
}

func (r *round) abort(format string, arguments ...any) {
	panic(abort{fmt.Errorf(format, arguments...)})
}

var longString = regexp.MustCompile(`(x{8})x{32,}`)

// describe returns a message in one line of limited length.
func describe(message proto.Message) string {
	const limit = 3000
	text := prototext.MarshalOptions{}.Format(message)
	text = text[:min(len(text), 10*limit)]
	text = longString.ReplaceAllString(strings.Join(strings.Fields(text), " "), "$1...")
	if size := proto.Size(message); size > limit {
		return fmt.Sprintf("%s (%d bytes)", text[:min(len(text), limit)], size)
	}
	return text
}
