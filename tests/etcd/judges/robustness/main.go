// Robustness runs the traffic of etcd's robustness tests while agents fail, and has etcd's checker judge it. See ../README.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/quorate/quorate/tests/etcd/judges/cluster"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
)

var (
	programs = flag.String("programs", "target/programs", "folder with the agent")
	results  = flag.String("results", os.TempDir(), "folder in which a failed round leaves its files")
	duration = flag.Duration("duration", 3*time.Minute, "least time with traffic, in all rounds together")
	qps      = flag.Int("qps", 150, "most requests in a second")
	replay   = flag.String("replay", "", "judge the history in the folder of a failed round again, without agents")
	onEtcd   = flag.String("on-etcd", "", "etcd's server, to run in the place of Quorate as a test of this check")
)

// faultsPerRound keeps a history short enough for the search of a linearization.
const faultsPerRound = 4

// workload is one of the suite's kinds of traffic.
type workload struct {
	name string
	traffic.Traffic
}

var workloads = []workload{
	{"EtcdPutDeleteLease", traffic.EtcdPutDeleteLease},
	{"Kubernetes", traffic.Kubernetes},
	{"EtcdPut", traffic.EtcdPut},
	{"KubernetesCreateDelete", traffic.KubernetesCreateDelete},
}

func main() {
	flag.Parse()
	log.SetFlags(log.Ltime)
	if *replay != "" {
		h, err := load(*replay)
		if err == nil {
			err = h.judge(filepath.Join(*replay, "linearization.html"))
		}
		if err != nil {
			log.Fatal(err)
		}
		return
	}
	var total figures
	var schedule []fault
	for total.traffic < *duration {
		for len(schedule) < faultsPerRound {
			for _, index := range rand.Perm(len(faults)) {
				schedule = append(schedule, faults[index])
			}
		}
		round, err := runRound(workloads[total.rounds%len(workloads)], schedule[:faultsPerRound])
		if err != nil {
			log.Fatalf("FAILED after %v\n%v", total, err)
		}
		schedule = schedule[faultsPerRound:]
		total.add(round)
	}
	for _, counts := range []map[string]int{total.faults, total.errors} {
		for _, name := range slices.Sorted(maps.Keys(counts)) {
			fmt.Printf("%7d  %s\n", counts[name], name)
		}
		fmt.Println()
	}
	fmt.Println("passed:", total)
}

func runRound(w workload, faults []fault) (figures, error) {
	folder, err := os.MkdirTemp(*results, "robustness-")
	if err != nil {
		return figures{}, err
	}
	h, err := record(context.Background(), folder, w, faults)
	if err == nil {
		err = h.judge(filepath.Join(folder, "linearization.html"))
	}
	round := h.count(faults)
	if err == nil {
		err = round.checkCoverage()
	}
	if err != nil {
		return round, errors.Join(fmt.Errorf("%s: %w\nThe files of this round are in %s", w.name, err, folder), h.save(folder))
	}
	log.Printf("%s: linearization, watch and serializable succeeded: %v", w.name, round)
	return round, os.RemoveAll(folder)
}

func server() cluster.Server {
	if *onEtcd != "" {
		return cluster.Etcd(*onEtcd)
	}
	return cluster.Quorate(*programs)
}
