package quorate

import (
	"context"
	"errors"
	"iter"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// Values reads and changes durable values. A value has at most 1 MiB, belongs to no session, and stays until it is
// deleted or its lease ends. An acknowledged change survives a power failure of all machines. Changes need quorum.
type Values struct{ part }

// Get returns the value of a path; nil if it does not exist. The call is safe to repeat.
//
// Errors: [ErrClusterState] if the cluster was never formed; [ErrQuorumLost] without quorum. With [Local], only nodes
// that do not vote return it.
func (v *Values) Get(ctx context.Context, path string, consistency v1.Consistency) (*v1.Value, error) {
	return v.get(ctx, path, ReadOptions{Consistency: consistency})
}

// GetWith is [Values.Get] with options, such as an older revision.
func (v *Values) GetWith(ctx context.Context, path string, options ReadOptions) (*v1.Value, error) {
	return v.get(ctx, path, options.withDefaults())
}

func (v *Values) get(ctx context.Context, path string, options ReadOptions) (*v1.Value, error) {
	answer, err := ask(ctx, v.pool, func(ctx context.Context, stubs *Stubs) (*v1.GetValueResponse, error) {
		return stubs.Values.GetValue(ctx, &v1.GetValueRequest{Path: path, Consistency: options.Consistency, Revision: options.Revision})
	})
	return answer.GetValue(), err
}

// List returns the values of all paths with a given prefix, sorted by path. Each page is fetched when it is needed, and
// shows the revision of the first one.
//
// Errors: those of [Values.Get]; [ErrRevisionCompacted] if that revision is compacted meanwhile: start again.
func (v *Values) List(ctx context.Context, prefix string, consistency v1.Consistency) iter.Seq2[*v1.Value, error] {
	return v.list(ctx, Range{Prefix: prefix}, ReadOptions{Consistency: consistency}, false)
}

// ListPaths is [Values.List] without the bytes of the values.
func (v *Values) ListPaths(ctx context.Context, prefix string, consistency v1.Consistency) iter.Seq2[*v1.Value, error] {
	return v.list(ctx, Range{Prefix: prefix}, ReadOptions{Consistency: consistency}, true)
}

// Watch watches the values of all paths with a given prefix, without gaps.
func (v *Values) Watch(prefix string, options WatchOptions) *Watch[v1.WatchValuesResponse] {
	return v.WatchWith(prefix, ValueWatchOptions{WatchOptions: options})
}

// ValueWatchOptions are options of a watch of values. The zero value does the same as [Values.Watch].
type ValueWatchOptions struct {
	WatchOptions
	// Exact watches only the path that equals the prefix.
	Exact bool
	// WithPrevious adds the previous value to each change.
	WithPrevious bool
	// AfterRevision starts with the changes after this revision instead of a snapshot, unless there is a cursor. The
	// watch ends with [ErrRevisionCompacted] if the cluster no longer has them.
	AfterRevision uint64
}

// WatchWith is [Values.Watch] with more options.
func (v *Values) WatchWith(prefix string, options ValueWatchOptions) *Watch[v1.WatchValuesResponse] {
	type stream = grpc.ServerStreamingClient[v1.WatchValuesResponse]
	return newWatch(v.pool, options.WatchOptions, func(ctx context.Context, stubs *Stubs, cursor string) (stream, error) {
		request := &v1.WatchValuesRequest{Prefix: prefix, Cursor: cursor, Exact: options.Exact, WithPrevious: options.WithPrevious}
		if cursor == "" {
			request.AfterRevision = options.AfterRevision
		}
		return stubs.Values.WatchValues(ctx, request)
	})
}

// Put sets a value (at most 1 MiB) if all conditions hold (at most 128). It returns the revision of the change when the
// change is durable at a majority of the voters. If an attempt is repeated, the change is still made once.
//
// Errors: [ErrValueChanged] if a condition on a value does not hold; [ErrNameNotHeld] if a condition of [IfHeld] does
// not hold; [ErrBadRequest] if the value is too long; [ErrLimitReached] if the cluster stores too much;
// [ErrClusterState] if the cluster was never formed. [OutcomeUnknown] tells whether the value may have been set.
func (v *Values) Put(ctx context.Context, path string, value []byte, conditions ...*v1.ValueCondition) (uint64, error) {
	answer, err := v.PutWith(ctx, path, value, PutOptions{}, conditions...)
	return answer.GetModifiedRevision(), err
}

// PutOptions make a value expire. Set one field at most.
type PutOptions struct {
	// TTL gives the value a new lease with this time to live: 1 s to 365 days.
	TTL time.Duration
	// Lease is the id of the lease to which the value belongs; see [Values.GrantLease].
	Lease uint64
}

// PutWith is [Values.Put] with options. It returns the revision of the change and the id of the lease.
//
// Errors: those of [Values.Put]; [ErrLeaseNotFound] if the lease has ended.
func (v *Values) PutWith(
	ctx context.Context, path string, value []byte, options PutOptions, conditions ...*v1.ValueCondition,
) (*v1.PutValueResponse, error) {
	id := requestID()
	return ask(ctx, v.pool, func(ctx context.Context, stubs *Stubs) (*v1.PutValueResponse, error) {
		request := &v1.PutValueRequest{
			Path: path, Value: value, Conditions: conditions, LeaseId: options.Lease, RequestId: id, RequestAge: requestAge(ctx),
		}
		if options.TTL != 0 {
			request.Ttl = durationpb.New(options.TTL)
		}
		return stubs.Values.PutValue(ctx, request)
	})
}

// Delete deletes a value if all conditions hold, and returns whether it existed. Otherwise it works like [Values.Put].
func (v *Values) Delete(ctx context.Context, path string, conditions ...*v1.ValueCondition) (deleted bool, err error) {
	id := requestID()
	answer, err := ask(ctx, v.pool, func(ctx context.Context, stubs *Stubs) (*v1.DeleteValueResponse, error) {
		return stubs.Values.DeleteValue(ctx, &v1.DeleteValueRequest{
			Path: path, Conditions: conditions, RequestId: id, RequestAge: requestAge(ctx),
		})
	})
	return answer.GetDeleted(), err
}

// Change sets and deletes several values. It makes all changes if all conditions hold, and otherwise none. The edits
// have at most 128 different paths and 2 MiB in total. Make them with [PutEdit], [LeasedEdit] and [DeleteEdit].
// Otherwise Change works like [Values.Put].
func (v *Values) Change(
	ctx context.Context, edits []*v1.ValueEdit, conditions ...*v1.ValueCondition,
) (*v1.ChangeValuesResponse, error) {
	id := requestID()
	return ask(ctx, v.pool, func(ctx context.Context, stubs *Stubs) (*v1.ChangeValuesResponse, error) {
		return stubs.Values.ChangeValues(ctx, &v1.ChangeValuesRequest{
			Edits: edits, Conditions: conditions, RequestId: id, RequestAge: requestAge(ctx),
		})
	})
}

// FirstInPeriod returns whether this caller is the first in a period, among all callers with the same path. This is for
// a job that several machines could do, once an hour or once a day. The value of the path gets the name of the first
// caller, which is in who.
//
// Periods count from 1970 in UTC, by the clock of the leader, so a late run does not cancel the next one. For clocks
// that differ, a period begins a tenth early (30 s at most), and two runs are a tenth apart (1 min at most). If the job
// fails, delete the value, so that another caller can do the job.
//
// Errors: those of [Values.Put], except [ErrValueChanged]. If the outcome is unknown, call it again: at most one
// attempt succeeds. If the result is then false, the value says who was first, which may be this caller.
func (v *Values) FirstInPeriod(ctx context.Context, path string, period time.Duration, who string) (bool, error) {
	id, conditions := requestID(), []*v1.ValueCondition{IfOlderThan(path, almost(period))}
	_, err := ask(ctx, v.pool, func(ctx context.Context, stubs *Stubs) (*v1.PutValueResponse, error) {
		return stubs.Values.PutValue(ctx, &v1.PutValueRequest{
			Path: path, Value: []byte(who), Conditions: conditions, Period: durationpb.New(period),
			RequestId: id, RequestAge: requestAge(ctx),
		})
	})
	if errors.Is(err, ErrValueChanged) {
		return false, nil
	}
	return err == nil, err
}

// almost returns how old a value must be for a period to be over: a little less than the period, because clocks differ.
func almost(period time.Duration) time.Duration { return period - min(period/10, time.Minute) }

// IfRevision is the condition that a value was last changed at this revision. 0: the value does not exist.
func IfRevision(path string, revision uint64) *v1.ValueCondition {
	return &v1.ValueCondition{Path: path, Condition: &v1.ValueCondition_ModifiedRevision{ModifiedRevision: revision}}
}

// IfOlderThan is the condition that a value was last changed at least this long ago, by the clocks of the agents, or
// does not exist.
func IfOlderThan(path string, age time.Duration) *v1.ValueCondition {
	return &v1.ValueCondition{Path: path, Condition: &v1.ValueCondition_OlderThan{OlderThan: durationpb.New(age)}}
}

// IfHeld is the condition that a lock, election or name is held with this token. So a program that was suspended and
// lost its lock changes nothing. [Lock.Condition] and [Election.Condition] use the current token.
func IfHeld(path string, token Token) *v1.ValueCondition {
	return &v1.ValueCondition{Path: path, Condition: &v1.ValueCondition_HeldUnder{HeldUnder: token.Proto()}}
}

// PutEdit sets a value in [Values.Change].
func PutEdit(path string, value []byte) *v1.ValueEdit {
	return &v1.ValueEdit{Path: path, Edit: &v1.ValueEdit_Put{Put: value}}
}

// DeleteEdit deletes a value in [Values.Change]. A value that does not exist is no error.
func DeleteEdit(path string) *v1.ValueEdit {
	return &v1.ValueEdit{Path: path, Edit: &v1.ValueEdit_Delete{Delete: true}}
}
