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
)

const (
	keyVariable = "QUORATE_KEY_FILE"
	maxKeyFile  = 4096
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

// loadKey returns the key of a client; empty if it has none. No error quotes a key or the content of a key file.
func (o *Options) loadKey() (Key, error) {
	if o.Key != "" && o.KeyFile != "" {
		return "", &OptionsError{"set Key or KeyFile, not both"}
	}
	if o.Key != "" {
		return checkedKey("Key", string(o.Key))
	}
	path := cmp.Or(o.KeyFile, os.Getenv(keyVariable))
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
type bearer struct{ Key }

func (b bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(b.Key)}, nil
}

// RequireTransportSecurity leaves the decision to the agent, which accepts plain text from its own machine.
func (bearer) RequireTransportSecurity() bool { return false }
