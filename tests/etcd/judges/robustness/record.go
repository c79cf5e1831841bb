package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/tests/etcd/judges/cluster"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.uber.org/zap"
	"golang.org/x/time/rate"
)

// history is everything that the clients of one round have seen.
type history struct {
	Reports []report.ClientReport
	// Events has all changes, in order.
	Events []*mvccpb.Event
	// UniqueRevisions is set if the traffic changes one key at a time.
	UniqueRevisions bool
	Start           time.Time
	Traffic         time.Duration
}

// roundLimit ends the calls of the suite that have no time limit of their own.
const roundLimit = 5 * time.Minute

// record runs traffic on a new cluster while the faults occur.
func record(ctx context.Context, folder string, w workload, faults []fault) (h history, err error) {
	ctx, cancel := context.WithTimeout(ctx, roundLimit)
	defer cancel()
	c, err := cluster.Start(ctx, cluster.Config{Server: server(), Size: agentCount, Folder: folder, Relays: true})
	if err != nil {
		return h, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	h = history{UniqueRevisions: w.ExpectUniqueRevision(), Start: time.Now()}
	ids := identity.NewIDProvider()
	clients, watchers := client.NewSet(ids, h.Start), client.NewSet(ids, h.Start)
	if err := traffic.CheckEmptyDatabaseAtStart(ctx, zap.NewNop(), c.Endpoints(), clients); err != nil {
		return h, err
	}
	changes := startJournal(ctx, c)
	lastRevision, watched := make(chan int64, 1), make(chan error, 1)
	go func() {
		watched <- client.CollectClusterWatchEvents(ctx, client.CollectClusterWatchEventsParam{
			Lg: zap.NewNop(), Endpoints: c.Endpoints(), MaxRevisionChan: lastRevision, ClientSet: watchers,
		})
	}()

	err = runTraffic(ctx, c, clients, changes, w, faults)
	h.Traffic = time.Since(h.Start)
	var revision int64
	if err == nil {
		revision, err = conclude(ctx, c, clients)
	}
	if err == nil {
		err = changes.await(ctx, revision)
	}
	if err == nil {
		lastRevision <- revision
		select {
		case err = <-watched:
		case <-time.After(time.Minute):
			err = fmt.Errorf("not every agent has sent the events up to revision %d", revision)
		}
	}
	cancel()
	h.Reports, h.Events = slices.Concat(clients.Reports(), watchers.Reports()), changes.snapshot()
	return h, err
}

func runTraffic(ctx context.Context, c *cluster.Cluster, clients *client.ClientSet, changes *journal, w workload, faults []fault) error {
	gate, err := startGate(c, changes)
	if err != nil {
		return err
	}
	defer gate.server.Stop()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var running sync.WaitGroup
	finish := make(chan struct{})
	profile, limiter := traffic.KeyValueMedium, rate.NewLimiter(rate.Limit(*qps), *qps)
	keys, objects := traffic.NewKeyStore(10, "key"), traffic.NewKubernetesStorage()
	err = errors.Join(
		traffic.SimulateKeyValueTraffic(ctx, &running, &profile, c.Endpoints(), clients, w, traffic.RunTrafficLoopParam{
			QPSLimiter: limiter, IDs: clients.IdentityProvider(), LeaseIDStorage: identity.NewLeaseIDStorage(),
			NonUniqueRequestConcurrencyLimiter: traffic.NewConcurrencyLimiter(profile.MaxNonUniqueRequestConcurrency),
			KeyStore:                           keys, Storage: objects, Finish: finish,
		}),
		traffic.SimulateWatchTraffic(ctx, &running, &traffic.WatchDefault, c.Endpoints(), clients, w, traffic.RunWatchLoopParam{
			Config: traffic.WatchDefault, QPSLimiter: limiter, KeyStore: keys, Storage: objects, Finish: finish, Logger: zap.NewNop(),
		}),
		traffic.SimulateCompactionTraffic(ctx, &running, &traffic.CompactionDefault, []string{gate.address}, clients, w,
			traffic.RunCompactLoopParam{Period: traffic.CompactionDefault.Period, Finish: finish}))
	err = errors.Join(err, work(ctx, changes))
	for _, f := range faults {
		if err == nil {
			err = inject(ctx, c, f)
		}
		if err == nil {
			err = work(ctx, changes)
		}
	}
	close(finish)
	if err != nil {
		cancel()
	}
	running.Wait()
	return err
}

// work leaves the cluster alone for a while, and until the traffic has changed it.
func work(ctx context.Context, changes *journal) error {
	const leastRevisions = 20
	goal := changes.revision() + leastRevisions
	cluster.Sleep(ctx, calm)
	return changes.await(ctx, goal)
}

// conclude makes a last write, as the checker demands, and returns its revision. It then reads all keys from each agent at that revision,
// so that the checker compares their contents with the journal.
func conclude(ctx context.Context, c *cluster.Cluster, clients *client.ClientSet) (revision int64, err error) {
	for _, m := range c.Members {
		recorder, err := clients.NewClient([]string{m.Endpoint})
		if err != nil {
			return 0, err
		}
		err = cluster.Wait(ctx, "the last write and read", func(ctx context.Context) error {
			written, err := recorder.Put(ctx, "last", fmt.Sprint(clients.IdentityProvider().NewRequestID()))
			if err == nil {
				revision = written.Header.Revision
				_, err = recorder.Range(ctx, "/", "z", revision, 0, false)
			}
			return err
		})
		if err != nil {
			return 0, err
		}
	}
	return revision, nil
}
