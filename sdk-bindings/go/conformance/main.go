// The conformance driver of the Go SDK. tests/conformance/README.md describes its operations.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	quorate "github.com/quorate/quorate/sdk-bindings/go"
	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// step is an operation with its arguments. Missing arguments are zero.
type step struct {
	ID                                                                           uint64
	Op                                                                           string
	Client, Session, Path, Watch, Kind, Cursor, Token, Label, Group, Prefix      string
	Value, Reason, Mode, Departure, Participant, Late, Error, Lock, Who, At, Key string
	Endpoints, Requires, Delete                                                  []string
	Try, Shared, Double, Local                                                   bool
	Size                                                                         int
	Rounds                                                                       int
	Limit, Level                                                                 uint32
	Generation                                                                   uint64
	Count, Least, Most                                                           *uint32
	Revision                                                                     *uint64
	Members, Put                                                                 map[string]string
	Revisions                                                                    map[string]uint64
	TTL, Timeout, Margin, Delay, Deadline, Idle, Period                          seconds
	CallTimeout                                                                  seconds `json:"call_timeout"`
	AttemptTimeout                                                               seconds `json:"attempt_timeout"`
	ExpectedRevision                                                             *uint64 `json:"expected_revision"`
	SessionID                                                                    string  `json:"session_id"`
	KeepPlace                                                                    bool    `json:"keep_place"`
	StaysOpen                                                                    bool    `json:"stays_open"`
	ReleaseNow                                                                   bool    `json:"release_now"`
	RequireQuorum                                                                bool    `json:"require_quorum"`

	Quorum        string
	Cache, Start  string
	All, Exact    bool
	Lease         uint64
	EndBefore     string  `json:"end_before"`
	AtRevision    uint64  `json:"at_revision"`
	AfterRevision uint64  `json:"after_revision"`
	WithPrevious  bool    `json:"with_previous"`
	RankOnly      bool    `json:"rank_only"`
	LastCall      seconds `json:"last_call"`
}

type seconds float64

func (s seconds) span() time.Duration { return time.Duration(float64(s) * float64(time.Second)) }

// consistency returns the consistency of a read: the zero value, unless the step asks for the agent's own copy.
func (s *step) consistency() (wanted v1.Consistency) {
	if s.Local {
		return quorate.Local
	}
	return wanted
}

// value returns the value of the step, or a value of the given size.
func (s *step) value() []byte {
	if s.Size > 0 {
		return bytes.Repeat([]byte("x"), s.Size)
	}
	return []byte(s.Value)
}

type result map[string]any

// at is a path of a session.
type at struct{ session, path string }

// driver has the objects of the scenario, by the names that the scenario gave them.
type driver struct {
	lock      sync.Mutex
	clients   map[string]*quorate.Client
	sessions  map[string]*quorate.Session
	locks     map[at]*quorate.Lock
	elections map[at]*quorate.Election
	barriers  map[at]barrier
	watches   map[string]watch
	caches    map[string]cache
	programs  map[string]*participant
	quorums   map[string]*quorate.QuorumLease
}

// watch is a watch of any kind.
type watch struct {
	next   func(context.Context) (protoreflect.ProtoMessage, error)
	cursor func() string
	stale  func() bool
	close  func()
}

func main() {
	d := &driver{
		clients:   map[string]*quorate.Client{},
		sessions:  map[string]*quorate.Session{},
		locks:     map[at]*quorate.Lock{},
		elections: map[at]*quorate.Election{},
		barriers:  map[at]barrier{},
		watches:   map[string]watch{},
		caches:    map[string]cache{},
		programs:  map[string]*participant{},
		quorums:   map[string]*quorate.QuorumLease{},
	}
	var writing sync.Mutex
	lines := bufio.NewReader(os.Stdin)
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return
		}
		go func() {
			answer := result{}
			var told step
			if err := json.Unmarshal(line, &told); err != nil {
				answer["error"] = result{"kind": "other", "text": err.Error()}
			} else if ok, err := d.do(told); err != nil {
				answer["error"] = result{
					"kind": kindOf(err), "reason": reasonOf(err), "outcome_unknown": quorate.OutcomeUnknown(err), "text": err.Error(),
				}
			} else {
				answer["ok"] = ok
			}
			answer["id"] = told.ID
			text, err := json.Marshal(answer)
			if err != nil {
				panic(err)
			}
			writing.Lock()
			defer writing.Unlock()
			fmt.Println(string(text))
		}()
	}
}

func kindOf(err error) string {
	switch {
	case errors.Is(err, quorate.ErrOptions):
		return "options"
	case errors.As(err, new(*quorate.RefusedError)):
		return "refused"
	case errors.Is(err, quorate.ErrUnavailable):
		return "unavailable"
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, errNoCallback):
		return "deadline"
	case errors.Is(err, quorate.ErrConnectionLost):
		return "lost"
	}
	return "other"
}

func reasonOf(err error) any {
	if reason := quorate.ReasonOf(err); reason != "" {
		return reason
	}
	return nil
}

// found returns the object with a name.
func found[K comparable, V any](d *driver, known map[K]V, name K) V {
	d.lock.Lock()
	defer d.lock.Unlock()
	return known[name]
}

// kept returns the object with a name, and makes it if there is none.
func kept[K comparable, V any](d *driver, known map[K]V, name K, create func() V) V {
	d.lock.Lock()
	defer d.lock.Unlock()
	if _, there := known[name]; !there {
		known[name] = create()
	}
	return known[name]
}

// put stores an object under a name.
func put[K comparable, V any](d *driver, known map[K]V, name K, made V) {
	d.lock.Lock()
	defer d.lock.Unlock()
	known[name] = made
}

func (d *driver) do(s step) (result, error) {
	ctx := context.Background()
	if s.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.Timeout.span())
		defer cancel()
	}
	key := at{s.Session, s.Path}
	client, session := found(d, d.clients, s.Client), found(d, d.sessions, s.Session)
	waiting := quorate.WaitOptions{KeepPlace: s.KeepPlace}
	entering := quorate.EnterOptions{WaitOptions: waiting, Participant: s.Participant, Generation: s.Generation}
	switch s.Op {
	case "connect":
		made, err := quorate.Connect(quorate.Options{
			Endpoints: s.Endpoints, CallTimeout: s.CallTimeout.span(), AttemptTimeout: s.AttemptTimeout.span(), Rounds: s.Rounds,
			At: s.At, Key: quorate.Key(s.Key), RequireQuorum: s.RequireQuorum,
		})
		put(d, d.clients, s.Client, made)
		return result{}, err
	case "close_client":
		client.Close()
		return result{}, nil
	case "agent":
		answer, err := client.Agent(ctx)
		return result{"node": answer.GetHeader().GetNodeName()}, err
	case "caller":
		answer, err := client.Caller(ctx)
		return result{"account": answer.GetCaller().GetAccount(), "may": append([]string{}, answer.GetMay()...)}, err
	case "view":
		answer, err := client.Membership.View(ctx)
		members := []string{}
		for _, member := range answer.GetView().GetMembers() {
			members = append(members, member.GetNodeName())
		}
		return result{"members": members, "state": answer.GetState().String()}, err
	case "nodes":
		names := []string{}
		for node, err := range client.Membership.Nodes(ctx) {
			if err != nil {
				return nil, err
			}
			names = append(names, node.GetNodeName())
		}
		slices.Sort(names)
		return result{"nodes": names}, nil
	case "sites":
		sites, err := client.Sites.List(ctx)
		names := []string{}
		for _, site := range sites {
			names = append(names, site.GetSiteName())
		}
		return result{"sites": names}, err
	case "quorum":
		answer, err := client.Quorum.Get(ctx)
		return result{"has": answer.GetQuorum().GetGranted(), "epoch": answer.GetQuorum().GetEpoch()}, err
	case "await_quorum":
		lease, err := client.AwaitQuorum(ctx)
		if err != nil {
			return nil, err
		}
		put(d, d.quorums, s.Quorum, lease)
		return result{"epoch": lease.Epoch()}, nil
	case "has_quorum":
		return result{"valid": found(d, d.quorums, s.Quorum).IsValid()}, nil
	case "quorum_lost":
		_ = found(d, d.quorums, s.Quorum).WaitLost(ctx, 0)
		return result{}, ctx.Err()
	case "close_quorum":
		found(d, d.quorums, s.Quorum).Close()
		return result{}, nil
	case "open_session":
		options := quorate.SessionOptions{TTL: s.TTL.span(), Label: s.Label, Group: s.Group}
		return d.opened(s)(client.OpenSession(ctx, options))
	case "resume_session":
		return d.opened(s)(client.ResumeSession(ctx, s.Token))
	case "close_session":
		return result{}, session.Close(ctx)
	case "detach_session":
		return result{"token": session.Detach()}, nil
	case "valid":
		return result{"valid": session.IsValid(), "left": session.Left().Seconds()}, nil
	case "wait_lost":
		return result{"reason": reasonOf(session.WaitLost(ctx, s.Margin.span()))}, nil
	case "acquire":
		lock := d.lockOf(session, key, s)
		if s.Try {
			token, held, err := lock.TryAcquire(ctx)
			if !held {
				return result{"token": nil}, err
			}
			return granted(token, err)
		}
		return granted(lock.AcquireWith(ctx, waiting))
	case "release":
		return result{}, d.lockOf(session, key, s).Release(ctx)
	case "held":
		return result{"valid": d.lockOf(session, key, s).IsValid()}, nil
	case "lock":
		answer, err := client.Locks.Get(ctx, s.Path, quorate.Latest)
		holders := []string{}
		for _, holder := range answer.GetHolders() {
			holders = append(holders, holder.GetSessionId())
		}
		return result{"holders": holders, "waiting": answer.GetWaiting()}, err
	case "campaign":
		return granted(d.electionOf(session, key, s).CampaignWith(ctx, waiting))
	case "proclaim":
		return result{}, d.electionOf(session, key, s).Proclaim(ctx, []byte(s.Value))
	case "resign":
		return result{}, d.electionOf(session, key, s).Resign(ctx)
	case "leader":
		leader, err := client.Elections.Leader(ctx, s.Path, quorate.Latest)
		if leader == nil {
			return result{"value": nil}, err
		}
		return result{"value": string(leader.GetValue())}, err
	case "bind":
		options := quorate.BindOptions{Shared: s.Shared, ExpectedRevision: s.ExpectedRevision}
		bound, err := session.Bind(ctx, s.Path, s.value(), options)
		return result{"token": shown(quorate.TokenOf(bound.GetToken())), "revision": bound.GetModifiedRevision()}, err
	case "unbind":
		return result{}, session.Unbind(ctx, s.Path, nil)
	case "name":
		bound, err := client.Names.Get(ctx, s.Path, quorate.Latest)
		bindings := []result{}
		for _, binding := range bound {
			bindings = append(bindings, shownAt(binding))
		}
		return result{"bindings": bindings}, err
	case "names":
		return listed(client.Names.List(ctx, s.Prefix, s.consistency()))
	case "put", "delete", "value", "values", "change", "first", "count", "delete_prefix",
		"grant_lease", "renew_lease", "lease", "revoke_lease":
		return d.doValues(ctx, client.Values, s)
	case "open_cache":
		made, err := openCache(ctx, client, s)
		put(d, d.caches, s.Cache, made)
		return result{}, err
	case "cached":
		return found(d, d.caches, s.Cache).show(s.Path), nil
	case "close_cache":
		found(d, d.caches, s.Cache).close()
		return result{}, nil
	case "end_session":
		return result{}, client.EndSession(ctx, s.SessionID, s.ReleaseNow)
	case "end_reservation":
		return result{}, client.EndReservation(ctx, s.Path)
	case "enter":
		generation, err := d.barrierOf(session, key, s).EnterAs(ctx, entering)
		return result{"generation": generation}, err
	case "meet":
		options := quorate.MeetOptions{EnterOptions: entering, RankOnly: s.RankOnly}
		met, err := d.barrierOf(session, key, s).MeetWith(ctx, s.value(), options)
		return meetingShown(met), err
	case "leave_with_result":
		left, err := d.barrierOf(session, key, s).LeaveWithResult(ctx)
		return result{"generation": left.Generation, "absent": absentShown(left.Absent)}, err
	case "leave":
		generation, err := d.barrierOf(session, key, s).Leave(ctx)
		return result{"generation": generation}, err
	case "abort":
		generation, err := d.barrierOf(session, key, s).Abort(ctx, s.Reason)
		return result{"generation": generation}, err
	case "barrier":
		answer, err := client.Barriers.GetWith(ctx, s.Path, s.consistency())
		return result{"arrived": len(answer.GetArrivedSessionIds()), "missing": answer.GetMissing()}, err
	case "watch":
		made, err := watchOf(client, s)
		put(d, d.watches, s.Watch, made)
		return result{}, err
	case "next":
		return next(found(d, d.watches, s.Watch), s)
	case "stale":
		return result{"stale": found(d, d.watches, s.Watch).stale()}, nil
	case "close_watch":
		found(d, d.watches, s.Watch).close()
		return result{}, nil
	case "recovery":
		answer, err := client.Recovery.Get(ctx)
		return recoveryShown(answer.GetRecovery()), err
	case "participate":
		put(d, d.programs, s.Participant, participate(client, s))
		return result{}, nil
	case "phase", "finish", "notice", "participation", "stop_participating":
		return found(d, d.programs, s.Participant).do(s)
	case "background":
		return result{"left": background()}, nil
	}
	return nil, fmt.Errorf("no such step: %s", s.Op)
}

func (d *driver) opened(s step) func(*quorate.Session, error) (result, error) {
	return func(session *quorate.Session, err error) (result, error) {
		if err != nil {
			return nil, err
		}
		put(d, d.sessions, s.Session, session)
		return result{"id": session.ID(), "token": session.Token()}, nil
	}
}

func (d *driver) lockOf(session *quorate.Session, key at, s step) *quorate.Lock {
	return kept(d, d.locks, key, func() *quorate.Lock {
		modes := map[string]v1.NameMode{"shared": quorate.Shared, "counted": quorate.Counted}
		return session.Lock(s.Path, quorate.LockOptions{Mode: modes[s.Mode], Limit: s.Limit, Delay: s.Delay.span()})
	})
}

func (d *driver) electionOf(session *quorate.Session, key at, s step) *quorate.Election {
	return kept(d, d.elections, key, func() *quorate.Election { return session.Election(s.Path, []byte(s.Value)) })
}

func watchOf(client *quorate.Client, s step) (watch, error) {
	options := quorate.WatchOptions{Cursor: s.Cursor}
	switch s.Kind {
	case "names":
		return anyWatch(client.Names.Watch(s.Path, options)), nil
	case "values":
		return anyWatch(client.Values.WatchWith(s.Path, quorate.ValueWatchOptions{
			WatchOptions: options, Exact: s.Exact, WithPrevious: s.WithPrevious, AfterRevision: s.AfterRevision,
		})), nil
	case "events":
		return anyWatch(client.Events.Watch(quorate.EventFilter{PathPrefix: s.Path}, options)), nil
	case "membership":
		return anyWatch(client.Membership.Watch(0, options)), nil
	case "leader":
		return anyWatch(client.Elections.Observe(s.Path, options)), nil
	case "barrier":
		return anyWatch(client.Barriers.Watch(s.Path, options)), nil
	}
	return watch{}, fmt.Errorf("no such watch: %s", s.Kind)
}

func anyWatch[M any](of *quorate.Watch[M]) watch {
	read := func(ctx context.Context) (protoreflect.ProtoMessage, error) {
		message, err := of.Next(ctx)
		return any(message).(protoreflect.ProtoMessage), err
	}
	return watch{read, of.Cursor, of.Stale, of.Close}
}

// next returns the next message that is not a bookmark.
func next(from watch, s step) (result, error) {
	limit := s.Timeout.span()
	if limit == 0 {
		limit = 10 * time.Second
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	for {
		message, err := from.next(ctx)
		if err != nil {
			return nil, err
		}
		said := message.ProtoReflect()
		field := said.WhichOneof(said.Descriptor().Oneofs().ByName("message"))
		if field == nil {
			return result{"kind": nil, "cursor": from.cursor()}, nil
		}
		if field.Name() != "bookmark" {
			answer := messageShown(said.Get(field).Message().Interface())
			answer["kind"], answer["cursor"] = field.Name(), from.cursor()
			if change, ok := message.(*v1.WatchValuesResponse); ok {
				answer["previous"] = valueShown(change.GetPrevious())["value"]
			}
			return answer, nil
		}
	}
}

// messageShown is the answer for a message of a watch.
func messageShown(message protoreflect.ProtoMessage) result {
	answer := result{}
	switch message := message.(type) {
	case *v1.Binding:
		answer = shownAt(message)
	case *v1.NameUnbound:
		answer["path"], answer["end"] = message.GetBinding().GetPath(), message.GetReason().String()
	case *v1.NameSnapshot:
		answer["paths"], answer["more"] = pathsOf(message.GetBindings()), message.GetMore()
	case *v1.Value:
		answer = shownAt(message)
	case *v1.ValueDeleted:
		answer["path"], answer["revision"] = message.GetPath(), message.GetRevision()
	case *v1.ValueSnapshot:
		answer["paths"], answer["more"] = pathsOf(message.GetValues()), message.GetMore()
	case *v1.Event:
		said := message.ProtoReflect()
		if field := said.WhichOneof(said.Descriptor().Oneofs().ByName("kind")); field != nil {
			answer["event"] = field.Name()
		}
	}
	if with, ok := message.(interface{ GetFirst() bool }); ok {
		answer["first"] = with.GetFirst()
	}
	if with, ok := message.(interface{ GetReason() v1.SnapshotReason }); ok {
		answer["reason"] = with.GetReason().String()
	}
	return answer
}

// valued is a binding or a durable value.
type valued interface {
	GetPath() string
	GetValue() []byte
	GetModifiedRevision() uint64
}

// shownAt is the answer for a binding or a value. A long value is shown by its length.
func shownAt(one valued) result {
	value := any(nil)
	if len(one.GetValue()) <= 256 {
		value = string(one.GetValue())
	}
	return result{"path": one.GetPath(), "value": value, "size": len(one.GetValue()), "revision": one.GetModifiedRevision()}
}

func pathsOf[V valued](all []V) []string {
	paths := []string{}
	for _, one := range all {
		paths = append(paths, one.GetPath())
	}
	return paths
}

// listed is the answer for a listing: its length, and its first and last entry.
func listed[V valued](all iter.Seq2[V, error]) (result, error) {
	answer := result{"count": 0, "first": nil, "last": nil}
	count := 0
	for one, err := range all {
		if err != nil {
			return nil, err
		}
		if count++; count == 1 {
			answer["first"] = one.GetPath()
		}
		answer["count"], answer["last"] = count, one.GetPath()
	}
	return answer, nil
}

func granted(token quorate.Token, err error) (result, error) {
	return result{"token": shown(token)}, err
}

// shown returns a token as a list. Lists of tokens compare like the tokens.
func shown(token quorate.Token) []uint64 { return []uint64{token.Epoch, token.Counter} }

// background returns the functions of the SDK and of gRPC in which goroutines are still running.
func background() []string {
	stacks := make([]byte, 1<<20)
	stacks = stacks[:runtime.Stack(stacks, true)]
	left := []string{}
	for stack := range strings.SplitSeq(string(stacks), "\n\n") {
		for line := range strings.Lines(stack) {
			of := strings.HasPrefix(line, "github.com/quorate/quorate/sdk-bindings/go.") || strings.HasPrefix(line, "google.golang.org/grpc")
			if of {
				left = append(left, strings.TrimSpace(line))
				break
			}
		}
	}
	return left
}
