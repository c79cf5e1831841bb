package quorate

import (
	"strings"

	"google.golang.org/grpc/codes"
)

// keyRetry decides whether a problem with the access key ends a call, a watch, a session or a participation. Each of
// them has its own.
type keyRetry struct {
	key       *currentKey
	endpoints int
	// sent is the key of the last attempt.
	sent Key
	// skipped is the number of endpoints in a row that must not get the key. skippedBefore excludes the last attempt.
	skipped, skippedBefore int
}

func (p *pool) newKeyRetry() keyRetry { return keyRetry{key: p.key, endpoints: len(p.stubs)} }

// begin records the start of an attempt.
func (r *keyRetry) begin() {
	r.sent = r.key.get()
	r.skipped, r.skippedBefore = 0, r.skipped
}

// failed returns the failure of the last attempt.
func (r *keyRetry) failed(endpoint string, err error) failure {
	f := failed(endpoint, err)
	if f.Reason == ErrBadKey {
		f.isKeyRenewed = r.key.reload() != r.sent
		return f
	}
	// gRPC keeps only the text of an error of a connection.
	if why := keyWithheld(endpoint).Error(); strings.Contains(f.Message, why) {
		f.Message, r.skipped = why, r.skippedBefore+1
		if r.skipped >= r.endpoints {
			f.Code, f.Reason = codes.Unauthenticated, ErrBadKey
		}
	}
	return f
}
