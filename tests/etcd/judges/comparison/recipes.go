package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorate/quorate/tests/etcd/judges/cluster"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	electionpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	lockpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/protobuf/proto"
)

// Locks and elections have names and leases that other requests leave alone.
var (
	recipeNames  = []string{"lock", "lock/", "lock\x00\xff"}
	recipeLeases = []int64{0x10, 0xabc, 0x7edcba9876543210, 0x1f, -0x20}
)

const unknownLease = 404

// contender is a call of Lock or Campaign.
type contender struct {
	exchange
	lease int64
}

// enqueue starts a few calls, each when the key of the previous one exists.
func (r *round) enqueue(request func(lease int64) proto.Message) (queue []contender) {
	for _, index := range r.Perm(len(recipeLeases))[:1+r.IntN(4)] {
		lease := recipeLeases[index]
		r.call(&pb.LeaseGrantRequest{ID: lease, TTL: longTTL})
		queue = append(queue, contender{r.begin(r.transport(), request(lease)), lease})
		r.awaitWrite()
	}
	return queue
}

// awaitWrite waits until both servers have made one more revision by themselves.
func (r *round) awaitWrite() {
	r.revision++
	for side, server := range r.servers {
		err := cluster.Wait(r.ctx, fmt.Sprint("revision ", r.revision), func(ctx context.Context) error {
			response, err := pb.NewKVClient(server.Conn).Range(ctx, &pb.RangeRequest{Key: []byte("none")})
			if err == nil && response.Header.GetRevision() < r.revision {
				return fmt.Errorf("%s is at revision %d", sideNames[side], response.Header.GetRevision())
			}
			return err
		})
		if err != nil {
			r.abort("%w", err)
		}
	}
	r.compareContents()
}

// abandon may cancel a call that waits. The server must then delete its key.
func (r *round) abandon(queue []contender) []contender {
	if len(queue) < 2 || r.percent(70) {
		return queue
	}
	index := 1 + r.IntN(len(queue)-1)
	queue[index].cancel()
	r.awaitWrite()
	return slices.Delete(queue, index, index+1)
}

// demandWaiting reports calls that Quorate has answered before their turn.
func (r *round) demandWaiting(queue []contender) {
	for _, c := range queue {
		select {
		case a := <-c.answers[quorateSide]:
			r.differ(c.exchange, "waits", a)
			r.abort("the queues of the servers have diverged")
		default:
		}
	}
}

func (r *round) revokeRecipeLeases() {
	for _, lease := range recipeLeases {
		r.call(&pb.LeaseRevokeRequest{ID: lease})
	}
}

func (r *round) contendForLock() {
	name := []byte(pick(&r.generator, recipeNames...))
	queue := r.abandon(r.enqueue(func(lease int64) proto.Message { return &lockpb.LockRequest{Name: name, Lease: lease} }))
	var expired []contender
	if last := len(queue) - 1; last > 0 && r.percent(25) {
		// This call loses its key, and must fail at the latest when its turn comes.
		r.call(&pb.LeaseRevokeRequest{ID: queue[last].lease})
		queue, expired = queue[:last], queue[last:]
	}
	for index, c := range queue {
		held, ok := r.finish(c.exchange).response.(*lockpb.LockResponse)
		c.cancel()
		if !ok {
			r.abort("etcd gave no lock")
		}
		if r.percent(30) {
			r.repeatClaim(c.request, &pb.PutRequest{Key: held.Key, Lease: c.lease})
		}
		r.demandWaiting(queue[index+1:])
		r.call(pick[proto.Message](&r.generator,
			&lockpb.UnlockRequest{Key: held.Key}, &lockpb.UnlockRequest{Key: held.Key},
			&pb.LeaseRevokeRequest{ID: c.lease}, &pb.DeleteRangeRequest{Key: held.Key}))
	}
	for _, c := range expired {
		r.finish(c.exchange)
		c.cancel()
	}
	r.revokeRecipeLeases()
}

func (r *round) contendInElection() {
	name := []byte(pick(&r.generator, recipeNames...))
	question := &electionpb.LeaderRequest{Name: name}
	queue := r.abandon(r.enqueue(func(lease int64) proto.Message {
		return &electionpb.CampaignRequest{Name: name, Lease: lease, Value: r.value()}
	}))
	observer := r.begin(r.transport(), observeRequest{question})
	defer observer.cancel()
	for index, c := range queue {
		c.waited = index > 0
		won, ok := r.finish(c.exchange).response.(*electionpb.CampaignResponse)
		c.cancel()
		if !ok {
			r.abort("etcd elected nobody")
		}
		r.finish(observer)
		for range r.IntN(3) {
			before := r.revision
			r.call(r.leaderRequest(won.Leader))
			if r.revision > before {
				r.finish(observer)
			}
		}
		if r.percent(30) {
			write := &pb.PutRequest{Key: won.Leader.Key, Value: r.value(), Lease: c.lease}
			r.repeatClaim(&electionpb.CampaignRequest{Name: name, Lease: c.lease, Value: write.Value}, write)
			r.finish(observer)
		}
		r.call(question)
		r.demandWaiting(queue[index+1:])
		r.call(pick[proto.Message](&r.generator, &electionpb.ResignRequest{Leader: won.Leader}, &pb.LeaseRevokeRequest{ID: c.lease}))
		r.call(&electionpb.ProclaimRequest{Leader: won.Leader, Value: r.value()})
	}
	r.call(question)
	r.revokeRecipeLeases()
}

// leaderRequest returns a request that leaves the leader in office.
func (g *generator) leaderRequest(leader *electionpb.LeaderKey) proto.Message {
	stale := proto.CloneOf(leader)
	stale.Rev--
	return pick[proto.Message](g,
		&electionpb.ProclaimRequest{Leader: leader, Value: g.value()},
		&electionpb.ProclaimRequest{Leader: stale, Value: g.value()},
		&electionpb.ResignRequest{Leader: stale})
}

// strayRecipeRequest returns a request about a lock, a leader or a lease that does not exist.
func (g *generator) strayRecipeRequest() proto.Message {
	name := []byte(pick(g, recipeNames...))
	leader := maybe(g, 70, &electionpb.LeaderKey{Name: name, Key: []byte("lock/1"), Rev: g.revision, Lease: unknownLease})
	return pick[proto.Message](g,
		&lockpb.LockRequest{Name: name, Lease: unknownLease},
		&lockpb.UnlockRequest{Key: maybe(g, 70, name)},
		&electionpb.CampaignRequest{Name: name, Lease: unknownLease},
		&electionpb.LeaderRequest{Name: name},
		&electionpb.ProclaimRequest{Leader: leader},
		&electionpb.ResignRequest{Leader: leader})
}
