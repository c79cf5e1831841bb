package quorate

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

func TestKeyFiles(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	t.Setenv(keyVariable, file)
	check := func(options Options, want Key, why string) {
		t.Helper()
		key, err := options.loadKey()
		text := fmt.Sprint(err)
		if key != want || errors.Is(err, ErrOptions) != (why != "") || !strings.Contains(text, why) || strings.Contains(text, "secret") {
			t.Errorf("got %q and %v, want %q and %q", string(key), err, string(want), why)
		}
	}
	check(Options{}, "", "")
	check(Options{KeyFile: file}, "", "cannot read")
	check(Options{Key: "secret", KeyFile: file}, "", "not both")
	for _, one := range []struct {
		content string
		key     Key
		why     string
	}{
		{"\ufeff secret\r\n", "secret", ""},
		{"\r\n", "", "empty"},
		{"\xff\xfes\x00", "", "UTF-16"},
		{"secret\nsecret", "", "malformed"},
		{"secret\xff", "", "malformed"},
		{strings.Repeat("x", 513), "", "malformed"},
	} {
		if err := os.WriteFile(file, []byte(one.content), 0o600); err != nil {
			t.Fatal(err)
		}
		check(Options{}, one.key, one.why)
		check(Options{KeyFile: file}, one.key, one.why)
		check(Options{Key: "other"}, "other", "")
	}
}

func TestTheLastGoodKeyStays(t *testing.T) {
	folder := t.TempDir()
	write := func(content string) {
		if err := os.WriteFile(filepath.Join(folder, "key"), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("first-key")
	t.Setenv(keyVariable, "key")
	t.Chdir(folder)
	key, _ := newCurrentKey(&Options{})
	t.Chdir(t.TempDir())
	for _, content := range []string{"", "second", "two words\n"} {
		if write(content); key.reload() != "first-key" {
			t.Errorf("%q has replaced the key", content)
		}
	}
	if err := os.Remove(filepath.Join(folder, "key")); err != nil || key.reload() != "first-key" {
		t.Error("the key is gone with its file", err)
	}
	write("short\n")
	key.readAt = now() + instant(time.Hour)
	if key.get() != "first-key" {
		t.Error("the file is read for each call")
	}
	key.readAt = now() - instant(keyMaxAge)
	if key.get() != "short" {
		t.Error("the file is not read again")
	}
}

func TestKeysAreNotPrinted(t *testing.T) {
	options := Options{Key: "secret"}
	var out bytes.Buffer
	fmt.Fprintf(&out, "%v %+v %#v", options, &options, options)
	slog.New(slog.NewJSONHandler(&out, nil)).Info("", "options", options, "key", options.Key)
	if strings.Contains(out.String(), "secret") {
		t.Error(out.String())
	}
}

// refusing starts an agent at a Unix socket that expects the key "secret", and refuses all calls. It counts all but probes.
func refusing(t *testing.T, code codes.Code, reason Reason) (path string, calls *atomic.Int32) {
	t.Helper()
	path, calls = filepath.Join(t.TempDir(), "a #%41"), new(atomic.Int32)
	listener, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		if !isProbe(stream) {
			calls.Add(1)
		}
		if shown := metadata.ValueFromIncomingContext(stream.Context(), "authorization"); !slices.Equal(shown, []string{"Bearer secret"}) {
			t.Errorf("the client shows %q", shown)
		}
		refusal, _ := status.New(code, "no").WithDetails(&errdetails.ErrorInfo{Domain: errorDomain, Reason: string(reason)})
		return refusal.Err()
	}))
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return path, calls
}

func TestRefusalsAreFinal(t *testing.T) {
	for reason, code := range map[Reason]codes.Code{ErrAccessDenied: codes.PermissionDenied, ErrBadKey: codes.Unauthenticated} {
		path, calls := refusing(t, code, reason)
		client, err := Connect(Options{Endpoints: []string{"unix:" + path + "-missing", "unix://" + path}, Key: "secret"})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		_, called := client.Caller(t.Context())
		_, watched := client.Quorum.Watch(WatchOptions{}).Next(t.Context())
		if calls.Load() != 2 {
			t.Errorf("%d calls, want 2", calls.Load())
		}
		session := newSession(client.pool, "1-2.3", "1-2", time.Second, now())
		<-session.ctx.Done()
		for _, err := range []error{called, watched, session.WaitLost(t.Context(), 0)} {
			if !errors.Is(err, reason) {
				t.Errorf("got %v, want %v", err, reason)
			}
		}
	}
}

func TestSocketsHaveNoTLS(t *testing.T) {
	path, _ := refusing(t, codes.Unauthenticated, ErrBadKey)
	options, _ := Options{Endpoints: []string{"unix:" + path}}.checked()
	conn, err := dial(options.Endpoints[0], &options, credentials.NewTLS(&tls.Config{}), &currentKey{key: "secret"})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := v1.NewAccessServiceClient(conn).GetCaller(t.Context(), &v1.GetCallerRequest{}); status.Code(err) != codes.Unauthenticated {
		t.Error(err)
	}
}

func TestSocketPathsAreAbsolute(t *testing.T) {
	for _, text := range []string{"unix:", "unix:api.sock", "unix://run/api.sock"} {
		if _, why := parseEndpoint(text); !strings.Contains(why, "absolute") {
			t.Errorf("%s: %q", text, why)
		}
	}
}
