package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap"
)

const linearizationLimit = 5 * time.Minute

// judge demands Success from each check of the suite, which by itself also accepts a check that it has skipped.
// If it finds no linearization, it draws the history in a file.
func (h history) judge(diagram string) (err error) {
	requests, err := h.rebuildLog()
	if err != nil {
		return err
	}
	if err := h.checkRevisionOrder(); err != nil {
		return err
	}
	// The checker panics at an event that the log cannot explain.
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("the checker panicked: %v", value)
		}
	}()
	logger := zap.NewExample(zap.IncreaseLevel(zap.ErrorLevel))
	config := validate.Config{ExpectRevisionUnique: h.UniqueRevisions}
	result := validate.ValidateAndReturnVisualize(logger, config, h.withoutIdleFailures(), requests, linearizationLimit)
	if result.Linearization.Status == validate.Failure {
		err = porcupine.VisualizePath(result.Linearization.Model, result.Linearization.Info, diagram)
	}
	return errors.Join(err,
		demandSuccess("assumptions", result.Assumptions), demandSuccess("linearization", result.Linearization.Result),
		demandSuccess("watch", result.Watch), demandSuccess("serializable", result.Serializable),
		h.checkPreviousValues(), h.checkCompactedReads())
}

func demandSuccess(check string, result validate.Result) error {
	switch result.Status {
	case validate.Success:
		return nil
	case validate.Unknown:
		return fmt.Errorf("%s: skipped", check)
	}
	return fmt.Errorf("%s: %v", check, result)
}

// checkPreviousValues demands prev_kv, which Kubernetes needs. The suite checks only those that are present, because etcd has none after a
// compaction.
func (h history) checkPreviousValues() error {
	if *onEtcd != "" {
		return nil
	}
	for watch, event := range h.watchEvents() {
		if watch.WithPrevKV && !event.IsCreate && event.PrevValue == nil {
			return fmt.Errorf("prev_kv: missing for %s at revision %d", event.Key, event.Revision)
		}
	}
	return nil
}

// checkCompactedReads demands a cause for each read that failed as compacted. The suite ignores failed reads.
func (h history) checkCompactedReads() error {
	var compactions, reads []porcupine.Operation
	for _, report := range h.Reports {
		for _, op := range report.KeyValue {
			request, response := op.Input.(model.EtcdRequest), op.Output.(model.MaybeEtcdResponse)
			if request.Type == model.Compact && response.ClientError == "" {
				compactions = append(compactions, op)
			} else if request.Type == model.Range && strings.Contains(response.Error, rpctypes.ErrCompacted.Error()) {
				reads = append(reads, op)
			}
		}
	}
	for _, read := range reads {
		var compacted int64
		for _, compaction := range compactions {
			if compaction.Call < read.Return {
				compacted = max(compacted, compaction.Input.(model.EtcdRequest).Compact.Revision)
			}
		}
		if revision := read.Input.(model.EtcdRequest).Range.Revision; revision == 0 || revision >= compacted {
			return fmt.Errorf("a read of revision %d failed as compacted, but compactions had reached only %d", revision, compacted)
		}
	}
	return nil
}

func (h history) operations() iter.Seq2[model.EtcdRequest, model.MaybeEtcdResponse] {
	return func(yield func(model.EtcdRequest, model.MaybeEtcdResponse) bool) {
		for _, report := range h.Reports {
			for _, op := range report.KeyValue {
				if !yield(op.Input.(model.EtcdRequest), op.Output.(model.MaybeEtcdResponse)) {
					return
				}
			}
		}
	}
}

func (h history) watchResponses() iter.Seq2[model.WatchRequest, *model.WatchResponse] {
	return func(yield func(model.WatchRequest, *model.WatchResponse) bool) {
		for _, report := range h.Reports {
			for _, watch := range report.Watch {
				for index := range watch.Responses {
					if !yield(watch.Request, &watch.Responses[index]) {
						return
					}
				}
			}
		}
	}
}

func (h history) watchEvents() iter.Seq2[model.WatchRequest, *model.WatchEvent] {
	return func(yield func(model.WatchRequest, *model.WatchEvent) bool) {
		for watch, response := range h.watchResponses() {
			for index := range response.Events {
				if !yield(watch, &response.Events[index]) {
					return
				}
			}
		}
	}
}

// save writes the history for -replay.
func (h history) save(folder string) error {
	text, err := json.Marshal(h)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(folder, "history.json"), text, 0o600)
}

// load reads what save has written.
func load(folder string) (h history, err error) {
	text, err := os.ReadFile(filepath.Join(folder, "history.json"))
	if err == nil {
		err = json.Unmarshal(text, &h)
	}
	// The types of inputs and outputs are not in the file, so they need a second pass.
	var typed struct {
		Reports []struct {
			KeyValue []struct {
				Input  model.EtcdRequest
				Output model.MaybeEtcdResponse
			}
		}
	}
	if err == nil {
		err = json.Unmarshal(text, &typed)
	}
	for client, report := range typed.Reports {
		for index, call := range report.KeyValue {
			op := &h.Reports[client].KeyValue[index]
			op.Input, op.Output, op.Metadata = call.Input, call.Output, call.Output
		}
	}
	return h, err
}
