package quorate

import (
	"context"
	"iter"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// page is the number of entries in a page of a listing.
const page = 1000

// Client is a client of one cluster, through any of its agents. Close it.
type Client struct {
	// Membership reads the members of the cluster.
	Membership *Membership
	// Quorum reads whether this part of the cluster has quorum, and its fencing epoch.
	Quorum *Quorum
	// Names reads the bindings of paths. [Session.Bind] binds a path.
	Names *Names
	// Locks reads the holders of locks. [Session.Lock] makes a lock to acquire.
	Locks *Locks
	// Elections reads the leaders of elections. [Session.Election] makes an election to join.
	Elections *Elections
	// Barriers reads the state of barriers. [Session.Barrier] makes a barrier to enter.
	Barriers *Barriers
	// Sessions reads the sessions of the cluster.
	Sessions *Sessions
	// Recovery reads the progress of recovery. [Client.Participate] has a program take part in it.
	Recovery *Recovery
	// Events watches the events of the cluster, in one order.
	Events *Events
	// Values reads and changes durable values.
	Values *Values
	// Sites lists the sites of a cluster of clusters.
	Sites *Sites

	pool *pool
}

// Connect makes a client. It sends nothing: the client connects when it is first used.
//
// Errors: [ErrOptions] if an option is not allowed, or a file cannot be read.
func Connect(options Options) (*Client, error) {
	pool, err := newPool(options)
	if err != nil {
		return nil, err
	}
	part := part{pool}
	return &Client{
		Membership: &Membership{part},
		Quorum:     &Quorum{part},
		Names:      &Names{part},
		Locks:      &Locks{part},
		Elections:  &Elections{part},
		Barriers:   &Barriers{part},
		Sessions:   &Sessions{part},
		Recovery:   &Recovery{part},
		Events:     &Events{part},
		Values:     &Values{part},
		Sites:      &Sites{part},
		pool:       pool,
	}, nil
}

// Close closes all connections. Running calls, watches and quorum leases end with [ErrClosed].
// Close sessions first.
func (c *Client) Close() { c.pool.close() }

// Options returns the options of the client, with all defaults.
func (c *Client) Options() Options { return c.pool.options }

// Agent returns the version, identity, addresses, uptime and configuration of the answering agent.
func (c *Client) Agent(ctx context.Context) (*v1.GetAgentResponse, error) {
	return ask(ctx, c.pool, func(ctx context.Context, stubs *Stubs) (*v1.GetAgentResponse, error) {
		return stubs.Admin.GetAgent(ctx, &v1.GetAgentRequest{})
	})
}

// Caller returns the account, groups and rights of this client, and the access mode. It needs no right.
func (c *Client) Caller(ctx context.Context) (*v1.GetCallerResponse, error) {
	return ask(ctx, c.pool, func(ctx context.Context, stubs *Stubs) (*v1.GetCallerResponse, error) {
		return stubs.Access.GetCaller(ctx, &v1.GetCallerRequest{})
	})
}

// IsFiltered tells whether access rules hide paths with this prefix, so that listings may be incomplete.
func (c *Client) IsFiltered(ctx context.Context, prefix string) (bool, error) {
	answer, err := ask(ctx, c.pool, func(ctx context.Context, stubs *Stubs) (*v1.ListNamesResponse, error) {
		return stubs.Names.ListNames(ctx, &v1.ListNamesRequest{Prefix: prefix, Consistency: Local, PageSize: 1})
	})
	return answer.GetHeader().GetFiltered(), err
}

// EndSession ends the session of another program, given its [Session.ID]. This is for operators, when a program hangs.
// The call is safe to repeat.
//
// The program learns this from its next keepalive, and may act on its locks until then. So its names, locks and
// elections stay reserved for [SessionOptions.TTL], or for [LockOptions.Delay] if that is longer. With releaseNow they
// are free immediately. Set it only if the program has certainly ended; otherwise two programs may use one lock at the
// same time.
//
// Errors: [ErrSessionUnknown] if this cluster never had such a session, [ErrSessionLost] if the session was lost
// before, [ErrClusterState] if the session belongs to an agent.
func (c *Client) EndSession(ctx context.Context, id string, releaseNow bool) error {
	_, err := ask(ctx, c.pool, func(ctx context.Context, stubs *Stubs) (*v1.EndSessionResponse, error) {
		return stubs.Sessions.EndSession(ctx, &v1.EndSessionRequest{SessionId: id, ReleaseNow: releaseNow})
	})
	return err
}

// EndReservation frees a name, lock or election that is reserved because its former holder may still rely on it. With
// an empty path, it frees all of them. This is for operators who know that the former holder has ended; otherwise two
// programs may use one lock at the same time. The call is safe to repeat.
//
// Errors: [ErrNameDelayed] if all names are reserved, after a loss of state. Repeat the call with an empty path.
func (c *Client) EndReservation(ctx context.Context, path string) error {
	_, err := ask(ctx, c.pool, func(ctx context.Context, stubs *Stubs) (*v1.EndReservationResponse, error) {
		return stubs.Names.EndReservation(ctx, &v1.EndReservationRequest{Path: path})
	})
	return err
}

// Call makes any call with the failover of a client, for methods that have no wrapper here. It takes
// [Options.CallTimeout] at most, or less if the context ends before. Set repeat if the call is safe to repeat.
// Otherwise it fails with [ErrConnectionLost] when the connection is lost during the call. Pass the context of
// invoke to the stubs: without it, every attempt counts as sent.
func Call[T any](
	ctx context.Context, client *Client, repeat bool, invoke func(ctx context.Context, stubs *Stubs) (T, error),
) (T, error) {
	checked := func(ctx context.Context, stubs *Stubs) (T, error) {
		answer, err := invoke(ctx, stubs)
		if delivery := deliveryOf(ctx); !delivery.observed.Load() {
			delivery.changeSent.Store(true)
		}
		return answer, err
	}
	return call(ctx, client.pool, client.pool.options.CallTimeout, kind{once: !repeat}, checked)
}

// Consistency of a read.
const (
	// Latest: the response includes every change that any agent has confirmed.
	Latest = v1.Consistency_CONSISTENCY_LATEST
	// Local: the answering agent returns its own state, which may lack such changes. This also works without quorum.
	Local = v1.Consistency_CONSISTENCY_LOCAL
)

type part struct{ pool *pool }

type pageOf[E any] interface{ GetNextPageToken() string }

// pages returns all entries of a listing. Each page is fetched when it is needed.
func pages[P pageOf[E], E any](
	ctx context.Context, pool *pool, get func(ctx context.Context, stubs *Stubs, token string) (P, error), entries func(P) []E,
) iter.Seq2[E, error] {
	return func(yield func(E, error) bool) {
		for token := ""; ; {
			answer, err := ask(ctx, pool, func(ctx context.Context, stubs *Stubs) (P, error) { return get(ctx, stubs, token) })
			if err != nil {
				var none E
				yield(none, err)
				return
			}
			for _, entry := range entries(answer) {
				if !yield(entry, nil) {
					return
				}
			}
			if token = answer.GetNextPageToken(); token == "" {
				return
			}
		}
	}
}

// Membership reads the members of the cluster.
type Membership struct{ part }

// View returns the last installed view and its state. Do not act on the view in VIEW_STATE_TRANSITION.
func (m *Membership) View(ctx context.Context) (*v1.GetViewResponse, error) {
	return ask(ctx, m.pool, func(ctx context.Context, stubs *Stubs) (*v1.GetViewResponse, error) {
		return stubs.Membership.GetView(ctx, &v1.GetViewRequest{})
	})
}

// Node returns what the answering node knows about a node. Without a name, that is the answering node itself.
//
// Errors: [ErrNodeNotFound] if the answering node knows no node of that name.
func (m *Membership) Node(ctx context.Context, name string) (*v1.Node, error) {
	answer, err := ask(ctx, m.pool, func(ctx context.Context, stubs *Stubs) (*v1.GetNodeResponse, error) {
		return stubs.Membership.GetNode(ctx, &v1.GetNodeRequest{NodeName: name})
	})
	return answer.GetNode(), err
}

// Nodes returns all nodes that the answering node knows, members first. Each page is fetched when it is needed.
func (m *Membership) Nodes(ctx context.Context) iter.Seq2[*v1.Node, error] {
	return pages(ctx, m.pool, func(ctx context.Context, stubs *Stubs, token string) (*v1.ListNodesResponse, error) {
		return stubs.Membership.ListNodes(ctx, &v1.ListNodesRequest{PageSize: page, PageToken: token})
	}, (*v1.ListNodesResponse).GetNodes)
}

// Watch watches views, transitions, nodes and links. If figures is above 0, the agent sends the figures of all nodes
// and links at this interval: 100 ms to 1 h.
func (m *Membership) Watch(figures time.Duration, options WatchOptions) *Watch[v1.WatchMembershipResponse] {
	return m.WatchWith(MembershipWatchOptions{WatchOptions: options, Figures: figures})
}

// MembershipWatchOptions are options of [Membership.WatchWith].
type MembershipWatchOptions struct {
	WatchOptions
	// Figures is the interval of the figures, as for [Membership.Watch].
	Figures time.Duration
	// WithMissedViews also sends the views that the answering node learned of later, such as those of the other side of
	// a partition. They have Missed set.
	WithMissedViews bool
}

// WatchWith is [Membership.Watch] with more options.
func (m *Membership) WatchWith(options MembershipWatchOptions) *Watch[v1.WatchMembershipResponse] {
	type stream = grpc.ServerStreamingClient[v1.WatchMembershipResponse]
	var interval *durationpb.Duration
	if options.Figures > 0 {
		interval = durationpb.New(options.Figures)
	}
	return newWatch(m.pool, options.WatchOptions, func(ctx context.Context, stubs *Stubs, cursor string) (stream, error) {
		return stubs.Membership.WatchMembership(ctx, &v1.WatchMembershipRequest{
			Cursor: cursor, FiguresInterval: interval, WithMissedViews: options.WithMissedViews,
		})
	})
}

// Quorum reads whether this part of the cluster has quorum, and its fencing epoch.
type Quorum struct{ part }

// Get returns whether the answering node has quorum, and for how long it certainly keeps it. It works without quorum.
func (q *Quorum) Get(ctx context.Context) (*v1.GetQuorumResponse, error) {
	return ask(ctx, q.pool, func(ctx context.Context, stubs *Stubs) (*v1.GetQuorumResponse, error) {
		return stubs.Quorum.GetQuorum(ctx, &v1.GetQuorumRequest{})
	})
}

// Voters returns the voters that the answering node knows, and how voters are chosen.
func (q *Quorum) Voters(ctx context.Context) (*v1.ListVotersResponse, error) {
	return ask(ctx, q.pool, func(ctx context.Context, stubs *Stubs) (*v1.ListVotersResponse, error) {
		return stubs.Quorum.ListVoters(ctx, &v1.ListVotersRequest{})
	})
}

// Explain returns what would happen to quorum if some nodes failed and others left. It changes nothing.
func (q *Quorum) Explain(ctx context.Context, request *v1.ExplainQuorumRequest) (*v1.ExplainQuorumResponse, error) {
	return ask(ctx, q.pool, func(ctx context.Context, stubs *Stubs) (*v1.ExplainQuorumResponse, error) {
		return stubs.Quorum.ExplainQuorum(ctx, request)
	})
}

// Watch watches whether the answering node has quorum: the current state first, then every change.
func (q *Quorum) Watch(options WatchOptions) *Watch[v1.WatchQuorumResponse] {
	type stream = grpc.ServerStreamingClient[v1.WatchQuorumResponse]
	return newWatch(q.pool, options, func(ctx context.Context, stubs *Stubs, _ string) (stream, error) {
		return stubs.Quorum.WatchQuorum(ctx, &v1.WatchQuorumRequest{})
	})
}

// Names reads the bindings of paths.
type Names struct{ part }

// Get returns the bindings of a path: none if it is free, several if it is shared.
func (n *Names) Get(ctx context.Context, path string, consistency v1.Consistency) ([]*v1.Binding, error) {
	answer, err := ask(ctx, n.pool, func(ctx context.Context, stubs *Stubs) (*v1.GetNameResponse, error) {
		return stubs.Names.GetName(ctx, &v1.GetNameRequest{Path: path, Consistency: consistency})
	})
	return answer.GetBindings(), err
}

// List returns the bindings of all paths with a given prefix, sorted by path. Each page is fetched when it is needed.
func (n *Names) List(ctx context.Context, prefix string, consistency v1.Consistency) iter.Seq2[*v1.Binding, error] {
	return pages(ctx, n.pool, func(ctx context.Context, stubs *Stubs, token string) (*v1.ListNamesResponse, error) {
		return stubs.Names.ListNames(ctx, &v1.ListNamesRequest{
			Prefix: prefix, Consistency: consistency, PageSize: page, PageToken: token,
		})
	}, (*v1.ListNamesResponse).GetBindings)
}

// Watch watches the bindings of all paths with a given prefix, without gaps.
func (n *Names) Watch(prefix string, options WatchOptions) *Watch[v1.WatchNamesResponse] {
	type stream = grpc.ServerStreamingClient[v1.WatchNamesResponse]
	return newWatch(n.pool, options, func(ctx context.Context, stubs *Stubs, cursor string) (stream, error) {
		return stubs.Names.WatchNames(ctx, &v1.WatchNamesRequest{Prefix: prefix, Cursor: cursor})
	})
}

// BindOptions are options for binding a path.
type BindOptions struct {
	// Shared lets other sessions bind the path as well.
	Shared bool
	// ExpectedRevision binds the path only if the session's binding was last changed at this revision. 0: only if the
	// session has no binding. Default: no condition.
	ExpectedRevision *uint64
}

// Bind binds a path to a value (at most 64 KiB), or changes the value of a binding of this session. If an attempt is
// repeated, the change is still made once.
//
// Errors: [ErrNameHeld] if another session has bound the path, [ErrNameDelayed] if the path is kept free for a while,
// [ErrNameChanged] if the binding was last changed at another revision, [ErrNameMismatch] if the path has another use,
// such as a lock, or another mode.
func (s *Session) Bind(ctx context.Context, path string, value []byte, options BindOptions) (*v1.BindNameResponse, error) {
	id := requestID()
	return ask(ctx, s.pool, func(ctx context.Context, stubs *Stubs) (*v1.BindNameResponse, error) {
		return stubs.Names.BindName(ctx, &v1.BindNameRequest{
			Session: s.token, Path: path, Value: value, Shared: options.Shared, ExpectedRevision: options.ExpectedRevision,
			RequestId: id, RequestAge: requestAge(ctx),
		})
	})
}

// Unbind removes a binding of the session. With a revision, it does so only if the binding was last changed at that
// revision. The call is safe to repeat.
//
// Errors: [ErrNameNotHeld] if the session has no such binding, [ErrNameChanged] if the binding was last changed at
// another revision.
func (s *Session) Unbind(ctx context.Context, path string, expectedRevision *uint64) error {
	id := requestID()
	_, err := ask(ctx, s.pool, func(ctx context.Context, stubs *Stubs) (*v1.UnbindNameResponse, error) {
		return stubs.Names.UnbindName(ctx, &v1.UnbindNameRequest{
			Session: s.token, Path: path, ExpectedRevision: expectedRevision, RequestId: id, RequestAge: requestAge(ctx),
		})
	})
	return err
}

// Locks reads the holders of locks.
type Locks struct{ part }

// Get returns the holders of a lock, and the sessions in its queue.
func (l *Locks) Get(ctx context.Context, path string, consistency v1.Consistency) (*v1.GetLockResponse, error) {
	return ask(ctx, l.pool, func(ctx context.Context, stubs *Stubs) (*v1.GetLockResponse, error) {
		return stubs.Locks.GetLock(ctx, &v1.GetLockRequest{Path: path, Consistency: consistency})
	})
}

// Elections reads the leaders of elections.
type Elections struct{ part }

// Leader returns the binding of the leader; nil if there is no leader.
func (e *Elections) Leader(ctx context.Context, path string, consistency v1.Consistency) (*v1.Binding, error) {
	answer, err := ask(ctx, e.pool, func(ctx context.Context, stubs *Stubs) (*v1.GetLeaderResponse, error) {
		return stubs.Elections.GetLeader(ctx, &v1.GetLeaderRequest{Path: path, Consistency: consistency})
	})
	return answer.GetLeader(), err
}

// Observe watches the leader of an election: the current leader first, then every change.
func (e *Elections) Observe(path string, options WatchOptions) *Watch[v1.ObserveLeaderResponse] {
	type stream = grpc.ServerStreamingClient[v1.ObserveLeaderResponse]
	return newWatch(e.pool, options, func(ctx context.Context, stubs *Stubs, _ string) (stream, error) {
		return stubs.Elections.ObserveLeader(ctx, &v1.ObserveLeaderRequest{Path: path})
	})
}

// Barriers reads the state of barriers.
type Barriers struct{ part }

// Get returns the latest state of a barrier, with the missing participants.
//
// Errors: [ErrBarrierNotThere] if the barrier is empty.
func (b *Barriers) Get(ctx context.Context, path string) (*v1.Barrier, error) {
	return b.GetWith(ctx, path, Latest)
}

// GetWith is [Barriers.Get] with a consistency.
func (b *Barriers) GetWith(ctx context.Context, path string, consistency v1.Consistency) (*v1.Barrier, error) {
	answer, err := ask(ctx, b.pool, func(ctx context.Context, stubs *Stubs) (*v1.GetBarrierResponse, error) {
		return stubs.Barriers.GetBarrier(ctx, &v1.GetBarrierRequest{Path: path, Consistency: consistency})
	})
	return answer.GetBarrier(), err
}

// List returns the barriers whose paths have a given prefix, sorted by path. Each page is fetched when it is needed.
func (b *Barriers) List(ctx context.Context, prefix string) iter.Seq2[*v1.Barrier, error] {
	return b.ListWith(ctx, prefix, Latest)
}

// ListWith is [Barriers.List] with a consistency.
func (b *Barriers) ListWith(ctx context.Context, prefix string, consistency v1.Consistency) iter.Seq2[*v1.Barrier, error] {
	return pages(ctx, b.pool, func(ctx context.Context, stubs *Stubs, token string) (*v1.ListBarriersResponse, error) {
		return stubs.Barriers.ListBarriers(ctx, &v1.ListBarriersRequest{
			Prefix: prefix, Consistency: consistency, PageSize: page, PageToken: token,
		})
	}, (*v1.ListBarriersResponse).GetBarriers)
}

// Watch watches the state of a barrier: the current state first, then every change.
func (b *Barriers) Watch(path string, options WatchOptions) *Watch[v1.WatchBarrierResponse] {
	type stream = grpc.ServerStreamingClient[v1.WatchBarrierResponse]
	return newWatch(b.pool, options, func(ctx context.Context, stubs *Stubs, _ string) (stream, error) {
		return stubs.Barriers.WatchBarrier(ctx, &v1.WatchBarrierRequest{Path: path})
	})
}

// Sessions reads the sessions of the cluster.
type Sessions struct{ part }

// Get returns the latest state of one session.
//
// Errors: [ErrSessionUnknown] if this cluster never had such a session, [ErrSessionEnded] if the session was closed or
// has expired.
func (s *Sessions) Get(ctx context.Context, id string) (*v1.Session, error) {
	return s.GetWith(ctx, id, Latest)
}

// GetWith is [Sessions.Get] with a consistency.
func (s *Sessions) GetWith(ctx context.Context, id string, consistency v1.Consistency) (*v1.Session, error) {
	answer, err := ask(ctx, s.pool, func(ctx context.Context, stubs *Stubs) (*v1.GetSessionResponse, error) {
		return stubs.Sessions.GetSession(ctx, &v1.GetSessionRequest{SessionId: id, Consistency: consistency})
	})
	return answer.GetSession(), err
}

// List returns the sessions, in the order in which they were opened. Each page is fetched when it is needed.
func (s *Sessions) List(ctx context.Context) iter.Seq2[*v1.Session, error] {
	return s.ListWith(ctx, Latest)
}

// ListWith is [Sessions.List] with a consistency.
func (s *Sessions) ListWith(ctx context.Context, consistency v1.Consistency) iter.Seq2[*v1.Session, error] {
	return pages(ctx, s.pool, func(ctx context.Context, stubs *Stubs, token string) (*v1.ListSessionsResponse, error) {
		return stubs.Sessions.ListSessions(ctx, &v1.ListSessionsRequest{Consistency: consistency, PageSize: page, PageToken: token})
	}, (*v1.ListSessionsResponse).GetSessions)
}

// Recovery reads how services and participants recover after a change of the cluster.
type Recovery struct{ part }

// Get returns the progress of recovery: where each service runs, what it waits for, and why a service cannot run. The
// call waits a few seconds at most, and only while recovery has no leader.
//
// Errors: [ErrQuorumLost] if recovery has no leader for longer.
func (r *Recovery) Get(ctx context.Context) (*v1.GetRecoveryResponse, error) {
	return ask(ctx, r.pool, func(ctx context.Context, stubs *Stubs) (*v1.GetRecoveryResponse, error) {
		return stubs.Recovery.GetRecovery(ctx, &v1.GetRecoveryRequest{})
	})
}

// Watch watches the progress of recovery: the current state first, then every change. A slow reader may miss
// intermediate states, but never the current one.
func (r *Recovery) Watch(options WatchOptions) *Watch[v1.WatchRecoveryResponse] {
	type stream = grpc.ServerStreamingClient[v1.WatchRecoveryResponse]
	return newWatch(r.pool, options, func(ctx context.Context, stubs *Stubs, _ string) (stream, error) {
		return stubs.Recovery.WatchRecovery(ctx, &v1.WatchRecoveryRequest{})
	})
}

// Events watches the events of the cluster, in one order and without gaps.
type Events struct{ part }

// EventFilter selects events. The zero value selects all events but those of missed views.
type EventFilter struct {
	// Kinds are the kinds of events; all kinds if empty.
	Kinds []v1.EventKind
	// PathPrefix selects only those events of names and barriers whose paths have this prefix.
	PathPrefix string
	// WithMissedViews is as in [MembershipWatchOptions].
	WithMissedViews bool
}

// Watch watches events of views, quorum, sessions, names and barriers.
func (e *Events) Watch(filter EventFilter, options WatchOptions) *Watch[v1.WatchEventsResponse] {
	type stream = grpc.ServerStreamingClient[v1.WatchEventsResponse]
	return newWatch(e.pool, options, func(ctx context.Context, stubs *Stubs, cursor string) (stream, error) {
		return stubs.Events.WatchEvents(ctx, &v1.WatchEventsRequest{
			Cursor: cursor, Kinds: filter.Kinds, PathPrefix: filter.PathPrefix, WithMissedViews: filter.WithMissedViews,
		})
	})
}

// Sites lists the sites of a cluster of clusters. List and Watch need [Options.At].
type Sites struct{ part }

// Levels returns the names of the answering agent's cluster and of the clusters of clusters above it, the next one first.
func (s *Sites) Levels(ctx context.Context) ([]string, error) {
	answer, err := ask(ctx, s.pool, func(ctx context.Context, stubs *Stubs) (*v1.ListLevelsResponse, error) {
		return stubs.Hierarchy.ListLevels(ctx, &v1.ListLevelsRequest{})
	})
	return answer.GetLevels(), err
}

// List returns all sites, sorted by name, with what each of them has reported.
//
// Errors: [ErrBadRequest] if the client is not at a cluster of clusters.
func (s *Sites) List(ctx context.Context) ([]*v1.Site, error) {
	answer, err := ask(ctx, s.pool, func(ctx context.Context, stubs *Stubs) (*v1.ListSitesResponse, error) {
		return stubs.Hierarchy.ListSites(ctx, &v1.ListSitesRequest{})
	})
	return answer.GetSites(), err
}

// Watch watches the sites: all of them first, and again after every change.
func (s *Sites) Watch(options WatchOptions) *Watch[v1.WatchSitesResponse] {
	type stream = grpc.ServerStreamingClient[v1.WatchSitesResponse]
	return newWatch(s.pool, options, func(ctx context.Context, stubs *Stubs, _ string) (stream, error) {
		return stubs.Hierarchy.WatchSites(ctx, &v1.WatchSitesRequest{})
	})
}
