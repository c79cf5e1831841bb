package quorate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"
)

const (
	keyVariable = "QUORATE_KEY_FILE"
	maxKeyFile  = 4096
	// keyMaxAge is how long a key is used before its file is read again.
	keyMaxAge = time.Second
)

var keyText = regexp.MustCompile(`^[!-~]{1,512}$`)

// Key is an access key. It is printed, logged and marshaled as "(hidden)".
type Key string

// String hides the key.
func (k Key) String() string {
	if k == "" {
		return ""
	}
	return "(hidden)"
}

// Format hides the key, with every verb.
func (k Key) Format(state fmt.State, _ rune) { _, _ = io.WriteString(state, k.String()) }

// MarshalText hides the key.
func (k Key) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// currentKey is the key of a client, which follows its key file.
type currentKey struct {
	// path is empty if the key never changes.
	path string

	lock   sync.Mutex
	key    Key
	readAt instant
}

func newCurrentKey(options *Options) (*currentKey, error) {
	key, err := options.loadKey()
	current := &currentKey{key: key, readAt: now()}
	if key != "" && options.Key == "" {
		current.path = absolute(options.keyPath())
	}
	return current, err
}

// get returns the key for a call; empty if the client has none.
func (c *currentKey) get() Key { return c.notOlderThan(keyMaxAge) }

// reload reads the file at once, and returns the key.
func (c *currentKey) reload() Key { return c.notOlderThan(0) }

func (c *currentKey) notOlderThan(age time.Duration) Key {
	if c.path == "" {
		return c.key
	}
	c.lock.Lock()
	defer c.lock.Unlock()
	if c.readAt.passed() >= age {
		c.readAt = now()
		c.key = cmp.Or(renewedKey(c.path, c.key), c.key)
	}
	return c.key
}

// renewedKey returns the key in a file; empty if the file cannot be used.
func renewedKey(path string, last Key) Key {
	if !isRegularFile(path) {
		return ""
	}
	content, err := readKeyFile(path)
	key, _ := checkedKey(path, string(content))
	// The start of a key is well-formed too. It is shorter than a key, and no end of line follows it.
	if err != nil || len(key) < len(last) && strings.HasSuffix(string(content), string(key)) {
		return ""
	}
	return key
}

func (o *Options) keyPath() string { return cmp.Or(o.KeyFile, os.Getenv(keyVariable)) }

// loadKey returns the first key of a client; empty if it has none. No error quotes a key or the content of a file.
func (o *Options) loadKey() (Key, error) {
	if o.Key != "" && o.KeyFile != "" {
		return "", &OptionsError{"set Key or KeyFile, not both"}
	}
	if o.Key != "" {
		return checkedKey("Key", string(o.Key))
	}
	path := o.keyPath()
	if path == "" {
		return "", nil
	}
	source := "the key file " + path
	content, err := readKeyFile(path)
	if o.KeyFile == "" {
		// A service that has changed its user still has the variable.
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
			return "", nil
		}
		source += " (from " + keyVariable + ")"
	}
	if err != nil {
		return "", &OptionsError{fmt.Sprintf("cannot read %s: %v", source, cmp.Or(errors.Unwrap(err), err))}
	}
	return checkedKey(source, string(content))
}

func readKeyFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, maxKeyFile+1))
}

func checkedKey(source, content string) (Key, error) {
	key := strings.TrimSpace(strings.TrimPrefix(content, "\ufeff"))
	switch {
	case strings.HasPrefix(content, "\xff\xfe"), strings.HasPrefix(content, "\xfe\xff"):
		return "", &OptionsError{source + " is in UTF-16; save it as UTF-8"}
	case key == "":
		return "", &OptionsError{source + " is empty"}
	case len(content) > maxKeyFile, !keyText.MatchString(key):
		return "", &OptionsError{source + " is malformed: an access key is at most 512 printable ASCII characters without spaces"}
	}
	return Key(key), nil
}

// bearer sends a key with each call. Interceptors do not see it.
type bearer struct{ key *currentKey }

func (b bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(b.key.get())}, nil
}

// RequireTransportSecurity allows plain text, which localOnly keeps on this machine.
func (bearer) RequireTransportSecurity() bool { return false }
