package tests

import (
	"testing"
	"time"

	quorate "github.com/quorate/quorate/sdk-bindings/go"
)

func TestExpiredValueLeavesCacheAndStaysInHistory(t *testing.T) {
	ctx, client := connected(t)
	const path = "go/expiry/a"
	cache, err := client.Values.Cache(ctx, path)
	must(t, err)
	defer cache.Close()
	put, err := client.Values.PutWith(ctx, path, []byte("1"), quorate.PutOptions{TTL: time.Second})
	must(t, err)
	for changed := cache.Changed(); cache.Revision() <= put.GetModifiedRevision() || cache.Get(path) != nil; changed = cache.Changed() {
		select {
		case <-changed:
			must(t, cache.Err())
		case <-ctx.Done():
			t.Fatal("the value did not expire")
		}
	}
	old, err := client.Values.GetWith(ctx, path, quorate.ReadOptions{Revision: put.GetModifiedRevision()})
	check(t, err == nil && string(old.GetValue()) == "1", old, err)
	_, err = client.Values.RenewLease(ctx, put.GetLeaseId())
	is(t, err, quorate.ErrLeaseNotFound)
}
