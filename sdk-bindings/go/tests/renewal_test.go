package tests

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	quorate "github.com/quorate/quorate/sdk-bindings/go"
)

// renewed waits until a keepalive that is sent from now on is answered.
func renewed(t *testing.T, session *quorate.Session) {
	t.Helper()
	since := time.Now()
	eventually(t, func() error {
		check(t, session.IsValid(), "the session is lost")
		if session.Left() <= session.TTL()-time.Since(since)+10*time.Millisecond {
			return errors.New("the session was not renewed")
		}
		return nil
	})
}

func connectedWith(t *testing.T, options quorate.Options) *quorate.Client {
	t.Helper()
	client, err := quorate.Connect(options)
	must(t, err)
	t.Cleanup(client.Close)
	return client
}

func TestTheOldKeyIsRevokedAtOnce(t *testing.T) { rotateKey(t, true) }

func TestTheOldKeyIsRevokedLater(t *testing.T) { rotateKey(t, false) }

func rotateKey(t *testing.T, revokeAtOnce bool) {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	agent := newOwnAgent(t)
	agent.start("")
	agent.addAccount()
	old := agent.newKey()
	client := connectedWith(t, quorate.Options{Endpoints: []string{agent.endpoint}, KeyFile: agent.folder + "/key", Rounds: 1})
	session := open(ctx, t, client, quorate.SessionOptions{TTL: 3 * time.Second})
	other := open(ctx, t, client, quorate.SessionOptions{TTL: limit})
	lock := session.Lock("a/lock", quorate.LockOptions{})
	_, err := lock.Acquire(ctx)
	must(t, err)
	watch := client.Names.Watch("a/name", quorate.WatchOptions{})
	defer watch.Close()
	_, err = watch.Next(ctx)
	must(t, err)
	waiting := make(chan error, 1)
	go func() {
		_, err := other.Lock("a/lock", quorate.LockOptions{}).Acquire(ctx)
		waiting <- err
	}()
	renewed(t, session)

	current := agent.newKey()
	if !revokeAtOnce {
		eventually(t, func() error {
			if caller, err := client.Caller(ctx); err != nil || slices.Contains(caller.GetShows(), "key:"+current) {
				return err
			}
			return errors.New("the client shows the old key")
		})
	}
	agent.command("access", "key", "revoke", old)
	_, err = session.Bind(ctx, "a/name", nil, quorate.BindOptions{})
	must(t, err)
	for message, err := range watch.All(ctx) {
		must(t, err)
		if message.GetBound() != nil || len(message.GetSnapshot().GetBindings()) > 0 {
			break
		}
	}
	renewed(t, session)
	check(t, lock.IsValid() && len(waiting) == 0, "the lock is lost, or the wait for it has ended")
	must(t, lock.Release(ctx))
	must(t, <-waiting)
	must(t, errors.Join(session.Close(ctx), other.Close(ctx)))

	agent.command("access", "key", "revoke", current)
	_, err = client.Caller(ctx)
	is(t, err, quorate.ErrBadKey)
	agent.newKey()
	_, err = client.Caller(ctx)
	must(t, err)
}

func TestOneFileServesAsCAAndCertificateAndKey(t *testing.T) {
	agent := newOwnAgent(t)
	const ownCA = `tls = { peer.authority = "cluster", api.authority = "cluster" }`
	agent.startWith(ownCA)
	file := filepath.Join(agent.folder, "app.pem")
	agent.command("access", "certificate", "create", "app", file, "--may=see")
	files := quorate.TLS{CA: file, Certificate: file, Key: file}
	client := connectedWith(t, quorate.Options{Endpoints: []string{agent.endpoint}, TLS: &files})
	account := func() (name string) {
		eventually(t, func() error {
			response, err := client.Caller(t.Context())
			name = response.GetCaller().GetAccount()
			return err
		})
		return name
	}
	check(t, account() == "app", "the client does not show its certificate")

	agent.command("access", "certificate", "create", "next", file, "--may=see", "--force")
	agent.startWith(ownCA)
	check(t, account() == "next", "the client does not show the new certificate")
}

func TestTLSFilesAreRenewed(t *testing.T) {
	agent := newOwnAgent(t)
	old, next := agent.authority("old"), agent.authority("new")
	read := func(folder, name string) string {
		content, err := os.ReadFile(filepath.Join(folder, name))
		must(t, err)
		return string(content)
	}
	fromWindows := func(name string) string { return "\ufeff" + strings.ReplaceAll(read(next, name), "\n", "\r\n") }
	files := quorate.TLS{
		CA:          agent.write("ca.pem", read(old, "ca.pem")),
		Certificate: agent.write("alice.pem", read(old, "alice.pem")),
		Key:         agent.write("alice.key", read(old, "alice.key")),
	}
	options := quorate.Options{Endpoints: []string{agent.endpoint}, TLS: &files}
	client := connectedWith(t, options)
	call := func() error {
		_, err := client.Agent(t.Context())
		return err
	}
	agent.start(old)
	must(t, call())

	agent.write("alice.pem", fromWindows("alice.pem"))
	agent.start(old)
	eventually(t, call)

	agent.write("alice.key", fromWindows("alice.key"))
	agent.write("ca.pem", read(next, "ca.pem")+read(next, "ca.pem")[:100])
	agent.start(old)
	eventually(t, call)

	agent.write("ca.pem", fromWindows("ca.pem"))
	// The connection stays.
	must(t, call())
	agent.start(next)
	eventually(t, call)

	both := agent.write("both.pem", fromWindows("alice.key")+fromWindows("alice.pem"))
	options.TLS = &quorate.TLS{CA: files.CA, Certificate: both, Key: both}
	client = connectedWith(t, options)
	must(t, call())
}
