package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/tests/etcd/judges/storage/skips"
)

// test is a test function or a subtest.
type test struct {
	// result is "pass", "fail" or "skip", or empty if the test has not ended.
	result      string
	output      string
	hasSubtests bool
}

func parse(file string) (map[string]*test, error) {
	output, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	tests := map[string]*test{}
	for line := range bytes.Lines(output) {
		var event struct{ Action, Test, Output string }
		if err := json.Unmarshal(line, &event); err != nil {
			return nil, err
		}
		if event.Test == "" {
			continue
		}
		if tests[event.Test] == nil {
			tests[event.Test] = &test{}
		}
		for parent := path.Dir(event.Test); parent != "." && parent != "/"; parent = path.Dir(parent) {
			if tests[parent] != nil {
				tests[parent].hasSubtests = true
			}
		}
		tests[event.Test].output += event.Output
		if slices.Contains([]string{"pass", "fail", "skip"}, event.Action) {
			tests[event.Test].result = event.Action
		}
	}
	return tests, nil
}

// usesAgents tells whether a test or one of its parents has started a cluster.
func usesAgents(tests map[string]*test, name string) bool {
	for ; name != "." && name != "/"; name = path.Dir(name) {
		if tests[name] != nil && strings.Contains(tests[name].output, "files of the agents:") {
			return true
		}
	}
	return false
}

// report prints failures, skips and counts. It fails unless each test has passed or is in the list of skips.
func report(file string) error {
	tests, err := parse(file)
	if err != nil {
		return err
	}
	functions, cases, withAgents := map[string]int{}, map[string]int{}, 0
	for _, name := range slices.Sorted(maps.Keys(tests)) {
		t := tests[name]
		if reason, known := skips.Reasons[name]; t.result == "skip" && known {
			fmt.Printf("skipped %s: %s\n", name, reason)
		} else if t.result != "pass" {
			t.result = "fail"
			fmt.Print(t.output)
			err = errors.Join(err, fmt.Errorf("%s has not passed", name))
		}
		if !strings.Contains(name, "/") {
			functions[t.result]++
		}
		if !t.hasSubtests {
			cases[t.result]++
			if t.result == "pass" && usesAgents(tests, name) {
				withAgents++
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(skips.Reasons)) {
		if *only == "" && !*noSkips && (tests[name] == nil || tests[name].result != "skip") {
			err = errors.Join(err, fmt.Errorf("%s is in the list of skips, but was not skipped", name))
		}
	}
	fmt.Printf("Test functions: %d passed, %d failed, %d skipped\n", functions["pass"], functions["fail"], functions["skip"])
	fmt.Printf("Cases: %d passed (%d of them with agents), %d failed, %d skipped\n", cases["pass"], withAgents, cases["fail"], cases["skip"])
	if withAgents == 0 {
		err = errors.Join(err, errors.New("no test has passed with agents"))
	}
	return err
}
