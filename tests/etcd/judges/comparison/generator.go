package main

import (
	"bytes"
	"math"
	"math/rand/v2"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// generator makes random requests. They use few keys, values and leases, so that they meet each other. A few are invalid.
type generator struct {
	*rand.Rand
	// revision and compacted are those of etcd.
	revision, compacted int64
}

// longTTL is a time in seconds that no round reaches.
const longTTL = 3600

var (
	keys = []string{
		"\x00", "\x00\x00", "\x00a", "/", "/a", "/a/", "/a/b", "_quorate/a", "a", "a\x00", "a\x00\x00", "a\x00b", "a\x01", "aa", "ab",
		"a\xff", "a\xff\xff", "b", "b/1", "b/2", "c", "\x7f", "\x80", "é", "\xff", "\xff\x00", "\xff\xff",
	}
	values   = []string{"", "\x00", "0", "1", "10", "2", "v", "v\x00", "\xfb\xff\xfe", "\xff"}
	leaseIDs = []int64{1, 2, 3, 255, 1 << 32, math.MaxInt64, -7}
)

func pick[T any](g *generator, choices ...T) T {
	return choices[g.IntN(len(choices))]
}

func (g *generator) percent(chance float64) bool {
	return g.Float64()*100 < chance
}

// maybe returns a value with a chance in percent, and otherwise the default of its type.
func maybe[T any](g *generator, chance float64, value T) (result T) {
	if g.percent(chance) {
		return value
	}
	return result
}

func (g *generator) key() []byte {
	return maybe(g, 99.5, []byte(pick(g, keys...)))
}

func (g *generator) value() []byte {
	return []byte(pick(g, values...))
}

// span returns one key, or with the given chance a range: a prefix, all keys from one on, or any two ends.
func (g *generator) span(chance float64) (key, end []byte) {
	key = g.key()
	if !g.percent(chance) {
		return key, nil
	}
	switch g.IntN(6) {
	case 0, 1:
		return key, prefixEnd(key)
	case 2:
		return key, []byte{0}
	case 3:
		return []byte{0}, pick(g, []byte{0}, g.key())
	}
	if end = g.key(); bytes.Compare(key, end) > 0 && g.percent(85) {
		return end, key
	}
	return key, end
}

func prefixEnd(prefix []byte) []byte {
	for length := len(prefix); length > 0; length-- {
		if prefix[length-1] < 0xff {
			return append(bytes.Clone(prefix[:length-1]), prefix[length-1]+1)
		}
	}
	return []byte{0}
}

// someRevision prefers the edges of the history.
func (g *generator) someRevision() int64 {
	switch g.IntN(20) {
	case 0:
		return pick[int64](g, -1, 0, 1, -5, math.MaxInt64)
	case 1, 2, 3:
		return g.compacted - 1 + g.Int64N(3)
	case 4, 5, 6:
		return g.revision - 1 + g.Int64N(3)
	}
	oldest := max(g.compacted, g.revision-60)
	return oldest + g.Int64N(g.revision-oldest+1)
}

func (g *generator) rangeRequest() *pb.RangeRequest {
	request := &pb.RangeRequest{
		Limit:             maybe(g, 40, pick[int64](g, 1, 1, 2, 3, 5, 10, -1, math.MaxInt64)),
		Revision:          maybe(g, 30, g.someRevision()),
		SortOrder:         maybe(g, 40, pb.RangeRequest_SortOrder(g.IntN(3))),
		SortTarget:        maybe(g, 40, pb.RangeRequest_SortTarget(g.IntN(5))),
		Serializable:      g.percent(20),
		KeysOnly:          g.percent(20),
		CountOnly:         g.percent(10),
		MinModRevision:    maybe(g, 10, g.someRevision()),
		MaxModRevision:    maybe(g, 10, g.someRevision()),
		MinCreateRevision: maybe(g, 10, g.someRevision()),
		MaxCreateRevision: maybe(g, 10, g.someRevision()),
	}
	request.Key, request.RangeEnd = g.span(80)
	if g.percent(0.3) {
		request.SortOrder = 3
	} else if g.percent(0.3) {
		request.SortTarget = 5
	}
	return request
}

func (g *generator) put() *pb.PutRequest {
	request := &pb.PutRequest{Key: g.key(), PrevKv: g.percent(40), IgnoreValue: g.percent(6), IgnoreLease: g.percent(6)}
	if !request.IgnoreValue || g.percent(10) {
		request.Value = g.value()
	}
	if !request.IgnoreLease || g.percent(30) {
		request.Lease = maybe(g, 25, pick(g, leaseIDs...))
	}
	return request
}

func (g *generator) deleteRange() *pb.DeleteRangeRequest {
	key, end := g.span(25)
	return &pb.DeleteRangeRequest{Key: key, RangeEnd: end, PrevKv: g.percent(50)}
}

func (g *generator) write() proto.Message {
	switch point := g.IntN(100); {
	case point < 45:
		return g.put()
	case point < 52:
		return g.deleteRange()
	}
	request := g.txn(0)
	avoidCrash(request)
	return request
}

func (g *generator) txn(depth int) *pb.TxnRequest {
	request := &pb.TxnRequest{}
	for range pick(g, 0, 1, 1, 1, 2, 3) {
		request.Compare = append(request.Compare, g.comparison())
	}
	for _, branch := range []*[]*pb.RequestOp{&request.Success, &request.Failure} {
		for range g.IntN(5 - depth) {
			*branch = append(*branch, g.operation(depth))
		}
	}
	return request
}

func (g *generator) operation(depth int) *pb.RequestOp {
	switch point := g.IntN(1000); {
	case point < 2:
		return &pb.RequestOp{}
	case point < 150 && depth < 3:
		return operation(g.txn(depth + 1))
	case point < 500:
		return operation(g.rangeRequest())
	case point < 870:
		return operation(g.put())
	}
	return operation(g.deleteRange())
}

func operation(request proto.Message) *pb.RequestOp {
	switch request := request.(type) {
	case *pb.RangeRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: request}}
	case *pb.PutRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: request}}
	case *pb.DeleteRangeRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: request}}
	}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: request.(*pb.TxnRequest)}}
}

func (g *generator) comparison() *pb.Compare {
	c := &pb.Compare{Result: pb.Compare_CompareResult(g.IntN(4)), Target: pb.Compare_CompareTarget(g.IntN(5))}
	c.Key, c.RangeEnd = g.span(25)
	operand := c.Target
	if g.percent(5) {
		// The operand is missing, or has another type than the target.
		operand = pb.Compare_CompareTarget(g.IntN(6))
	}
	switch operand {
	case pb.Compare_VERSION:
		c.TargetUnion = &pb.Compare_Version{Version: g.Int64N(5) - 1}
	case pb.Compare_CREATE:
		c.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: maybe(g, 70, g.someRevision())}
	case pb.Compare_MOD:
		c.TargetUnion = &pb.Compare_ModRevision{ModRevision: maybe(g, 70, g.someRevision())}
	case pb.Compare_VALUE:
		c.TargetUnion = &pb.Compare_Value{Value: g.value()}
	case pb.Compare_LEASE:
		c.TargetUnion = &pb.Compare_Lease{Lease: maybe(g, 70, pick(g, leaseIDs...))}
	}
	return c
}

func (g *generator) leaseRequest() proto.Message {
	id := pick(g, leaseIDs...)
	switch g.IntN(10) {
	case 0, 1, 2, 3:
		return &pb.LeaseGrantRequest{ID: id, TTL: pick[int64](g, longTTL, longTTL, 3660, 1<<32, 9_000_000_000, 9_000_000_001)}
	case 4:
		return &pb.LeaseRevokeRequest{ID: maybe(g, 95, id)}
	case 5:
		return &pb.LeaseLeasesRequest{}
	case 6:
		return &pb.LeaseKeepAliveRequest{ID: maybe(g, 95, id)}
	}
	return &pb.LeaseTimeToLiveRequest{ID: maybe(g, 95, id), Keys: g.percent(70)}
}

// eachOperation visits the operations of all branches of a transaction.
func eachOperation(request *pb.TxnRequest, visit func(*pb.RequestOp)) {
	for _, branch := range [][]*pb.RequestOp{request.GetSuccess(), request.GetFailure()} {
		for _, op := range branch {
			visit(op)
			eachOperation(op.GetRequestTxn(), visit)
		}
	}
}

// avoidCrash changes puts that keep the value or the lease of a key that their transaction may delete. etcd's check for overlaps
// misses some of those, and its server then reads a record that no longer exists.
func avoidCrash(request *pb.TxnRequest) {
	eachOverlap(request, func(put *pb.PutRequest) { put.IgnoreValue, put.IgnoreLease = false, false })
}

// eachOverlap visits the puts of keys that their transaction may also delete.
func eachOverlap(request *pb.TxnRequest, visit func(*pb.PutRequest)) {
	eachOperation(request, func(first *pb.RequestOp) {
		eachOperation(request, func(second *pb.RequestOp) {
			if deletion, put := first.GetRequestDeleteRange(), second.GetRequestPut(); deletion != nil && put != nil &&
				contains(deletion.Key, deletion.RangeEnd, put.Key) {
				visit(put)
			}
		})
	})
}

func contains(start, end, key []byte) bool {
	if len(end) == 0 {
		return bytes.Equal(key, start)
	}
	return bytes.Compare(key, start) >= 0 && (bytes.Equal(end, []byte{0}) || bytes.Compare(key, end) < 0)
}
