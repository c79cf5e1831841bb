package main

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

type etcdClient struct {
	client  *clientv3.Client
	session *concurrency.Session
}

func connectEtcd(endpoint string) (client, error) {
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
	return &etcdClient{client: c}, err
}

func (c *etcdClient) put(ctx context.Context, path string, value []byte) error {
	_, err := c.client.Put(ctx, path, string(value))
	return err
}

func (c *etcdClient) get(ctx context.Context, path string) ([]byte, error) {
	answer, err := c.client.Get(ctx, path)
	if err != nil || len(answer.Kvs) == 0 {
		return nil, err
	}
	return answer.Kvs[0].Value, nil
}

func (c *etcdClient) list(ctx context.Context, prefix string) (int, error) {
	answer, err := c.client.Get(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return 0, err
	}
	return len(answer.Kvs), nil
}

func (c *etcdClient) locker(_ context.Context, path string) (request, error) {
	var err error
	if c.session, err = concurrency.NewSession(c.client); err != nil {
		return nil, err
	}
	mutex := concurrency.NewMutex(c.session, path)
	return func(ctx context.Context) error {
		if err := mutex.Lock(ctx); err != nil {
			return err
		}
		return mutex.Unlock(ctx)
	}, nil
}

func (c *etcdClient) watch(ctx context.Context, path string, changed func()) error {
	responses := c.client.Watch(ctx, path, clientv3.WithCreatedNotify())
	created := <-responses
	go func() {
		for response := range responses {
			for range response.Events {
				changed()
			}
		}
	}()
	return created.Err()
}

func (c *etcdClient) close() {
	if c.session != nil {
		check(c.session.Close())
	}
	_ = c.client.Close()
}
