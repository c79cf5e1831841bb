package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"
)

const driversFile = "tests/conformance/drivers.yaml"

var driverLine = regexp.MustCompile(`^(.+): \[(.+)\]$`)

// step is an operation of a driver. tests/conformance/README.md describes steps and answers.
type step map[string]any

type result struct {
	Kind, Path, Value string
	Revision          uint64
}

// sdkError is an error that an SDK has returned.
type sdkError struct {
	Kind, Reason, Text string
	OutcomeUnknown     bool `json:"outcome_unknown"`
}

func (e *sdkError) Error() string { return e.Text }

type answer struct {
	ID    int
	OK    result
	Error *sdkError
}

// driver is the running conformance driver of an SDK.
type driver struct {
	sdk string
	// ended is closed when the output of the driver ends, and err says why.
	ended chan struct{}
	err   error

	lock   sync.Mutex
	input  *json.Encoder
	lastID int
	// pending has a channel for the answer, by the id of each running step.
	pending sync.Map
}

// startDrivers starts the drivers of all SDKs. They end with the context.
func startDrivers(ctx context.Context, programs string) (drivers []*driver, err error) {
	text, err := os.ReadFile(driversFile)
	if err != nil {
		return nil, err
	}
	for line := range strings.SplitSeq(string(text), "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		match := driverLine.FindStringSubmatch(line)
		if match == nil {
			return nil, fmt.Errorf("%s: expected NAME: [COMMAND], found %q", driversFile, line)
		}
		d, err := startDriver(ctx, match[1], strings.Split(strings.ReplaceAll(match[2], "PROGRAMS", programs), ", "))
		if err != nil {
			return nil, err
		}
		drivers = append(drivers, d)
	}
	return drivers, nil
}

func startDriver(ctx context.Context, sdk string, args []string) (*driver, error) {
	cmd := command(ctx, args[0], args[1:]...)
	cmd.Stderr = os.Stderr
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	d := &driver{sdk: sdk, ended: make(chan struct{}), input: json.NewEncoder(input)}
	go func() {
		d.err = d.dispatch(output)
		close(d.ended)
		_ = cmd.Wait()
	}()
	return d, nil
}

func (d *driver) dispatch(output io.Reader) error {
	for decoder := json.NewDecoder(output); ; {
		var next answer
		if err := decoder.Decode(&next); err != nil {
			return err
		}
		reply, ok := d.pending.LoadAndDelete(next.ID)
		if !ok {
			return fmt.Errorf("answer to unknown step %d", next.ID)
		}
		reply.(chan answer) <- next
	}
}

// do runs a step, beside those of other callers.
func (d *driver) do(s step) (result, error) {
	reply := make(chan answer, 1)
	d.lock.Lock()
	d.lastID++
	s["id"] = d.lastID
	d.pending.Store(d.lastID, reply)
	err := d.input.Encode(s)
	d.lock.Unlock()
	if err == nil {
		select {
		case next := <-reply:
			if next.Error == nil {
				return next.OK, nil
			}
			err = next.Error
		case <-d.ended:
			err = d.err
		case <-time.After(time.Minute):
			err = os.ErrDeadlineExceeded
		}
	}
	return result{}, fmt.Errorf("driver of %s, step %v: %w", d.sdk, s, err)
}
