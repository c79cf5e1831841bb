// Command go is the benchmark's driver for the Go clients of Quorate and etcd. ../how.md describes its protocol.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"sync"
	"time"
)

// job describes one measurement. Times are in seconds.
type job struct {
	API       string   `json:"api"`
	Work      string   `json:"work"`
	Endpoints []string `json:"endpoints"`
	Prefix    string   `json:"prefix"`
	Clients   int      `json:"clients"`
	Items     int      `json:"items"`
	Bytes     int      `json:"bytes"`
	Interval  float64  `json:"interval"`
	WarmUp    float64  `json:"warm_up"`
	Seconds   float64  `json:"seconds"`
}

// request is the step that a client repeats.
type request = func(context.Context) error

// client is the part of a client library that the benchmark uses.
type client interface {
	put(ctx context.Context, path string, value []byte) error
	// get returns the latest value.
	get(ctx context.Context, path string) ([]byte, error)
	// list returns the number of values that it has read.
	list(ctx context.Context, prefix string) (int, error)
	// locker opens a session, and returns a request that locks and unlocks the path.
	locker(ctx context.Context, path string) (request, error)
	// watch returns when the watch has begun, and then calls changed for each change.
	watch(ctx context.Context, path string, changed func()) error
	close()
}

func main() {
	input := bufio.NewScanner(os.Stdin)
	var j job
	input.Scan()
	check(json.Unmarshal(input.Bytes(), &j))
	ctx, stop := context.WithCancel(context.Background())
	clients := make([]client, j.Clients)
	for index := range clients {
		var err error
		clients[index], err = connect(j.API, j.Endpoints[index%len(j.Endpoints)])
		check(err)
		defer clients[index].close()
	}
	defer stop()
	requests, err := j.prepare(ctx, clients)
	check(err)
	j.repeat(ctx, requests, j.WarmUp)
	pause := func() {
		fmt.Println()
		input.Scan()
	}
	pause()
	latencies := j.repeat(ctx, requests, j.Seconds)
	pause()
	check(json.NewEncoder(os.Stdout).Encode(latencies))
}

func connect(api, endpoint string) (client, error) {
	if api == "etcd" {
		return connectEtcd(endpoint)
	}
	return connectQuorate(endpoint)
}

// prepare returns the requests that run side by side.
func (j *job) prepare(ctx context.Context, clients []client) ([]request, error) {
	if j.Work == "watch" {
		fanOut, err := j.fanOut(ctx, clients)
		return []request{fanOut}, err
	}
	requests := make([]request, len(clients))
	for index, c := range clients {
		var err error
		if requests[index], err = j.request(ctx, c, fmt.Sprint(j.Prefix, index)); err != nil {
			return nil, err
		}
	}
	return requests, nil
}

func (j *job) request(ctx context.Context, c client, path string) (request, error) {
	value := make([]byte, j.Bytes)
	switch j.Work {
	case "write":
		return func(ctx context.Context) error { return c.put(ctx, path, value) }, nil
	case "read":
		return func(ctx context.Context) error {
			found, err := c.get(ctx, path)
			return errors.Join(err, expect("bytes", len(found), j.Bytes))
		}, c.put(ctx, path, value)
	case "list":
		for item := range j.Items {
			if err := c.put(ctx, fmt.Sprint(path, "/", item), value); err != nil {
				return nil, err
			}
		}
		return func(ctx context.Context) error {
			count, err := c.list(ctx, path+"/")
			return errors.Join(err, expect("values", count, j.Items))
		}, nil
	case "lock":
		return c.locker(ctx, path)
	}
	return nil, fmt.Errorf("unknown work %q", j.Work)
}

// fanOut starts the watchers, and returns a request that writes and waits for all of them.
func (j *job) fanOut(ctx context.Context, clients []client) (request, error) {
	path, value := j.Prefix+"watched", make([]byte, j.Bytes)
	var pending sync.WaitGroup
	for watcher := range j.Items {
		if err := clients[watcher%len(clients)].watch(ctx, path, pending.Done); err != nil {
			return nil, err
		}
	}
	return func(ctx context.Context) error {
		pending.Add(j.Items)
		if err := clients[0].put(ctx, path, value); err != nil {
			return err
		}
		pending.Wait()
		return nil
	}, nil
}

// repeat runs each request in a loop of its own, and returns all latencies in seconds.
func (j *job) repeat(ctx context.Context, requests []request, span float64) []float64 {
	begun, latencies := time.Now(), make([][]float64, len(requests))
	var loops sync.WaitGroup
	for index, send := range requests {
		loops.Go(func() {
			for time.Since(begun).Seconds() < span {
				start := time.Now()
				check(send(ctx))
				latencies[index] = append(latencies[index], time.Since(start).Seconds())
				time.Sleep(time.Duration(j.Interval*float64(time.Second)) - time.Since(start))
			}
		})
	}
	loops.Wait()
	return slices.Concat(latencies...)
}

func expect(what string, found, wanted int) error {
	if found != wanted {
		return fmt.Errorf("got %d %s instead of %d", found, what, wanted)
	}
	return nil
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
