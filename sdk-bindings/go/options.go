package quorate

import (
	"fmt"
	"log/slog"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"
)

// Options are the options of a client. A field that is zero has its default.
type Options struct {
	// Endpoints are the API addresses of 1 to 64 agents, as host:port, [v6]:port or unix:/path. The client uses the
	// first one that answers. When that one fails, it uses the next one.
	Endpoints []string
	// At names the cluster of clusters in which all calls are made, when the agents' own cluster is a member of one. The
	// agents pass the calls on. Default: their own cluster.
	At string
	// TLS has the certificates, to use TLS with all endpoints but Unix sockets. Default: plain text.
	TLS *TLS
	// ConnectTimeout is the maximum time for one attempt to connect: 10 ms to 1 min. Default: 1 s.
	ConnectTimeout time.Duration
	// CallTimeout is the maximum time for one call that does not wait for other sessions, with all its attempts: 10 ms
	// to 1 h. Default: 5 s.
	CallTimeout time.Duration
	// AttemptTimeout is the maximum time for one attempt of a call, before the client tries the next endpoint: 10 ms to
	// 1 h. Default: an equal share of the call's time for each endpoint, but no less than a third of it.
	AttemptTimeout time.Duration
	// Rounds is how often a call tries each endpoint before it fails with [ErrUnavailable]: 1 to 100. Default: 3.
	Rounds int
	// MaxMessageSize is the maximum size of a received message, in bytes: 64 KiB to 1 GiB. Default: 16 MiB.
	MaxMessageSize int
	// KeepAliveInterval is the time between two HTTP/2 pings on a connection, also while it is idle: 10 s to 1 h. gRPC
	// for Go allows no less. Default: 10 s.
	KeepAliveInterval time.Duration
	// KeepAliveTimeout is the time after which a connection is closed if a ping is not answered: 100 ms to 1 h.
	// Default: 5 s.
	KeepAliveTimeout time.Duration
	// Logger gets messages about failover, retries and interrupted watches at debug level, and about the loss of a
	// session and stale data at warning level. Default: only panics of callbacks are logged, to [slog.Default].
	Logger *slog.Logger
	// DialOptions are further options for each gRPC connection, such as interceptors, or the stats handler of an
	// instrumentation. They take precedence over those of this package. With any of them, each call is a gRPC call of
	// its own, which is slower than the streams of calls that a client uses otherwise.
	DialOptions []grpc.DialOption
	// Key is the access key, which is sent with every call. Not allowed with KeyFile.
	//
	// Without TLS, a client with a key skips the endpoints on other machines. If none is left, calls fail with
	// [ErrBadKey]. Set the variable QUORATE_ALLOW_PLAINTEXT_KEY to 1 if a proxy encrypts the connections.
	Key Key
	// KeyFile is the file with the access key. A new key in it is used after 1 s at the latest, and at once when an agent
	// refuses the old one. While the file cannot be used, the last good key stays. Default without Key: the file in the
	// variable QUORATE_KEY_FILE, unless it is missing or may not be read when the client is made.
	KeyFile string
	// RequireQuorum refuses the data of agents that are cut off or have not joined, even if there is no other agent.
	// Calls then fail with [ErrUnavailable] and the reason [ErrStale], and watches reconnect until they give up.
	// Default: the client accepts stale data when it finds no current agent.
	RequireQuorum bool
}

// TLS has the certificates for TLS. All files are in PEM format. They are read for each connection, so renewed files
// need no new client. While they cannot be used together, the last good ones stay.
type TLS struct {
	// CA is the file with the authorities that sign the certificates of the agents.
	CA string
	// Certificate is the file with the certificate of the client, for agents that ask for one.
	Certificate string
	// Key is the file with the key of that certificate, without a password. It may be the file of the certificate.
	Key string
	// ServerName is the name that the certificates of the agents must have. Default: the host of the endpoint.
	ServerName string
}

const maxEndpoints = 64

var (
	hostName    = regexp.MustCompile(`^[A-Za-z0-9._-]+$`)
	digits      = regexp.MustCompile(`^[0-9]+$`)
	clusterName = regexp.MustCompile(`^[a-z0-9.-]{1,63}$`)
)

// checked returns the options with all defaults, or an error if a value is not allowed.
func (o Options) checked() (Options, error) {
	if len(o.Endpoints) < 1 || len(o.Endpoints) > maxEndpoints {
		return o, &OptionsError{fmt.Sprintf("there are %d endpoints, allowed are 1 to %d", len(o.Endpoints), maxEndpoints)}
	}
	endpoints := make([]string, 0, len(o.Endpoints))
	for _, text := range o.Endpoints {
		endpoint, why := parseEndpoint(text)
		if why != "" {
			return o, &OptionsError{fmt.Sprintf("%q is no endpoint: %s", text, why)}
		}
		endpoints = append(endpoints, endpoint)
	}
	o.Endpoints = endpoints
	if o.At != "" && !clusterName.MatchString(o.At) {
		return o, &OptionsError{fmt.Sprintf("At is %q, allowed is the name of a cluster: 1 to 63 characters of a-z, 0-9, '-' and '.'", o.At)}
	}
	for _, span := range []struct {
		name               string
		value              *time.Duration
		least, most, usual time.Duration
	}{
		{"ConnectTimeout", &o.ConnectTimeout, 10 * time.Millisecond, time.Minute, time.Second},
		{"CallTimeout", &o.CallTimeout, 10 * time.Millisecond, time.Hour, 5 * time.Second},
		{"AttemptTimeout", &o.AttemptTimeout, 10 * time.Millisecond, time.Hour, 0},
		{"KeepAliveInterval", &o.KeepAliveInterval, 10 * time.Second, time.Hour, 10 * time.Second},
		{"KeepAliveTimeout", &o.KeepAliveTimeout, 100 * time.Millisecond, time.Hour, 5 * time.Second},
	} {
		if *span.value == 0 {
			*span.value = span.usual
		} else if *span.value < span.least || *span.value > span.most {
			return o, outOfRange(span.name, *span.value, span.least, span.most)
		}
	}
	for _, number := range []struct {
		name               string
		value              *int
		least, most, usual int
	}{
		{"Rounds", &o.Rounds, 1, 100, 3},
		{"MaxMessageSize", &o.MaxMessageSize, 64 << 10, 1 << 30, 16 << 20},
	} {
		if *number.value == 0 {
			*number.value = number.usual
		} else if *number.value < number.least || *number.value > number.most {
			return o, outOfRange(number.name, *number.value, number.least, number.most)
		}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o, nil
}

// share returns the maximum time for one attempt of a call with this limit.
func (o *Options) share(limit time.Duration) time.Duration {
	share := o.AttemptTimeout
	if share == 0 {
		share = limit / time.Duration(min(len(o.Endpoints), 3))
	}
	return min(share, limit)
}

func outOfRange(name string, value, least, most any) error {
	return &OptionsError{fmt.Sprintf("%s is %v, allowed is %v to %v", name, value, least, most)}
}

// parseEndpoint returns an endpoint in its usual form, or why the text is not an endpoint.
func parseEndpoint(text string) (endpoint, why string) {
	trimmed := strings.TrimSpace(text)
	// "unix:7401" is a host with a port.
	if path, ok := strings.CutPrefix(trimmed, "unix:"); ok && !digits.MatchString(path) {
		if !strings.HasPrefix(strings.TrimPrefix(path, "//"), "/") {
			return "", "the path of a socket must be absolute, as in unix:/path"
		}
		return "unix:/" + strings.TrimLeft(path, "/"), ""
	}
	if strings.Contains(trimmed, "://") {
		return "", "it must be host:port, as in 127.0.0.1:7401, without a scheme; for TLS set Options.TLS"
	}
	colon := strings.LastIndexByte(trimmed, ':')
	if colon < 0 {
		return "", "the port is missing"
	}
	host := trimmed[:colon]
	port, err := strconv.ParseUint(trimmed[colon+1:], 10, 16)
	if err != nil || port == 0 {
		return "", "the port must be a number from 1 to 65535"
	}
	inner, bracketed := strings.CutPrefix(host, "[")
	switch {
	case host == "":
		return "", "the host is missing"
	case bracketed:
		address, err := netip.ParseAddr(strings.TrimSuffix(inner, "]"))
		if err != nil || !address.Is6() || !strings.HasSuffix(inner, "]") {
			return "", "not an IPv6 address in brackets"
		}
	case strings.Contains(host, ":"):
		return "", "an IPv6 address needs brackets, as in [::1]:7401"
	case !hostName.MatchString(host):
		return "", "the host has characters that no host name has"
	}
	return fmt.Sprintf("%s:%d", host, port), ""
}
