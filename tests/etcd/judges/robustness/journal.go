package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/tests/etcd/judges/cluster"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// journal collects all changes of a cluster. It watches every agent, and takes each revision from the first that sends it.
type journal struct {
	mutex  sync.Mutex
	events []*mvccpb.Event
}

func startJournal(ctx context.Context, c *cluster.Cluster) *journal {
	j := &journal{}
	for _, m := range c.Members {
		go func() {
			for j.follow(ctx, m); cluster.Sleep(ctx, 50*time.Millisecond); {
				j.follow(ctx, m)
			}
		}()
	}
	return j
}

// follow returns when the watch ends.
func (j *journal) follow(ctx context.Context, m *cluster.Member) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := pb.NewWatchClient(m.Conn).Watch(ctx)
	if err != nil {
		return
	}
	request := &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: j.revision() + 1}
	if stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}}) != nil {
		return
	}
	for {
		response, err := stream.Recv()
		if err != nil || response.Canceled {
			return
		}
		j.mutex.Lock()
		known := lastRevision(j.events)
		j.events = append(j.events, slices.DeleteFunc(response.Events, func(e *mvccpb.Event) bool { return e.Kv.ModRevision <= known })...)
		j.mutex.Unlock()
	}
}

func (j *journal) snapshot() []*mvccpb.Event {
	j.mutex.Lock()
	defer j.mutex.Unlock()
	return slices.Clip(j.events)
}

func (j *journal) revision() int64 {
	return lastRevision(j.snapshot())
}

func (j *journal) await(ctx context.Context, revision int64) error {
	return cluster.Wait(ctx, fmt.Sprint("the events of revision ", revision), func(context.Context) error {
		if reached := j.revision(); reached < revision {
			return fmt.Errorf("the last one has revision %d", reached)
		}
		return nil
	})
}

func lastRevision(events []*mvccpb.Event) int64 {
	if len(events) == 0 {
		return 1
	}
	return events[len(events)-1].Kv.ModRevision
}
