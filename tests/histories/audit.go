package main

import "fmt"

// audit reads all versions that were written during a run from the history of the cluster. Two more writes mark the
// start and the end.
type audit struct {
	driver *driver
	start  uint64
}

func startAudit(d *driver, apis []string) (audit, error) {
	if _, err := d.do(step{"op": "connect", "client": "audit", "endpoints": apis, "call_timeout": 30, "rounds": 20}); err != nil {
		return audit{}, err
	}
	mark, err := d.do(step{"op": "put", "client": "audit", "path": "mark", "value": "start"})
	return audit{d, mark.Revision}, err
}

// finish returns the versions by path.
func (a audit) finish() (map[string][]version, error) {
	for _, request := range []step{
		{"op": "put", "client": "audit", "path": "mark", "value": "end"},
		{"op": "watch", "client": "audit", "watch": "audit", "kind": "values", "path": "", "after_revision": a.start},
	} {
		if _, err := a.driver.do(request); err != nil {
			return nil, err
		}
	}
	versions := map[string][]version{}
	for {
		change, err := a.driver.do(step{"op": "next", "watch": "audit", "timeout": 30})
		switch {
		case err != nil:
			return nil, err
		case change.Kind != "put":
			return nil, fmt.Errorf("the history after revision %d has a message of kind %q", a.start, change.Kind)
		case change.Path == "mark":
			return versions, nil
		}
		versions[change.Path] = append(versions[change.Path], version{change.Value, change.Revision})
	}
}
