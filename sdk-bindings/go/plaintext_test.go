package quorate

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

var (
	loopback  = netip.MustParseAddr("127.0.0.1")
	own       = netip.MustParseAddr("192.0.2.1")
	elsewhere = netip.MustParseAddr("192.0.2.2")
)

func fromOwn(netip.Addr) netip.Addr { return own }

func TestWhichAddressesAreLocal(t *testing.T) {
	local := []netip.Addr{loopback, own, netip.IPv6Loopback(), netip.IPv4Unspecified(), netip.AddrFrom16(own.As16())}
	if !areLocal(local, fromOwn) || areLocal(append(local, elsewhere), fromOwn) || sourceAddress(loopback) != loopback {
		t.Error("wrong decision")
	}
}

func TestWhoNeedsTheGuard(t *testing.T) {
	t.Setenv(plaintextVariable, "0")
	with := func(transport credentials.TransportCredentials) *Options {
		return &Options{DialOptions: []grpc.DialOption{grpc.WithTransportCredentials(transport)}}
	}
	if !new(Options).needsGuard() || !with(insecure.NewCredentials()).needsGuard() {
		t.Error("plain text has no guard")
	}
	if (&Options{TLS: &TLS{}}).needsGuard() || with(credentials.NewTLS(&tls.Config{})).needsGuard() {
		t.Error("TLS has a guard")
	}
	t.Setenv(plaintextVariable, "1")
	if new(Options).needsGuard() {
		t.Error("the variable has no effect")
	}
}

// remoteConn is a connection that seems to lead to another machine.
type remoteConn struct{ net.Conn }

func (remoteConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: elsewhere.AsSlice()} }

func TestAKeyStaysOnThisMachine(t *testing.T) {
	t.Setenv(plaintextVariable, "")
	var resolved atomic.Pointer[[]netip.Addr]
	system := systemNetwork
	t.Cleanup(func() { systemNetwork = system })
	systemNetwork = network{source: fromOwn, lookup: func(context.Context, string, string) ([]netip.Addr, error) {
		if addresses := resolved.Load(); addresses != nil {
			return *addresses, nil
		}
		return nil, errors.New("unknown")
	}}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var calls atomic.Int32
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		calls.Add(1)
		return stream.SendMsg(&v1.GetCallerResponse{})
	}))
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	near := listener.Addr().String()
	far := strings.Replace(near, "127.0.0.1", "localhost", 1)
	connect := func(options Options) *Client {
		client, err := Connect(options)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		return client
	}
	expect := func(client *Client, want error) {
		t.Helper()
		for end := time.Now().Add(10 * time.Second); ; time.Sleep(10 * time.Millisecond) {
			if _, err := client.Caller(t.Context()); errors.Is(err, want) {
				return
			} else if err == nil || time.Now().After(end) {
				t.Fatalf("got %v, want %v", err, want)
			}
		}
	}

	client := connect(Options{Endpoints: []string{far, far}, Key: "qk.secret", Rounds: 1})
	expect(client, ErrUnavailable)
	resolved.Store(&[]netip.Addr{loopback, elsewhere})
	expect(client, ErrBadKey)
	_, put := client.Values.Put(t.Context(), "a", nil)
	_, watched := client.Quorum.Watch(WatchOptions{}).Next(t.Context())
	lost := newSession(client.pool, "1-2.3", "1-2", time.Second, now())
	<-lost.ctx.Done()
	for _, err := range []error{put, watched, lost.WaitLost(t.Context(), 0)} {
		if !errors.Is(err, ErrBadKey) || OutcomeUnknown(err) || !strings.HasPrefix(err.Error(), "the access key is not sent to "+far) {
			t.Error(err)
		}
	}
	dialer := grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
		conn, err := net.Dial("tcp", near)
		return remoteConn{conn}, err
	})
	expect(connect(Options{Endpoints: []string{near}, Key: "qk.secret", DialOptions: []grpc.DialOption{dialer}}), ErrBadKey)
	if calls.Load() != 0 {
		t.Error("the agent was called")
	}

	expect(connect(Options{Endpoints: []string{far, near}, Key: "qk.secret"}), nil)
	expect(connect(Options{Endpoints: []string{far}}), nil)
	expect(connect(Options{Endpoints: []string{far}, Key: "qs.service"}), nil)
	resolved.Store(&[]netip.Addr{loopback, own})
	expect(client, nil)
}
