package quorate

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

const (
	// maxStreamedBytes is the maximum size of a message on a stream that stays open. A larger one gains nothing, and
	// the agent would keep a buffer of its size.
	maxStreamedBytes = 16 * 1024
	// maxIdleStreams is the maximum number of unused streams of a connection.
	maxIdleStreams = 64
	// reopenDelay is the time without new streams after an agent or a proxy has refused one.
	reopenDelay = 10 * time.Second
)

// streamedFields are the fields of a call in the request and the response of StreamCalls, by the type of its request.
var streamedFields = func() map[protoreflect.FullName][2]protoreflect.FieldDescriptor {
	requests := new(v1.StreamCallsRequest).ProtoReflect().Descriptor().Oneofs().ByName("call").Fields()
	responses := new(v1.StreamCallsResponse).ProtoReflect().Descriptor().Fields()
	fields := map[protoreflect.FullName][2]protoreflect.FieldDescriptor{}
	for index := range requests.Len() {
		request := requests.Get(index)
		fields[request.Message().FullName()] = [2]protoreflect.FieldDescriptor{request, responses.ByName(request.Name())}
	}
	return fields
}()

// streamingConn sends the most frequent calls as messages on long-lived streams, which is faster than a new gRPC call.
//
// A stream carries one call at a time, so a waiting call blocks no other. A call that finds no idle stream goes as a
// single call, and a stream is opened for later ones. So no call fails because an agent or a proxy refuses streams.
type streamingConn struct {
	*grpc.ClientConn
	// ctx ends all streams.
	ctx context.Context
	key *currentKey

	lock      sync.Mutex
	idle      []*callStream
	isOpening bool
}

type callStream struct {
	grpc.ClientStream
	cancel context.CancelFunc
	// key is the access key in the metadata of the stream.
	key Key
}

// Invoke implements [grpc.ClientConnInterface].
func (c *streamingConn) Invoke(ctx context.Context, method string, request, response any, options ...grpc.CallOption) error {
	call, field := asStreamed(ctx, request.(proto.Message), options)
	var stream *callStream
	if call != nil {
		stream = c.send(call)
	}
	if stream == nil {
		return c.ClientConn.Invoke(ctx, method, request, response, options...)
	}
	err := c.receive(ctx, stream, field, response.(proto.Message))
	deliveryOf(ctx).record(method, true, err == nil)
	return err
}

// asStreamed returns a call as a message for a stream, and the field of its response; nil if a message cannot carry all
// that the caller has set.
func asStreamed(ctx context.Context, request proto.Message, options []grpc.CallOption) (*v1.StreamCallsRequest, protoreflect.FieldDescriptor) {
	message := request.ProtoReflect()
	fields, isKnown := streamedFields[message.Descriptor().FullName()]
	// The generated stubs add one option.
	if !isKnown || len(options) > 1 || !message.IsValid() || ctx.Err() != nil || proto.Size(request) > maxStreamedBytes {
		return nil, nil
	}
	call := &v1.StreamCallsRequest{}
	outgoing, _ := metadata.FromOutgoingContext(ctx)
	for key, values := range outgoing {
		if call.RequireQuorum = key == requireQuorumKey && slices.Equal(values, []string{"true"}); !call.RequireQuorum {
			return nil, nil
		}
	}
	if deadline, ok := ctx.Deadline(); ok {
		call.Timeout = durationpb.New(max(time.Until(deadline), 1))
	}
	call.ProtoReflect().Set(fields[0], protoreflect.ValueOfMessage(message))
	return call, fields[1]
}

// send puts a call on an idle stream, and returns that stream; nil if the call was not sent.
func (c *streamingConn) send(call *v1.StreamCallsRequest) *callStream {
	for stream := c.take(); stream != nil; stream = c.take() {
		// gRPC queues nothing on a stream that has ended.
		if stream.key == c.key.get() && stream.SendMsg(call) == nil {
			return stream
		}
		stream.cancel()
	}
	return nil
}

// receive copies this field of the next message into response.
func (c *streamingConn) receive(ctx context.Context, stream *callStream, field protoreflect.FieldDescriptor, response proto.Message) error {
	stop := context.AfterFunc(ctx, stream.cancel)
	received := &v1.StreamCallsResponse{}
	err := stream.RecvMsg(received)
	if stop() && err == nil && proto.Size(received) <= maxStreamedBytes {
		c.putBack(stream)
	} else {
		stream.cancel()
	}
	switch {
	case errors.Is(err, io.EOF):
		return status.Error(codes.Unavailable, "the stream was ended")
	case status.Code(err) == codes.Canceled && ctx.Err() != nil:
		return status.FromContextError(ctx.Err()).Err()
	case err != nil:
		return err
	case !received.ProtoReflect().Has(field):
		return status.Error(codes.Internal, "the agent sent the response of another method")
	}
	proto.Merge(response, received.ProtoReflect().Get(field).Message().Interface())
	return nil
}

// take returns the stream that was used last. If there is none, it opens one for a later call.
func (c *streamingConn) take() (stream *callStream) {
	c.lock.Lock()
	defer c.lock.Unlock()
	if last := len(c.idle) - 1; last >= 0 {
		stream, c.idle[last], c.idle = c.idle[last], nil, c.idle[:last]
	} else if !c.isOpening {
		c.isOpening = true
		go c.open()
	}
	return stream
}

func (c *streamingConn) putBack(stream *callStream) {
	c.lock.Lock()
	defer c.lock.Unlock()
	if len(c.idle) < maxIdleStreams {
		c.idle = append(c.idle, stream)
	} else {
		stream.cancel()
	}
}

// open adds a stream when the agent has accepted it.
func (c *streamingConn) open() {
	ctx, cancel := context.WithCancel(c.ctx)
	key := c.key.get()
	var header metadata.MD
	stream, err := v1.NewCallServiceClient(c.ClientConn).StreamCalls(ctx)
	if err == nil {
		// A stream that has ended without a response has no header.
		header, _ = stream.Header()
	}
	if header != nil {
		c.putBack(&callStream{stream, cancel, key})
	} else {
		cancel()
		_ = pause(c.ctx, reopenDelay)
	}
	c.lock.Lock()
	defer c.lock.Unlock()
	c.isOpening = false
}
