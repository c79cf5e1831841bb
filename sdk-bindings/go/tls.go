package quorate

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"sync"

	"google.golang.org/grpc/credentials"
)

var pemEnd = regexp.MustCompile(`-----END [A-Z0-9 ]+-----`)

// renewingTLS reads the files for each connection. While they cannot be used, the last good ones stay.
type renewingTLS struct {
	// TransportCredentials are those of the first files.
	credentials.TransportCredentials
	files TLS

	lock     sync.Mutex
	lastGood credentials.TransportCredentials
}

func newRenewingTLS(files TLS) (*renewingTLS, error) {
	config, err := files.config(os.ReadFile)
	if err != nil {
		return nil, err
	}
	files.CA, files.Certificate, files.Key = absolute(files.CA), absolute(files.Certificate), absolute(files.Key)
	first := credentials.NewTLS(config)
	return &renewingTLS{TransportCredentials: first, files: files, lastGood: first}, nil
}

func (r *renewingTLS) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return r.reload().ClientHandshake(ctx, authority, conn)
}

func (r *renewingTLS) Clone() credentials.TransportCredentials { return r }

func (r *renewingTLS) reload() credentials.TransportCredentials {
	r.lock.Lock()
	defer r.lock.Unlock()
	if slices.ContainsFunc([]string{r.files.CA, r.files.Certificate, r.files.Key}, func(path string) bool {
		return path != "" && !isRegularFile(path)
	}) {
		return r.lastGood
	}
	if config, err := r.files.config(readWholePEM); err == nil {
		r.lastGood = credentials.NewTLS(config)
	}
	return r.lastGood
}

// readWholePEM refuses a file that ends inside a block, which the parser would ignore.
func readWholePEM(path string) ([]byte, error) {
	content, err := os.ReadFile(path)
	if bytes.Count(content, []byte("-----BEGIN ")) != len(pemEnd.FindAll(content, -1)) {
		return nil, fmt.Errorf("%s is incomplete", path)
	}
	return content, err
}

// config makes the configuration of the TLS library.
func (t *TLS) config(read func(path string) ([]byte, error)) (*tls.Config, error) {
	pem, err := read(t.CA)
	if err != nil {
		return nil, &OptionsError{fmt.Sprintf("cannot read the CA: %v", err)}
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(withoutBOM(pem)) {
		return nil, &OptionsError{fmt.Sprintf("%s has no certificate in PEM", t.CA)}
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots, ServerName: t.ServerName}
	if (t.Certificate == "") != (t.Key == "") {
		return nil, &OptionsError{"a certificate needs its key, and a key its certificate"}
	}
	if t.Certificate != "" {
		certificate, err := t.keyPair(read)
		if err != nil {
			return nil, &OptionsError{fmt.Sprintf("the certificate cannot be used: %v", err)}
		}
		// Unlike Certificates, this also shows a certificate of an authority that the agent has not asked for.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &certificate, nil }
	}
	return config, nil
}

func (t *TLS) keyPair(read func(path string) ([]byte, error)) (tls.Certificate, error) {
	chain, err := read(t.Certificate)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := read(t.Key)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(withoutBOM(chain), withoutBOM(key))
}

// withoutBOM removes all byte order marks: a file may have been joined from several.
func withoutBOM(pem []byte) []byte { return bytes.ReplaceAll(pem, []byte("\ufeff"), nil) }
