package main

import (
	"context"

	quorate "github.com/quorate/quorate/sdk-bindings/go"
)

type quorateClient struct {
	client  *quorate.Client
	session *quorate.Session
}

func connectQuorate(endpoint string) (client, error) {
	c, err := quorate.Connect(quorate.Options{Endpoints: []string{endpoint}})
	return &quorateClient{client: c}, err
}

func (c *quorateClient) put(ctx context.Context, path string, value []byte) error {
	_, err := c.client.Values.Put(ctx, path, value)
	return err
}

func (c *quorateClient) get(ctx context.Context, path string) ([]byte, error) {
	value, err := c.client.Values.Get(ctx, path, quorate.Latest)
	return value.GetValue(), err
}

func (c *quorateClient) list(ctx context.Context, prefix string) (int, error) {
	count := 0
	for _, err := range c.client.Values.List(ctx, prefix, quorate.Latest) {
		if err != nil {
			return 0, err
		}
		count++
	}
	return count, nil
}

func (c *quorateClient) locker(ctx context.Context, path string) (request, error) {
	var err error
	if c.session, err = c.client.OpenSession(ctx, quorate.SessionOptions{}); err != nil {
		return nil, err
	}
	lock := c.session.Lock(path, quorate.LockOptions{})
	return func(ctx context.Context) error {
		if _, err := lock.Acquire(ctx); err != nil {
			return err
		}
		return lock.Release(ctx)
	}, nil
}

func (c *quorateClient) watch(ctx context.Context, path string, changed func()) error {
	watch := c.client.Values.WatchWith(path, quorate.ValueWatchOptions{Exact: true})
	// The first message is the snapshot.
	_, err := watch.Next(ctx)
	go func() {
		for message := range watch.All(ctx) {
			if message.GetPut() != nil {
				changed()
			}
		}
	}()
	return err
}

func (c *quorateClient) close() {
	if c.session != nil {
		check(c.session.Close(context.Background()))
	}
	c.client.Close()
}
