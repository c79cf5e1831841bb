package quorate

import v1 "github.com/quorate/quorate/sdk-bindings/go/v1"

// batcher holds back the messages of one stream of values or names until a snapshot or transaction is complete.
type batcher[M any] struct {
	held []*M
}

// add returns the messages that the program may see now. Messages of other streams pass at once.
func (b *batcher[M]) add(message *M) []*M {
	var hasData, startsSnapshot bool
	switch message := any(message).(type) {
	case *v1.WatchValuesResponse:
		hasData = message.GetMessage() != nil && message.GetBookmark() == nil
		startsSnapshot = message.GetSnapshot().GetFirst()
	case *v1.WatchNamesResponse:
		hasData = message.GetMessage() != nil && message.GetBookmark() == nil
		startsSnapshot = message.GetSnapshot().GetFirst()
	}
	if startsSnapshot {
		b.held = nil
	}
	b.held = append(b.held, message)
	if cursorOf(message) == "" && (hasData || len(b.held) > 1) {
		return nil
	}
	batch := b.held
	b.held = nil
	return batch
}
