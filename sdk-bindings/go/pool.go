package quorate

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// Version is the version of this package.
const Version = "0.5.0"

// The bytes that an agent may send ahead, on one stream and on a connection. A page of a list fits the former.
const streamWindow, connectionWindow = 2 << 20, 16 << 20

// Stubs are the generated clients of one endpoint, for [Call].
type Stubs struct {
	// Endpoint is the endpoint, as host:port.
	Endpoint string
	// Conn is the connection, for services that have no generated client here.
	Conn *grpc.ClientConn

	Access     v1.AccessServiceClient
	Admin      v1.AdminServiceClient
	Barriers   v1.BarrierServiceClient
	Elections  v1.ElectionServiceClient
	Etcd       v1.EtcdServiceClient
	Events     v1.EventServiceClient
	Fencing    v1.FencingServiceClient
	Hierarchy  v1.HierarchyServiceClient
	Locks      v1.LockServiceClient
	Membership v1.MembershipServiceClient
	Names      v1.NameServiceClient
	Quorum     v1.QuorumServiceClient
	Recovery   v1.RecoveryServiceClient
	Roles      v1.RoleServiceClient
	Sessions   v1.SessionServiceClient
	Values     v1.ValueServiceClient
}

// pool has the endpoints of a client, in the order in which calls try them.
type pool struct {
	options Options
	key     *currentKey
	stubs   []*Stubs
	// probes has the probe of each endpoint.
	probes []*probe
	// preferred is the index of the endpoint that answered last.
	preferred atomic.Int64
	// stale tells for each endpoint whether its last data was stale.
	stale []atomic.Bool
	// panics gets the panics of callbacks.
	panics *slog.Logger
	// ctx ends when the client is closed. All calls and watches depend on it.
	ctx  context.Context
	stop context.CancelFunc
	// background has the goroutines of probes and quorum leases.
	background group
}

func newPool(options Options) (*pool, error) {
	panics := cmp.Or(options.Logger, slog.Default())
	options, err := options.checked()
	if err != nil {
		return nil, err
	}
	key, err := newCurrentKey(&options)
	if err != nil {
		return nil, err
	}
	transport := insecure.NewCredentials()
	if options.TLS != nil {
		if transport, err = newRenewingTLS(*options.TLS); err != nil {
			return nil, err
		}
	}
	p := &pool{options: options, key: key, panics: panics, stale: make([]atomic.Bool, len(options.Endpoints))}
	p.ctx, p.stop = context.WithCancel(context.Background())
	for _, endpoint := range options.Endpoints {
		conn, err := dial(endpoint, &options, transport, key)
		if err != nil {
			p.close()
			return nil, &OptionsError{err.Error()}
		}
		var calls grpc.ClientConnInterface = conn
		// The program's interceptors and handlers expect single calls, and a higher level takes no others.
		if len(options.DialOptions) == 0 && options.At == "" {
			calls = &streamingConn{ClientConn: conn, ctx: p.ctx, key: key}
		}
		p.stubs = append(p.stubs, &Stubs{
			Endpoint:   endpoint,
			Conn:       conn,
			Access:     v1.NewAccessServiceClient(conn),
			Admin:      v1.NewAdminServiceClient(conn),
			Barriers:   v1.NewBarrierServiceClient(calls),
			Elections:  v1.NewElectionServiceClient(conn),
			Etcd:       v1.NewEtcdServiceClient(conn),
			Events:     v1.NewEventServiceClient(conn),
			Fencing:    v1.NewFencingServiceClient(conn),
			Hierarchy:  v1.NewHierarchyServiceClient(conn),
			Locks:      v1.NewLockServiceClient(calls),
			Membership: v1.NewMembershipServiceClient(conn),
			Names:      v1.NewNameServiceClient(calls),
			Quorum:     v1.NewQuorumServiceClient(conn),
			Recovery:   v1.NewRecoveryServiceClient(conn),
			Roles:      v1.NewRoleServiceClient(conn),
			Sessions:   v1.NewSessionServiceClient(conn),
			Values:     v1.NewValueServiceClient(calls),
		})
		p.probes = append(p.probes, &probe{pool: p, stubs: p.stubs[len(p.probes)]})
	}
	return p, nil
}

// dial makes the connection to an endpoint, which connects when it is first used.
func dial(target string, options *Options, transport credentials.TransportCredentials, key *currentKey) (*grpc.ClientConn, error) {
	if path, ok := strings.CutPrefix(target, "unix:/"); ok {
		target = (&url.URL{Scheme: "unix", Path: "/" + path}).String()
		transport = insecure.NewCredentials()
	} else if strings.HasPrefix(string(key.get()), accountKeyPrefix) && options.needsGuard() {
		local := newLocalOnly(target)
		// A dialer of the program replaces this one. Its credentials have no TLS, and must not replace the guard.
		all := append([]grpc.DialOption{grpc.WithContextDialer(local.dial)}, dialOptions(options, transport, key)...)
		return grpc.NewClient(target, append(all, grpc.WithTransportCredentials(local))...)
	}
	return grpc.NewClient(target, dialOptions(options, transport, key)...)
}

func dialOptions(options *Options, transport credentials.TransportCredentials, key *currentKey) []grpc.DialOption {
	ours := []grpc.DialOption{
		grpc.WithTransportCredentials(transport),
		grpc.WithUserAgent("quorate-go/" + Version),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(options.MaxMessageSize)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{
			Time: options.KeepAliveInterval, Timeout: options.KeepAliveTimeout, PermitWithoutStream: true,
		}),
		// Calls use the other endpoints meanwhile. This endpoint must be usable soon after its agent is back.
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{
				BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second,
			},
			MinConnectTimeout: options.ConnectTimeout,
		}),
		// Without fixed windows, gRPC estimates the bandwidth with a ping after nearly every response.
		grpc.WithStaticStreamWindowSize(streamWindow),
		grpc.WithStaticConnWindowSize(connectionWindow),
		grpc.WithIdleTimeout(0),
		grpc.WithNoProxy(),
		grpc.WithDisableRetry(),
		grpc.WithDisableServiceConfig(),
	}
	if key.get() != "" {
		ours = append(ours, grpc.WithPerRPCCredentials(bearer{key}))
	}
	if options.At != "" {
		ours = append(ours, atLevel(options.At)...)
	}
	ours = append(ours, options.DialOptions...)
	// The last interceptors see each request that reaches gRPC, also one that another interceptor repeats.
	return append(ours, grpc.WithChainUnaryInterceptor(recordUnary), grpc.WithChainStreamInterceptor(recordStream))
}

// atLevel names the level in each call.
func atLevel(level string) []grpc.DialOption {
	named := func(ctx context.Context) context.Context {
		return metadata.AppendToOutgoingContext(ctx, "quorate-at", level)
	}
	return []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(func(
			ctx context.Context, method string, request, response any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker,
			options ...grpc.CallOption,
		) error {
			return invoke(named(ctx), method, request, response, conn, options...)
		}),
		grpc.WithChainStreamInterceptor(func(
			ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer,
			options ...grpc.CallOption,
		) (grpc.ClientStream, error) {
			return open(named(ctx), desc, conn, method, options...)
		}),
	}
}

// call makes a call at one endpoint after the other, until one answers, the limit is over, or the context ends.
func call[T any](
	ctx context.Context, p *pool, limit time.Duration, what kind, invoke func(context.Context, *Stubs) (T, error),
) (T, error) {
	if end, ok := ctx.Deadline(); ok {
		left := max(time.Until(end), 1)
		if limit == 0 || left < limit {
			limit = left
		}
	}
	plan := newPlan(&p.options, int(p.preferred.Load()), limit, what)
	answer, err := runPlan(ctx, p, &plan, invoke)
	if err != nil && plan.uncertainty.exists {
		err = withUnknownOutcome(err)
	}
	return answer, err
}

// runPlan makes the attempts of a call.
func runPlan[T any](ctx context.Context, p *pool, plan *plan, invoke func(context.Context, *Stubs) (T, error)) (T, error) {
	var none T
	retry := p.newKeyRetry()
	for {
		next, err := plan.step()
		if err != nil {
			return none, err
		}
		if err := p.pause(ctx, next.pause); err != nil {
			return none, err
		}
		stubs, started, delivery := p.stubs[next.index], now(), &delivery{before: plan.uncertainty}
		retry.begin()
		attempt := withDelivery(attemptContext(ctx, &plan.route), delivery)
		answer, err := once(attempt, next.limit, func(ctx context.Context) (T, error) {
			if plan.waits {
				return waitAt(ctx, p, next.index, plan.route.hasFallenBack, invoke)
			}
			return invoke(ctx, stubs)
		})
		if err == nil {
			p.preferred.Store(int64(next.index))
			p.noteAnswer(next.index, answer)
			return answer, nil
		}
		failure := retry.failed(stubs.Endpoint, err)
		failure.isUnsent = delivery.isUnsent()
		plan.uncertainty.record(started, delivery, &failure)
		if err := p.over(ctx); err != nil {
			return none, err
		}
		if err := p.failOver(ctx, plan, next.index, err, failure); err != nil {
			return none, err
		}
	}
}

// failOver prepares the next attempt after a failed one. It returns an error if the call must end.
func (p *pool) failOver(ctx context.Context, plan *plan, index int, cause error, failure failure) error {
	if to, ok := cause.(move); ok {
		plan.route.searched(to.index)
		return nil
	}
	if failure.isSilence() && ctx.Err() == nil {
		p.avoid(index)
	}
	search, err := plan.failed(failure)
	if err != nil {
		return err
	}
	p.options.Logger.DebugContext(ctx, "call failed, trying the next agent", "endpoint", failure.Endpoint, "error", cause)
	if search {
		plan.route.searched(p.findCurrent(ctx, index, plan.searchLimit()))
	}
	return nil
}

// waitAt makes one attempt of a call that waits for other sessions. After a fallback, the attempt ends with a move when
// its agent is stale and another one is current.
func waitAt[T any](
	ctx context.Context, p *pool, index int, hasFallenBack bool, invoke func(context.Context, *Stubs) (T, error),
) (T, error) {
	var search func(context.Context) int
	if hasFallenBack {
		search = func(ctx context.Context) int { return p.findCurrent(ctx, index, searchTime) }
	}
	guarded, done := p.probes[index].guard(ctx, search)
	defer done()
	answer, err := invoke(guarded, p.stubs[index])
	if to, ok := context.Cause(guarded).(move); ok && err != nil {
		return answer, to
	}
	return answer, err
}

// once makes one attempt with a time limit.
func once[T any](ctx context.Context, limit time.Duration, invoke func(context.Context) (T, error)) (T, error) {
	if limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	return invoke(ctx)
}

// ask makes a call that is safe to repeat and does not wait for others.
func ask[T any](ctx context.Context, p *pool, invoke func(context.Context, *Stubs) (T, error)) (T, error) {
	return call(ctx, p, p.options.CallTimeout, kind{}, invoke)
}

// wait makes a call that is safe to repeat and waits for other sessions.
func wait[T any](ctx context.Context, p *pool, invoke func(context.Context, *Stubs) (T, error)) (T, error) {
	return call(ctx, p, 0, kind{waits: true}, invoke)
}

// avoid lets later calls start at another endpoint than this one, which does not respond.
func (p *pool) avoid(index int) {
	p.preferred.CompareAndSwap(int64(index), int64((index+1)%len(p.stubs)))
}

// over returns why a call must end: the client is closed, or the context is canceled. The plan checks deadlines.
func (p *pool) over(ctx context.Context) error {
	if p.ctx.Err() != nil {
		return ErrClosed
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err()
	}
	return nil
}

// pause waits, or returns earlier if the call must end.
func (p *pool) pause(ctx context.Context, span time.Duration) error {
	if span > 0 {
		select {
		case <-time.After(span):
		case <-ctx.Done():
		case <-p.ctx.Done():
		}
	}
	return p.over(ctx)
}

func (p *pool) close() {
	p.stop()
	for _, stubs := range p.stubs {
		// Close fails only if the connection is closed already.
		_ = stubs.Conn.Close()
	}
	p.background.close()
}

// pause waits, or returns earlier if the context ends.
func pause(ctx context.Context, span time.Duration) error {
	if span <= 0 {
		return ctx.Err()
	}
	timer := time.NewTimer(span)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
