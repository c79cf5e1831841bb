// Histories records what the SDKs report about values while agents fail, and has Porcupine judge it. See README.md.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

func main() {
	programs := flag.String("programs", "target/programs", "folder with the agent, the CLI and the compiled drivers")
	results := flag.String("results", os.TempDir(), "folder in which a failed run leaves its files")
	rounds := flag.Int("rounds", 1, "how often each fault occurs")
	flag.Parse()
	folder, err := os.MkdirTemp(*results, "histories-")
	if err != nil {
		log.Fatal(err)
	}
	if err := run(*programs, folder, *rounds); err != nil {
		log.Fatalf("%v\nThe files of this run are in %s", err, folder)
	}
	if err := os.RemoveAll(folder); err != nil {
		log.Fatal(err)
	}
}

func run(programs, folder string, rounds int) (err error) {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	drivers, err := startDrivers(ctx, programs)
	if err != nil {
		return err
	}
	agents, err := newCluster(programs, folder)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, agents.kill(0, 1, 2)) }()
	if err := agents.heal(ctx); err != nil {
		return err
	}
	audit, err := startAudit(drivers[0], agents.apis)
	if err != nil {
		return err
	}
	var h history
	if h.Operations, err = record(ctx, agents, drivers, rounds); err == nil {
		h.Versions, err = audit.finish()
	}
	if err := errors.Join(err, save(h, folder)); err != nil {
		return err
	}
	var sdks []string
	for _, d := range drivers {
		sdks = append(sdks, d.sdk)
	}
	return errors.Join(checkCoverage(os.Stdout, sdks, h.Operations), checkPaths(h, folder))
}

// record runs the workers while the faults occur in a random order.
func record(ctx context.Context, agents *cluster, drivers []*driver, rounds int) ([]operation, error) {
	workers, err := connectWorkers(drivers, agents.apis)
	if err != nil {
		return nil, err
	}
	r := recorder{start: time.Now(), latest: map[string]uint64{}}
	working, stop := context.WithCancel(ctx)
	failures := make([]error, len(workers))
	var running sync.WaitGroup
	for index, w := range workers {
		running.Go(func() {
			failures[index] = r.run(working, w)
			stop()
		})
	}
	sleep(working, calm)
	for _, number := range rand.Perm(rounds * len(faults)) {
		if err = agents.inject(ctx, faults[number%len(faults)]); err != nil || !sleep(working, calm) {
			break
		}
	}
	stop()
	running.Wait()
	return r.operations, errors.Join(err, cmp.Or(failures...))
}

func save(h history, folder string) error {
	text, err := json.Marshal(h)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(folder, "history.json"), text, 0o600)
}

// checkPaths judges each path, and draws the history of those that fail.
func checkPaths(h history, folder string) (err error) {
	for _, path := range paths {
		result, info := h.judge(path)
		fmt.Printf("path %s, %d versions: %s\n", path, len(h.Versions[path]), result)
		if result == porcupine.Ok {
			continue
		}
		for _, line := range h.suspects(path) {
			fmt.Println(" ", line)
		}
		err = errors.Join(err, fmt.Errorf("found no legal order for path %s", path),
			porcupine.VisualizePath(newModel(h.Versions[path]), info, filepath.Join(folder, path+".html")))
	}
	return err
}
