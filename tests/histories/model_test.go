package main

import (
	"io"
	"slices"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

func read(v version) operation  { return operation{Action: get, Version: v, Outcome: done} }
func wrote(v version) operation { return operation{Action: put, Version: v, Outcome: done} }

func failed(v version, how outcome) operation {
	return operation{Action: put, Version: version{Content: v.Content}, Outcome: how}
}

func (o operation) onlyIf(revision uint64) operation {
	o.Action, o.Expected = compareAndSet, revision
	return o
}

func (o operation) slow() operation {
	o.End = time.Hour
	return o
}

func TestModel(t *testing.T) {
	type calls = []operation
	type versions = []version
	none, a1, a2, b2 := version{}, version{"a", 1}, version{"a", 2}, version{"b", 2}
	for _, test := range []struct {
		name     string
		legal    bool
		calls    calls
		versions versions
	}{
		{"in sequence", true, calls{read(none), wrote(a1), wrote(b2).onlyIf(1), read(b2)}, versions{a1, b2}},
		{"overlapping writes", true, calls{wrote(b2).slow(), wrote(a1)}, versions{a1, b2}},
		{"not done", true, calls{failed(a1, notDone), read(none)}, nil},
		{"unknown, never applied", true, calls{failed(a1, unknown), read(none)}, nil},
		{"unknown, applied late", true, calls{failed(a1, unknown), read(none), read(a1)}, versions{a1}},
		{"unknown explains mismatch", true, calls{failed(a1, unknown), failed(b2, mismatch).onlyIf(0)}, versions{a1}},

		{"applied twice", false, calls{wrote(a2)}, versions{a1, a2}},
		{"applied again after the answer", false, calls{wrote(a1)}, versions{a1, a2}},
		{"unknown, applied twice", false, calls{failed(a1, unknown)}, versions{a1, a2}},
		{"read at two revisions", false, calls{failed(a1, unknown), read(a1), read(a2)}, versions{a2}},
		{"not done, but read", false, calls{failed(a1, notDone), read(a1)}, nil},
		{"not done, but applied and overwritten", false, calls{failed(a1, notDone), wrote(b2)}, versions{a1, b2}},
		{"mismatch with its own first attempt", false, calls{failed(a1, mismatch).onlyIf(0)}, versions{a1}},
		{"mismatch without cause", false, calls{wrote(a1), failed(b2, mismatch).onlyIf(1)}, versions{a1}},
		{"condition ignored", false, calls{wrote(a1), wrote(b2).onlyIf(0)}, versions{a1, b2}},
		{"unknown, applied before its call", false, calls{read(a1), failed(a1, unknown)}, versions{a1}},
		{"lost write", false, calls{wrote(a1), wrote(b2)}, versions{b2}},
		{"stale read", false, calls{wrote(a1), wrote(b2), read(a1)}, versions{a1, b2}},
		{"wrong revision in the answer", false, calls{wrote(a1)}, versions{a2}},
		{"revision goes back", false, calls{wrote(b2), wrote(a1)}, versions{b2, a1}},
	} {
		for index := range test.calls {
			op := &test.calls[index]
			op.Start = time.Duration(2 * index)
			op.End += op.Start + 1
		}
		h := history{test.calls, map[string]versions{"": test.versions}}
		if result, _ := h.judge(""); (result == porcupine.Ok) != test.legal || test.legal && h.suspects("") != nil {
			t.Errorf("%s: %s %v", test.name, result, h.suspects(""))
		}
	}
}

func TestCoverageNeedsSuccessesAndUnknownOutcomeOfEachSDK(t *testing.T) {
	all := []operation{read(version{}), wrote(version{}), wrote(version{}).onlyIf(0), failed(version{}, unknown)}
	if err := checkCoverage(io.Discard, []string{""}, all); err != nil {
		t.Error(err)
	}
	for index := range all {
		some := slices.Clone(all)
		some[index].SDK = "other"
		if checkCoverage(io.Discard, []string{""}, some) == nil {
			t.Error("passed without", all[index])
		}
	}
}
