package quorate

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// The revisions that tell how a change has reached a streamingAgent.
const (
	bySingleCall = iota + 1
	byStream
	byRetry
)

// streamingAgent is a server for values. On a stream, it refuses reads, and the path of a change selects its behaviour.
type streamingAgent struct {
	v1.UnimplementedValueServiceServer
	v1.UnimplementedCallServiceServer
	refusesStreams bool
	opened         atomic.Int64
	// hanging gets the context of a stream whose call gets no response.
	hanging chan context.Context
}

func (*streamingAgent) PutValue(_ context.Context, request *v1.PutValueRequest) (*v1.PutValueResponse, error) {
	if request.GetRequestAge() != nil {
		return &v1.PutValueResponse{ModifiedRevision: byRetry}, nil
	}
	return &v1.PutValueResponse{ModifiedRevision: bySingleCall}, nil
}

func (*streamingAgent) GetValue(context.Context, *v1.GetValueRequest) (*v1.GetValueResponse, error) {
	return &v1.GetValueResponse{Value: &v1.Value{ModifiedRevision: bySingleCall}}, nil
}

func (a *streamingAgent) StreamCalls(stream v1.CallService_StreamCallsServer) error {
	a.opened.Add(1)
	if a.refusesStreams {
		return status.Error(codes.PermissionDenied, "a proxy allows other paths only")
	}
	err := stream.SendHeader(nil)
	for err == nil {
		var call *v1.StreamCallsRequest
		if call, err = stream.Recv(); err != nil {
			break
		}
		switch put := call.GetPutValue(); {
		case put == nil:
			return refusedWith(codes.InvalidArgument, ErrBadRequest)
		case put.GetPath() == "hangs":
			a.hanging <- stream.Context()
			<-stream.Context().Done()
			return nil
		case put.GetPath() == "breaks" && put.GetRequestAge() == nil:
			return nil
		case put.GetPath() == "breaks":
			err = stream.Send(putResponse(byRetry))
		default:
			err = stream.Send(putResponse(byStream))
		}
	}
	return err
}

func putResponse(revision uint64) *v1.StreamCallsResponse {
	return &v1.StreamCallsResponse{Call: &v1.StreamCallsResponse_PutValue{PutValue: &v1.PutValueResponse{ModifiedRevision: revision}}}
}

func (a *streamingAgent) client(t *testing.T, options ...grpc.DialOption) *Client {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	v1.RegisterValueServiceServer(server, a)
	v1.RegisterCallServiceServer(server, a)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	client, err := Connect(Options{Endpoints: []string{listener.Addr().String()}, DialOptions: options})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func put(ctx context.Context, t *testing.T, client *Client, path string, bytes int) uint64 {
	t.Helper()
	revision, err := client.Values.Put(ctx, path, make([]byte, bytes))
	if err != nil {
		t.Fatal(err)
	}
	return revision
}

// withStream returns a client that has an idle stream.
func (a *streamingAgent) withStream(t *testing.T) *Client {
	t.Helper()
	client := a.client(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for put(ctx, t, client, "a", 1) != byStream {
	}
	return client
}

func TestOnlyPlainSmallCallsUseStreams(t *testing.T) {
	client := new(streamingAgent).withStream(t)
	traced := metadata.AppendToOutgoingContext(t.Context(), "traceparent", "1")
	if put(traced, t, client, "a", 1) != bySingleCall || put(t.Context(), t, client, "a", maxStreamedBytes) != bySingleCall {
		t.Error("a call with metadata or a large value used a stream")
	}
	if put(t.Context(), t, client, "a", 1) != byStream {
		t.Error("the stream was not kept")
	}
}

func TestInterceptorsSeeEachCall(t *testing.T) {
	var seen uint64
	client := new(streamingAgent).client(t, grpc.WithUnaryInterceptor(func(
		ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
	) error {
		seen++
		return invoke(ctx, method, request, reply, conn, options...)
	}))
	for count := range uint64(100) {
		if put(t.Context(), t, client, "a", 1); seen != count+1 {
			t.Fatal("the interceptor missed call", count)
		}
	}
}

func TestRefusedStreamsFailNoCall(t *testing.T) {
	agent := &streamingAgent{refusesStreams: true}
	client := agent.client(t)
	for calls := 0; calls < 100 || agent.opened.Load() == 0; calls++ {
		if put(t.Context(), t, client, "a", 1) != bySingleCall {
			t.Fatal("a call was repeated")
		}
	}
}

func TestARefusedReadIsNotRepeatedAsASingleCall(t *testing.T) {
	if value, err := new(streamingAgent).withStream(t).Values.Get(t.Context(), "a", Latest); !errors.Is(err, ErrBadRequest) {
		t.Error(value, err)
	}
}

func TestAChangeOnABrokenStreamIsRepeatedAsUncertain(t *testing.T) {
	if how := put(t.Context(), t, new(streamingAgent).withStream(t), "breaks", 1); how != byRetry {
		t.Error("the retry has no request_age", how)
	}
}

func TestAWaitingCallBlocksNoOtherAndEndsWithItsContext(t *testing.T) {
	agent := &streamingAgent{hanging: make(chan context.Context, 1)}
	client := agent.withStream(t)
	ctx, cancel := context.WithCancel(t.Context())
	var waiting sync.WaitGroup
	waiting.Go(func() {
		if _, err := client.Values.Put(ctx, "hangs", nil); !errors.Is(err, context.Canceled) || !OutcomeUnknown(err) {
			t.Error(err)
		}
	})
	atAgent := <-agent.hanging
	put(t.Context(), t, client, "a", 1)
	cancel()
	waiting.Wait()
	<-atAgent.Done()
}
