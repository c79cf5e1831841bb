package main

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/tests/v3/robustness/model"
)

// Each corruption returns a function that undoes it, or nil if the history has nothing to corrupt.
var corruptions = []struct {
	name, complaint string
	apply           func(*history) (undo func())
}{
	{"dropped event", "watch: Failure: broke Reliable", dropEvent},
	{"wrong previous value", "watch: Failure: incorrect event prevValue", func(h *history) func() {
		return changePrevious(h, func(value model.ValueRevision) *model.ValueRevision {
			value.Value = model.ToValueOrHash("wrong")
			return &value
		})
	}},
	{"missing previous value", "prev_kv: missing", func(h *history) func() {
		return changePrevious(h, func(model.ValueRevision) *model.ValueRevision { return nil })
	}},
	{"wrong current read", "linearization: Failure", func(h *history) func() { return changeRead(h, false) }},
	{"wrong old read", "serializable: Failure", func(h *history) func() { return changeRead(h, true) }},
	{"revision missing from the journal", "no event of revision 5", func(h *history) func() {
		return replace(&h.Events, slices.DeleteFunc(slices.Clone(h.Events), func(e *mvccpb.Event) bool { return e.Kv.ModRevision == 5 }))
	}},
	{"empty journal", "watch: ", func(h *history) func() { return replace(&h.Events, nil) }},
}

func TestCorruptedHistoryFails(t *testing.T) {
	h, err := record(t.Context(), t.TempDir(), workloads[0], nil)
	if err != nil {
		t.Fatal(err)
	}
	diagram := filepath.Join(t.TempDir(), "linearization.html")
	for _, c := range corruptions {
		t.Run(c.name, func(t *testing.T) {
			undo := c.apply(&h)
			if undo == nil {
				t.Fatal("the history has nothing to corrupt")
			}
			defer undo()
			if err := h.judge(diagram); err == nil || !strings.Contains(err.Error(), c.complaint) {
				t.Errorf("expected %q, got %v", c.complaint, err)
			}
		})
	}
	if err := h.judge(diagram); err != nil {
		t.Errorf("the intact history fails: %v", err)
	}
}

func replace[T any](place *T, value T) (undo func()) {
	old := *place
	*place = value
	return func() { *place = old }
}

// dropEvent removes an event from the middle of a watch.
func dropEvent(h *history) func() {
	for _, report := range h.Reports {
		for _, watch := range report.Watch {
			var filled []*model.WatchResponse
			for index := range watch.Responses {
				if len(watch.Responses[index].Events) > 0 {
					filled = append(filled, &watch.Responses[index])
				}
			}
			if len(filled) >= 3 {
				return replace(&filled[1].Events, filled[1].Events[1:])
			}
		}
	}
	return nil
}

func changePrevious(h *history, change func(model.ValueRevision) *model.ValueRevision) func() {
	for watch, event := range h.watchEvents() {
		if watch.WithPrevKV && event.PrevValue != nil {
			return replace(&event.PrevValue, change(*event.PrevValue))
		}
	}
	return nil
}

func changeRead(h *history, old bool) func() {
	for request, response := range h.operations() {
		if request.Type != model.Range || response.Error != "" || len(response.Range.KVs) == 0 {
			continue
		}
		if revision := request.Range.Revision; old && 0 < revision && revision < response.Revision || !old && revision == 0 {
			return replace(&response.Range.KVs[0].Value, model.ToValueOrHash("wrong"))
		}
	}
	return nil
}
