package quorate

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// serveWith returns a server without a network, which has one handler for all calls, and a client of it.
func serveWith(t *testing.T, handle func(grpc.ServerStream) error) (*grpc.Server, *Client) {
	t.Helper()
	listener := bufconn.Listen(1 << 16)
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error { return handle(stream) }))
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	dialer := grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) })
	client, err := Connect(Options{
		Endpoints: []string{"127.0.0.1:1"}, DialOptions: []grpc.DialOption{dialer}, KeepAliveInterval: time.Hour,
	})
	must(t, err)
	t.Cleanup(client.Close)
	return server, client
}

func putOnce(ctx context.Context, client *Client) error {
	_, err := Call(ctx, client, false, func(ctx context.Context, stubs *Stubs) (*v1.PutValueResponse, error) {
		return stubs.Values.PutValue(ctx, &v1.PutValueRequest{})
	})
	return err
}

// After a GOAWAY, gRPC ends a running call with the text "connection error: desc", like one that it could not send.
func TestCallAtStoppingServerCountsAsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		server, client := serveWith(t, func(stream grpc.ServerStream) error {
			calls.Add(1)
			<-stream.Context().Done()
			return nil
		})
		result := make(chan error)
		go func() { result <- putOnce(t.Context(), client) }()
		synctest.Wait()
		go server.GracefulStop()
		synctest.Wait()
		server.Stop()
		if err := <-result; !errors.Is(err, ErrConnectionLost) || calls.Load() != 1 {
			t.Error(calls.Load(), err)
		}
	})
}
