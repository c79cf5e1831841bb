package quorate

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// GrantLease returns a new durable lease with a time to live of 1 s to 365 days. When it expires or is revoked, its
// values are deleted in one revision. The SDK does not renew it: call [Values.RenewLease].
//
// Errors: those of [Values.Put].
func (v *Values) GrantLease(ctx context.Context, ttl time.Duration) (*v1.ValueLease, error) {
	id := requestID()
	answer, err := ask(ctx, v.pool, func(ctx context.Context, stubs *Stubs) (*v1.GrantLeaseResponse, error) {
		return stubs.Values.GrantLease(ctx, &v1.GrantLeaseRequest{Ttl: durationpb.New(ttl), RequestId: id, RequestAge: requestAge(ctx)})
	})
	return answer.GetLease(), err
}

// RenewLease starts the time to live of a lease again. Count that time from the start of this call.
//
// Errors: [ErrLeaseNotFound] if the lease has ended.
func (v *Values) RenewLease(ctx context.Context, lease uint64) (*v1.ValueLease, error) {
	answer, err := ask(ctx, v.pool, func(ctx context.Context, stubs *Stubs) (*v1.RenewLeaseResponse, error) {
		return stubs.Values.RenewLease(ctx, &v1.RenewLeaseRequest{LeaseId: lease})
	})
	return answer.GetLease(), err
}

// GetLease returns a lease with its remaining time.
//
// Errors: [ErrLeaseNotFound] if the lease has ended.
func (v *Values) GetLease(ctx context.Context, lease uint64) (*v1.ValueLease, error) {
	answer, err := ask(ctx, v.pool, func(ctx context.Context, stubs *Stubs) (*v1.GetLeaseResponse, error) {
		return stubs.Values.GetLease(ctx, &v1.GetLeaseRequest{LeaseId: lease})
	})
	return answer.GetLease(), err
}

// RevokeLease ends a lease, and deletes its values.
//
// Errors: [ErrLeaseNotFound] if the lease has ended, and those of [Values.Put].
func (v *Values) RevokeLease(ctx context.Context, lease uint64) (*v1.RevokeLeaseResponse, error) {
	id := requestID()
	return ask(ctx, v.pool, func(ctx context.Context, stubs *Stubs) (*v1.RevokeLeaseResponse, error) {
		return stubs.Values.RevokeLease(ctx, &v1.RevokeLeaseRequest{LeaseId: lease, RequestId: id, RequestAge: requestAge(ctx)})
	})
}

// LeasedEdit sets a value that belongs to a lease in [Values.Change].
func LeasedEdit(path string, value []byte, lease uint64) *v1.ValueEdit {
	return &v1.ValueEdit{Path: path, Edit: &v1.ValueEdit_PutLeased{PutLeased: &v1.LeasedValue{Value: value, LeaseId: lease}}}
}
