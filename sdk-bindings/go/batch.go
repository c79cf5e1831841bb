package quorate

import (
	"slices"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// batcher holds back the messages of one stream of values or names until a snapshot or transaction is complete.
type batcher[M any] struct {
	held []*M
	// inSnapshot tells whether more messages of a snapshot must follow.
	inSnapshot bool
}

// add returns the messages that the program may see now. Messages of other streams pass at once.
func (b *batcher[M]) add(message *M) []*M {
	hasData := false
	switch message := any(message).(type) {
	case *v1.WatchValuesResponse:
		hasData = message.GetMessage() != nil && message.GetBookmark() == nil
		if snapshot := message.GetSnapshot(); snapshot != nil {
			snapshot.First = b.onSnapshot(snapshot.GetFirst(), snapshot.GetMore())
		}
	case *v1.WatchNamesResponse:
		hasData = message.GetMessage() != nil && message.GetBookmark() == nil
		if snapshot := message.GetSnapshot(); snapshot != nil {
			snapshot.First = b.onSnapshot(snapshot.GetFirst(), snapshot.GetMore())
		}
	}
	b.held = append(b.held, message)
	if cursorOf(message) == "" && (hasData || len(b.held) > 1) {
		return nil
	}
	batch := b.held
	b.held = nil
	return batch
}

// onSnapshot returns whether a message starts a snapshot. Agents before 0.4.0 do not say so.
func (b *batcher[M]) onSnapshot(first, more bool) bool {
	first = first || !b.inSnapshot
	if first {
		b.held = nil
	}
	b.inSnapshot = more
	return first
}

// onlyPath removes the other paths from a batch, for agents that ignore the field exact. A bookmark keeps the cursor of
// a removed change.
func onlyPath(path string, batch []*v1.WatchValuesResponse) (kept []*v1.WatchValuesResponse) {
	for _, message := range batch {
		isOther := false
		switch content := message.GetMessage().(type) {
		case *v1.WatchValuesResponse_Snapshot:
			content.Snapshot.Values = slices.DeleteFunc(content.Snapshot.Values, func(v *v1.Value) bool { return v.GetPath() != path })
		case *v1.WatchValuesResponse_Put:
			isOther = content.Put.GetPath() != path
		case *v1.WatchValuesResponse_Deleted:
			isOther = content.Deleted.GetPath() != path
		}
		if isOther {
			message.Message = &v1.WatchValuesResponse_Bookmark{Bookmark: &v1.Bookmark{}}
		}
		if !isOther || message.GetCursor() != "" {
			kept = append(kept, message)
		}
	}
	return kept
}
