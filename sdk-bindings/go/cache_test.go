package quorate

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// streamingClient returns a client whose streams play the steps that send gets: messages, errors and pauses.
func streamingClient(t *testing.T) (client *Client, send func(...any)) {
	steps := make(chan any, 100)
	_, client = serveWith(t, func(stream grpc.ServerStream) (err error) {
		if isProbe(stream) {
			return stream.SendMsg(&v1.GetQuorumResponse{})
		}
		for err == nil {
			var step any
			select {
			case step = <-steps:
			case <-stream.Context().Done():
				return nil
			}
			switch step := step.(type) {
			case error:
				err = step
			case time.Duration:
				err = pause(stream.Context(), step)
			default:
				err = stream.SendMsg(step)
			}
		}
		return err
	})
	return client, func(all ...any) {
		for _, step := range all {
			steps <- step
		}
		synctest.Wait()
	}
}

func isProbe(stream grpc.ServerStream) bool {
	method, _ := grpc.Method(stream.Context())
	return method == v1.QuorumService_GetQuorum_FullMethodName
}

func snapshotMessage(path, cursor string, first bool) *v1.WatchValuesResponse {
	snapshot := &v1.ValueSnapshot{Values: []*v1.Value{{Path: path}}, More: cursor == "", First: first}
	return &v1.WatchValuesResponse{Cursor: cursor, Message: &v1.WatchValuesResponse_Snapshot{Snapshot: snapshot}}
}

func putMessage(path, cursor string) *v1.WatchValuesResponse {
	return &v1.WatchValuesResponse{Cursor: cursor, Message: &v1.WatchValuesResponse_Put{Put: &v1.Value{Path: path}}}
}

func expectNext(t *testing.T, watch *Watch[v1.WatchValuesResponse], expected *v1.WatchValuesResponse, cursor string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if message, err := watch.Next(ctx); !proto.Equal(message, expected) || watch.Cursor() != cursor {
		t.Fatalf("%v at %q, %v; expected %v at %q", message, watch.Cursor(), err, expected, cursor)
	}
}

func TestWatchReturnsOnlyWholeBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, send := streamingClient(t)
		watch := client.Values.Watch("", WatchOptions{})
		defer watch.Close()
		send(snapshotMessage("lost", "", true), errCut, snapshotMessage("a", "", true), snapshotMessage("b", "1", false))
		expectNext(t, watch, snapshotMessage("a", "", true), "")
		expectNext(t, watch, snapshotMessage("b", "1", false), "1")
		// Together, the pauses are longer than a stream may be silent.
		send(putMessage("c", ""), errCut, idle*2/3, putMessage("c", ""), idle*2/3, putMessage("d", "2"))
		expectNext(t, watch, putMessage("c", ""), "1")
		expectNext(t, watch, putMessage("d", "2"), "2")
		send(snapshotMessage("lost", "", true), snapshotMessage("e", "3", true))
		expectNext(t, watch, snapshotMessage("e", "3", true), "3")
	})
}

func TestCacheAppliesWholeBatchesAndReportsStaleness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, send := streamingClient(t)
		send(snapshotMessage("a", "1", true))
		cache, err := client.Values.Cache(t.Context(), "")
		must(t, err)
		defer cache.Close()
		for index, step := range []struct {
			send            any
			paths           string
			stale, notifies bool
		}{
			{putMessage("b", ""), "a", false, false},
			{putMessage("c", "2"), "abc", false, true},
			{errCut, "abc", true, true},
			{snapshotMessage("d", "", true), "abc", true, false},
			{snapshotMessage("e", "3", false), "de", false, true},
			{&v1.WatchValuesResponse{Cursor: "3", Header: &v1.ResponseHeader{Stale: true}}, "de", true, true},
			{&v1.WatchValuesResponse{Cursor: "3", Header: &v1.ResponseHeader{Revision: 3}}, "de", false, true},
			{refusedWith(codes.PermissionDenied, ErrAccessDenied), "de", true, true},
		} {
			changed, notified := cache.Changed(), false
			send(step.send)
			select {
			case <-changed:
				notified = true
			case <-time.After(5 * time.Second):
			}
			entries, _ := cache.Snapshot()
			paths := strings.Join(slices.Sorted(maps.Keys(entries)), "")
			if paths != step.paths || cache.Stale() != step.stale || notified != step.notifies {
				t.Fatal(index, paths, cache.Stale(), notified)
			}
		}
		if !errors.Is(cache.Err(), ErrAccessDenied) || cache.Revision() != 3 || cache.Get("d") == nil {
			t.Error(cache.Err(), cache.Revision())
		}
	})
}

func TestCacheWithoutWholeSnapshotDoesNotOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, send := streamingClient(t)
		send(snapshotMessage("a", "", true))
		_, err := client.Values.Cache(t.Context(), "")
		expectOutcome(t, err, context.DeadlineExceeded, "", false)
	})
}

func TestNameCacheKeepsOneBindingPerSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, send := streamingClient(t)
		bindings := []*v1.Binding{{Path: "a", SessionId: "1"}, {Path: "a", SessionId: "2"}}
		send(&v1.WatchNamesResponse{Cursor: "1", Message: &v1.WatchNamesResponse_Snapshot{Snapshot: &v1.NameSnapshot{Bindings: bindings, First: true}}})
		cache, err := client.Names.Cache(t.Context(), "")
		must(t, err)
		send(&v1.WatchNamesResponse{Cursor: "2", Message: &v1.WatchNamesResponse_Bound{Bound: bindings[0]}})
		for index, binding := range bindings {
			if len(cache.Get("a")) != len(bindings)-index {
				t.Error(index, cache.Get("a"))
			}
			send(&v1.WatchNamesResponse{Cursor: "3", Message: &v1.WatchNamesResponse_Unbound{Unbound: &v1.NameUnbound{Binding: binding}}})
		}
		client.Close()
		synctest.Wait()
		if entries, _ := cache.Snapshot(); len(entries) != 0 || !cache.Stale() || !errors.Is(cache.Err(), ErrClosed) {
			t.Error(entries, cache.Err())
		}
	})
}
