package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/tests/etcd/judges/cluster"
)

const agentCount = 3

// fault is a failure of some agents.
type fault struct {
	name string
	// victims count from the leader, which is 0.
	victims []int
	// stages follow each other. Each lasts for a random time.
	stages []stage
}

type stage struct {
	act func(*cluster.Member) error
	// isolates is set if the victims run on, and must not serve reads.
	isolates bool
}

var (
	kill   = stage{act: (*cluster.Member).Kill}
	freeze = stage{act: (*cluster.Member).Freeze}
	cut    = stage{act: (*cluster.Member).Cut, isolates: true}
)

var faults = []fault{
	{"kill the leader", []int{0}, []stage{kill}},
	{"kill a follower", []int{1}, []stage{kill}},
	{"kill the leader and a follower", []int{0, 2}, []stage{kill}},
	{"kill all", []int{0, 1, 2}, []stage{kill}},
	{"freeze the leader", []int{0}, []stage{freeze}},
	{"freeze a follower", []int{2}, []stage{freeze}},
	{"freeze and kill both followers", []int{1, 2}, []stage{freeze, kill}},
	{"cut off the leader", []int{0}, []stage{cut}},
	{"cut off a follower", []int{1}, []stage{cut}},
	{"cut off all", []int{0, 1, 2}, []stage{cut}},
	{"cut off and kill the leader", []int{0}, []stage{cut, kill}},
}

const (
	// A stage may end before the others notice it, or well after they have a new leader.
	shortestStage, longestStage = 200 * time.Millisecond, 5 * time.Second
	// isolationTime exceeds the lease of a leader.
	isolationTime = 2 * time.Second
	// calm is the time for which the cluster works before and after a fault.
	calm = 3 * time.Second
)

// inject causes a fault, and returns when the cluster has recovered.
func inject(ctx context.Context, c *cluster.Cluster, f fault) error {
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	var victims []*cluster.Member
	var names []string
	for _, offset := range f.victims {
		victim := c.Members[(leader+offset)%agentCount]
		victims, names = append(victims, victim), append(names, victim.Name)
	}
	for _, s := range f.stages {
		span := (shortestStage + rand.N(longestStage-shortestStage)).Round(time.Millisecond)
		log.Printf("  %s: %v for %v", f.name, names, span)
		for _, victim := range victims {
			if err := s.act(victim); err != nil {
				return err
			}
		}
		cluster.Sleep(ctx, span)
		if s.isolates && span > isolationTime && servesReads(ctx, victims[0]) {
			return fmt.Errorf("%s serves linearizable reads %v after it was cut off", names[0], span)
		}
	}
	return c.Heal(ctx)
}

func servesReads(ctx context.Context, m *cluster.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	return m.Read(ctx) == nil
}
