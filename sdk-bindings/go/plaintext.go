package quorate

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

const plaintextVariable = "QUORATE_ALLOW_PLAINTEXT_KEY"

// accountKeyPrefix marks the key of an account. Other keys are worthless on another machine, or meant for a proxy.
const accountKeyPrefix = "qk."

// keyWithheld is the error of an endpoint that must not get the key.
type keyWithheld string

func (endpoint keyWithheld) Error() string {
	return fmt.Sprintf("the access key is not sent to %s, because that is another machine and the connection has no TLS; "+
		"use TLS, or set %s=1 if a proxy encrypts the connection", string(endpoint), plaintextVariable)
}

// needsGuard tells whether a client that has a key must connect only to this machine.
func (o *Options) needsGuard() bool {
	return o.TLS == nil && os.Getenv(plaintextVariable) != "1" && !hasTLS(o.DialOptions)
}

// hasTLS tells whether dial options bring their own transport security. They are opaque, but gRPC refuses to combine
// plain text with credentials that require security. Nothing is connected.
func hasTLS(options []grpc.DialOption) bool {
	plain := []grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithPerRPCCredentials(secureOnly{}),
	}
	conn, err := grpc.NewClient("passthrough:///unused", append(plain, options...)...)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

type secureOnly struct{ bearer }

func (secureOnly) RequireTransportSecurity() bool { return true }

// areLocal tells whether all addresses belong to this machine. source returns the address from which this machine
// would send to an address.
func areLocal(addresses []netip.Addr, source func(netip.Addr) netip.Addr) bool {
	return !slices.ContainsFunc(addresses, func(address netip.Addr) bool {
		address = address.Unmap()
		// A connection to 0.0.0.0 or :: goes to the loopback interface.
		return !address.IsLoopback() && !address.IsUnspecified() && source(address).WithZone("") != address.WithZone("")
	})
}

// sourceAddress asks the routing table, and sends no packet. The result is invalid if there is no route.
func sourceAddress(to netip.Addr) netip.Addr {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 9)))
	if err != nil {
		return netip.Addr{}
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}

// network is what the guard asks about the network. Tests replace it.
type network struct {
	lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)
	source func(netip.Addr) netip.Addr
}

var systemNetwork = network{net.DefaultResolver.LookupNetIP, sourceAddress}

// localOnly makes plain-text connections to an endpoint, if it is on this machine. It decides for each connection.
type localOnly struct {
	credentials.TransportCredentials
	network
	endpoint string
}

func newLocalOnly(endpoint string) localOnly {
	return localOnly{insecure.NewCredentials(), systemNetwork, endpoint}
}

// dial connects to one of the addresses of the endpoint.
func (l localOnly) dial(ctx context.Context, address string) (net.Conn, error) {
	host, _, _ := net.SplitHostPort(l.endpoint)
	addresses, err := l.addresses(ctx, host)
	if err != nil {
		return nil, err
	}
	// gRPC has resolved the name itself, and may have got another answer.
	if chosen, err := netip.ParseAddrPort(address); err == nil {
		addresses = append(addresses, chosen.Addr())
	}
	if !areLocal(addresses, l.source) {
		return nil, keyWithheld(l.endpoint)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

func (l localOnly) addresses(ctx context.Context, host string) ([]netip.Addr, error) {
	if address, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{address}, nil
	}
	return l.lookup(ctx, "ip", host)
}

// ClientHandshake also covers the connections of a dialer in [Options.DialOptions].
func (l localOnly) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if remote, ok := conn.RemoteAddr().(*net.TCPAddr); ok && !areLocal([]netip.Addr{remote.AddrPort().Addr()}, l.source) {
		return nil, nil, keyWithheld(l.endpoint)
	}
	return l.TransportCredentials.ClientHandshake(ctx, authority, conn)
}

func (l localOnly) Clone() credentials.TransportCredentials { return l }
