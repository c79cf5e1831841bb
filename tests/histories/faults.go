package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"path/filepath"
	"syscall"
	"time"
)

// fault is a failure of some agents.
type fault struct {
	name string
	// victims count from the leader, which is 0.
	victims []int
	// frozen is the time between SIGSTOP and the next signal. Meanwhile, writes get under way.
	frozen time.Duration
	// down is the time between SIGKILL and the restart. With 0, the agents get SIGCONT instead.
	down time.Duration
}

var faults = []fault{
	{"kill the leader", []int{0}, 0, time.Second},
	{"freeze and kill both followers", []int{1, 2}, 300 * time.Millisecond, 8 * time.Second},
	{"freeze and kill a follower", []int{1}, 300 * time.Millisecond, time.Second},
	{"freeze and thaw the leader", []int{0}, 2500 * time.Millisecond, 0},
	{"kill the leader and a follower", []int{0, 1}, 0, 2 * time.Second},
	{"freeze and kill both followers, and restart at once", []int{1, 2}, 300 * time.Millisecond, time.Millisecond},
	{"freeze and kill the leader", []int{0}, 300 * time.Millisecond, time.Second},
	{"freeze and kill all", []int{0, 1, 2}, time.Second, 2 * time.Second},
}

// calm is the time for which the cluster works after a fault.
const calm = 2 * time.Second

// inject causes a fault, and returns when the cluster has recovered.
func (c *cluster) inject(ctx context.Context, f fault) error {
	leader, err := c.leader(ctx)
	if err != nil {
		return err
	}
	var victims []int
	for _, offset := range f.victims {
		victims = append(victims, (leader+offset)%agentCount)
	}
	log.Printf("%s: agents %v", f.name, victims)
	if f.frozen > 0 {
		if err := c.signal(victims, syscall.SIGSTOP); err != nil {
			return err
		}
		sleep(ctx, f.frozen)
	}
	if f.down > 0 {
		err = c.kill(victims...)
	} else {
		err = c.signal(victims, syscall.SIGCONT)
	}
	if err != nil {
		return err
	}
	sleep(ctx, f.down)
	return c.heal(ctx)
}

// leader waits for a leader, and returns its index.
func (c *cluster) leader(ctx context.Context) (index int, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		var list struct {
			Voters []struct {
				Name   string `json:"node_name"`
				Leader bool
			}
		}
		text, err := command(ctx, filepath.Join(c.programs, "quorate"), "--endpoint", c.apis[0], "-o", "json", "voters").Output()
		if err == nil {
			err = json.Unmarshal(text, &list)
		}
		for _, voter := range list.Voters {
			if voter.Leader {
				_, err = fmt.Sscanf(voter.Name, "n%d", &index)
				return index, err
			}
		}
		if !sleep(ctx, 100*time.Millisecond) {
			return 0, fmt.Errorf("no leader (last error: %v)", err)
		}
	}
}
