package cluster

import (
	"context"
	"fmt"
	"time"
)

// Wait repeats an attempt until it succeeds, for at most a minute.
func Wait(ctx context.Context, goal string, attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		limited, cancel := context.WithTimeout(ctx, 2*time.Second)
		err := attempt(limited)
		cancel()
		if err == nil {
			return nil
		}
		if !Sleep(ctx, 20*time.Millisecond) {
			return fmt.Errorf("gave up waiting for %s: %w", goal, err)
		}
	}
}

// Sleep returns false if the context ends first.
func Sleep(ctx context.Context, span time.Duration) bool {
	select {
	case <-time.After(span):
		return true
	case <-ctx.Done():
		return false
	}
}
