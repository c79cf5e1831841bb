// Comparison sends seeded random requests to etcd and to Quorate, and compares the answers. See ../README.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/quorate/quorate/tests/etcd/judges/cluster"
)

var (
	programs = flag.String("programs", "target/programs", "folder with the agent")
	etcd     = flag.String("etcd", "etcd", "etcd's server")
	results  = flag.String("results", os.TempDir(), "folder in which a failed run leaves its files")
	seed     = flag.Uint64("seed", rand.Uint64N(1e9), "seed of the first round; the others count up from it")
	rounds   = flag.Int("rounds", 6, "number of rounds, each with new servers")
	steps    = flag.Int("steps", 2000, "number of random steps in a round")
)

const agentCount = 3

func main() {
	flag.Parse()
	log.SetFlags(0)
	folder, err := os.MkdirTemp(*results, "comparison-")
	if err != nil {
		log.Fatal(err)
	}
	failed := 0
	for round := range uint64(*rounds) {
		seed := *seed + round
		if err := runRound(context.Background(), seed, filepath.Join(folder, fmt.Sprint(seed))); err != nil {
			failed++
			log.Printf("seed %d FAILED: %v\nReplay: tests/etcd/judges/check %s comparison -seed %d -rounds 1 -steps %d",
				seed, err, *programs, seed, *steps)
		}
	}
	if failed > 0 {
		log.Fatalf("%d of %d rounds failed. Their requests and the logs of their servers are in %s", failed, *rounds, folder)
	}
	if err := os.RemoveAll(folder); err != nil {
		log.Fatal(err)
	}
	log.Printf("All rounds passed. Replay: tests/etcd/judges/check %s comparison -seed %d -rounds %d -steps %d",
		*programs, *seed, *rounds, *steps)
}

// runRound talks to the leader if the seed is even, and otherwise to a follower.
func runRound(ctx context.Context, seed uint64, folder string) (err error) {
	server := cluster.Etcd(*etcd, "--watch-progress-notify-interval", "1s")
	reference, err := cluster.Start(ctx, cluster.Config{Server: server, Size: 1, Folder: filepath.Join(folder, "etcd")})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, reference.Close()) }()
	server = cluster.Quorate(*programs)
	agents, err := cluster.Start(ctx, cluster.Config{Server: server, Size: agentCount, Folder: filepath.Join(folder, "quorate")})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, agents.Close()) }()
	leader, err := agents.Leader(ctx)
	if err != nil {
		return err
	}
	trace, err := os.Create(filepath.Join(folder, "requests.log"))
	if err != nil {
		return err
	}
	defer trace.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := newRound(ctx, seed, both[*cluster.Member]{reference.Members[0], agents.Members[(leader+int(seed%2))%agentCount]}, trace)
	err = r.run(*steps)
	log.Printf("seed %d (%s): %d answers compared, of them %d errors and %d through JSON; %d events; revision %d; %d differences",
		seed, []string{"leader", "follower"}[seed%2], r.answers, r.failures, r.jsonAnswers, r.events, r.revision, r.differences)
	if err == nil && r.differences > 0 {
		err = errors.New("the answers differ")
	}
	return err
}
