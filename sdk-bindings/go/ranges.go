package quorate

import (
	"cmp"
	"context"
	"iter"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// Range selects the paths that match all its fields. Paths are ordered by their bytes.
type Range struct {
	// Prefix is the prefix of the paths. Default: any.
	Prefix string
	// Start is the first path of the range. Default: no lower bound.
	Start string
	// End is the first path after the range. Default: no upper bound.
	End string
}

// ReadOptions are options for reading values.
type ReadOptions struct {
	// Revision is the revision at which to read. The read fails with [ErrRevisionCompacted] if the cluster no longer has
	// it. Default: the current one.
	Revision uint64
	// Consistency is how current the answer must be. Default: [Latest].
	Consistency v1.Consistency
}

// ListWith is [Values.List] for a range, with options.
func (v *Values) ListWith(ctx context.Context, paths Range, options ReadOptions) iter.Seq2[*v1.Value, error] {
	return v.list(ctx, paths, options.withDefaults(), false)
}

// ListPathsWith is [Values.ListWith] without the bytes of the values.
func (v *Values) ListPathsWith(ctx context.Context, paths Range, options ReadOptions) iter.Seq2[*v1.Value, error] {
	return v.list(ctx, paths, options.withDefaults(), true)
}

func (v *Values) list(ctx context.Context, paths Range, options ReadOptions, pathsOnly bool) iter.Seq2[*v1.Value, error] {
	return pages(ctx, v.pool, func(ctx context.Context, stubs *Stubs, token string) (*v1.ListValuesResponse, error) {
		return stubs.Values.ListValues(ctx, &v1.ListValuesRequest{
			Prefix: paths.Prefix, StartPath: paths.Start, EndPath: paths.End, Revision: options.Revision,
			Consistency: options.Consistency, PathsOnly: pathsOnly, PageSize: page, PageToken: token,
		})
	}, (*v1.ListValuesResponse).GetValues)
}

// Count returns the number of values in a range that the caller may see.
//
// Errors: those of [Values.GetWith].
func (v *Values) Count(ctx context.Context, paths Range, options ReadOptions) (uint64, error) {
	answer, err := ask(ctx, v.pool, func(ctx context.Context, stubs *Stubs) (*v1.CountValuesResponse, error) {
		return stubs.Values.CountValues(ctx, &v1.CountValuesRequest{
			Prefix: paths.Prefix, StartPath: paths.Start, EndPath: paths.End,
			Revision: options.Revision, Consistency: options.withDefaults().Consistency,
		})
	})
	return answer.GetCount(), err
}

// DeletePrefix deletes all values with a prefix in one revision, if all conditions hold. An empty prefix fails with
// [ErrBadRequest]: use [Values.DeleteAll]. Otherwise it works like [Values.Put].
func (v *Values) DeletePrefix(ctx context.Context, prefix string, conditions ...*v1.ValueCondition) (*v1.DeleteValuesResponse, error) {
	return v.deleteRange(ctx, Range{Prefix: prefix}, false, conditions)
}

// DeleteRange is [Values.DeletePrefix] for a range. A range without a prefix needs both bounds, or the call fails with
// [ErrOptions].
func (v *Values) DeleteRange(ctx context.Context, paths Range, conditions ...*v1.ValueCondition) (*v1.DeleteValuesResponse, error) {
	if paths.Prefix == "" && (paths.Start == "" || paths.End == "") {
		return nil, &OptionsError{Text: "a range to delete needs a prefix or both bounds"}
	}
	return v.deleteRange(ctx, paths, false, conditions)
}

// DeleteAll is [Values.DeletePrefix] for all values of the cluster.
func (v *Values) DeleteAll(ctx context.Context, conditions ...*v1.ValueCondition) (*v1.DeleteValuesResponse, error) {
	return v.deleteRange(ctx, Range{}, true, conditions)
}

func (v *Values) deleteRange(
	ctx context.Context, paths Range, all bool, conditions []*v1.ValueCondition,
) (*v1.DeleteValuesResponse, error) {
	id := requestID()
	return ask(ctx, v.pool, func(ctx context.Context, stubs *Stubs) (*v1.DeleteValuesResponse, error) {
		return stubs.Values.DeleteValues(ctx, &v1.DeleteValuesRequest{
			Prefix: paths.Prefix, StartPath: paths.Start, EndPath: paths.End, All: all, Conditions: conditions,
			RequestId: id, RequestAge: requestAge(ctx),
		})
	})
}

func (o ReadOptions) withDefaults() ReadOptions {
	o.Consistency = cmp.Or(o.Consistency, Latest)
	return o
}
