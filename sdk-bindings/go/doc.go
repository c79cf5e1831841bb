// Package quorate is a client of the Quorate cluster agent. It has sessions, locks, elections, barriers, names, durable
// values, watches, and programs that take part in recovery. Each call fails over among the agents of a cluster.
//
//	client, err := quorate.Connect(quorate.Options{Endpoints: []string{"127.0.0.1:7401", "127.0.0.1:7402"}})
//	defer client.Close()
//	session, err := client.OpenSession(ctx, quorate.SessionOptions{TTL: 10 * time.Second})
//	defer session.Close(ctx)
//	err = session.Lock("db/migrate", quorate.LockOptions{}).Do(ctx, func(ctx context.Context, token quorate.Token) error {
//		return migrate(ctx, token)
//	})
//
// A call first goes to the endpoint that answered last. If that endpoint cannot be reached, does not answer in its
// share of the time, or cannot serve the call, the client tries the next one. It tries all endpoints again until the
// deadline or the last round. A call is repeated only if the schema says that this is safe.
//
// A call that does not wait for other sessions takes [Options.CallTimeout] at most, or less if its context ends before.
// A call for a lock, an election or a barrier waits until its context ends. The session then leaves the queue, unless
// [WaitOptions] say otherwise. Waiting calls, watches and caches move to the next agent within 2 s when their agent
// stops responding.
//
// Check errors with [errors.Is] and the documented reasons, such as [ErrNameHeld], or with [ErrUnavailable],
// [ErrConnectionLost], [ErrNotGranted], [ErrOptions] and [context.DeadlineExceeded]. [errors.As] returns the details,
// such as [RefusedError].
//
// Requests and responses are the generated types of the schema, in the package v1. Its comments describe the calls.
//
// All types are safe for concurrent use. Only one goroutine at a time may read a [Watch].
package quorate
