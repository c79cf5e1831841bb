package quorate

import (
	"context"
	"path"
	"slices"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"
)

// delivery records what gRPC did with the requests of one attempt. An error cannot tell that: gRPC has the same code
// and text for a request without a connection, and for one whose server stopped.
type delivery struct {
	// observed: a request was passed to gRPC. sent: a request got a stream on a connection.
	observed, sent atomic.Bool
	// changeSent and changeMade: a request that changes something was sent, and has succeeded.
	changeSent, changeMade atomic.Bool
	// before is the uncertainty that the earlier attempts have left.
	before uncertainty
}

type deliveryKey struct{}

func withDelivery(ctx context.Context, d *delivery) context.Context {
	return context.WithValue(ctx, deliveryKey{}, d)
}

// deliveryOf returns the record of the attempt. Outside an attempt, it returns one that nobody reads.
func deliveryOf(ctx context.Context) *delivery {
	if d, ok := ctx.Value(deliveryKey{}).(*delivery); ok {
		return d
	}
	return &delivery{}
}

// isUnsent tells whether it is certain that no request has left this process.
func (d *delivery) isUnsent() bool { return d.observed.Load() && !d.sent.Load() }

func (d *delivery) record(method string, sent, succeeded bool) {
	d.observed.Store(true)
	if !sent {
		return
	}
	d.sent.Store(true)
	if isChange(method) {
		d.changeSent.Store(true)
		d.changeMade.CompareAndSwap(false, succeeded)
	}
}

// readVerbs start the names of the methods that only read or renew.
var readVerbs = []string{
	"Get", "List", "Count", "Watch", "Observe", "Explain", "Read", "Backup", "KeepAlive", "Renew", "Check",
}

// isChange tells whether a method changes something. Verbs are whole words: ReadmitNode is a change.
func isChange(method string) bool {
	name := path.Base(method)
	return !slices.ContainsFunc(readVerbs, func(verb string) bool {
		rest, ok := strings.CutPrefix(name, verb)
		return ok && (rest == "" || 'A' <= rest[0] && rest[0] <= 'Z')
	})
}

func recordUnary(
	ctx context.Context, method string, request, response any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker,
	options ...grpc.CallOption,
) error {
	// gRPC sets the peer if the call got a stream.
	var remote peer.Peer
	err := invoke(ctx, method, request, response, conn, append(slices.Clip(options), grpc.Peer(&remote))...)
	deliveryOf(ctx).record(method, remote.Addr != nil, err == nil)
	return err
}

func recordStream(
	ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer,
	options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, conn, method, options...)
	deliveryOf(ctx).record(method, err == nil, false)
	return stream, err
}
