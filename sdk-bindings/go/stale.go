package quorate

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/metadata"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

const requireQuorumKey = "quorate-require-quorum"

// attemptContext returns the context for an attempt on a route. It has the metadata if the attempt requires quorum.
func attemptContext(ctx context.Context, on *route) context.Context {
	if on.requiresQuorum() {
		return metadata.AppendToOutgoingContext(ctx, requireQuorumKey, "true")
	}
	return ctx
}

// findCurrent asks all endpoints but the stale one at once. It returns the first current one, which later calls prefer,
// or notFound.
func (p *pool) findCurrent(ctx context.Context, stale int, limit time.Duration) int {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	found := notFound
	var first sync.Once
	var asking sync.WaitGroup
	for index, stubs := range p.stubs {
		if index == stale {
			continue
		}
		asking.Go(func() {
			if answer, _ := probeAgent(ctx, stubs); answer.GetQuorum().GetGranted() && !answer.GetHeader().GetStale() {
				first.Do(func() { found = index })
				cancel()
			}
		})
	}
	asking.Wait()
	if found != notFound {
		p.preferred.Store(int64(found))
	}
	return found
}

// noteAnswer records whether the answer of an endpoint was stale.
func (p *pool) noteAnswer(index int, answer any) {
	switch answer.(type) {
	case *v1.GetQuorumResponse, *v1.GetAgentResponse:
		// They describe the agent itself, and so are never out of date.
		return
	}
	if header := headerOf(answer); header != nil {
		p.noteStaleness(index, header.GetStale())
	}
}

// noteStaleness records whether the data of an endpoint was stale. It warns when that begins.
func (p *pool) noteStaleness(index int, stale bool) {
	if was := p.stale[index].Swap(stale); stale && !was {
		p.options.Logger.Warn("agent is cut off or has not joined, its data may be stale", "endpoint", p.stubs[index].Endpoint)
	}
}

// headerOf returns the header of a message; nil if it has none.
func headerOf(message any) *v1.ResponseHeader {
	if with, ok := message.(interface{ GetHeader() *v1.ResponseHeader }); ok {
		return with.GetHeader()
	}
	return nil
}
