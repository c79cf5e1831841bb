package quorate

import (
	"maps"
	"slices"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// table has the entries of a [Cache]. Later changes do not affect the results of its methods.
type table[E any] interface {
	get(path string) E
	all() map[string]E
}

// valueTable has values by path.
type valueTable map[string]*v1.Value

func (t valueTable) get(path string) *v1.Value { return t[path] }
func (t valueTable) all() map[string]*v1.Value { return maps.Clone(t) }

// apply returns whether the message was a snapshot or a change.
func (t valueTable) apply(message *v1.WatchValuesResponse) bool {
	switch content := message.GetMessage().(type) {
	case *v1.WatchValuesResponse_Snapshot:
		if content.Snapshot.GetFirst() {
			clear(t)
		}
		for _, value := range content.Snapshot.GetValues() {
			t[value.GetPath()] = value
		}
	case *v1.WatchValuesResponse_Put:
		t[content.Put.GetPath()] = content.Put
	case *v1.WatchValuesResponse_Deleted:
		delete(t, content.Deleted.GetPath())
	default:
		return false
	}
	return true
}

// nameTable has bindings by path and session id.
type nameTable map[string]map[string]*v1.Binding

func (t nameTable) get(path string) []*v1.Binding {
	return slices.SortedFunc(maps.Values(t[path]), func(a, b *v1.Binding) int {
		return TokenOf(a.GetToken()).Compare(TokenOf(b.GetToken()))
	})
}

func (t nameTable) all() map[string][]*v1.Binding {
	all := make(map[string][]*v1.Binding, len(t))
	for path := range t {
		all[path] = t.get(path)
	}
	return all
}

// apply returns whether the message was a snapshot or a change.
func (t nameTable) apply(message *v1.WatchNamesResponse) bool {
	switch content := message.GetMessage().(type) {
	case *v1.WatchNamesResponse_Snapshot:
		if content.Snapshot.GetFirst() {
			clear(t)
		}
		for _, binding := range content.Snapshot.GetBindings() {
			t.bind(binding)
		}
	case *v1.WatchNamesResponse_Bound:
		t.bind(content.Bound)
	case *v1.WatchNamesResponse_Unbound:
		t.unbind(content.Unbound.GetBinding())
	default:
		return false
	}
	return true
}

func (t nameTable) bind(binding *v1.Binding) {
	if t[binding.GetPath()] == nil {
		t[binding.GetPath()] = map[string]*v1.Binding{}
	}
	t[binding.GetPath()][binding.GetSessionId()] = binding
}

func (t nameTable) unbind(binding *v1.Binding) {
	delete(t[binding.GetPath()], binding.GetSessionId())
	if len(t[binding.GetPath()]) == 0 {
		delete(t, binding.GetPath())
	}
}
