package node

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"sync"
	"time"
)

// certificateAge is how long a certificate is used before its files are read again, so that a renewal needs no
// signal to the node.
const certificateAge = time.Minute

// A certificate is a TLS key pair that is reloaded from files. Its methods may be called concurrently.
type certificate struct {
	certFile, keyFile string
	logger            *slog.Logger

	mu   sync.Mutex // guards the fields below
	pair *tls.Certificate
	read time.Time
}

// config returns a server configuration that uses the certificate.
func (c *certificate) config() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			c.mu.Lock()
			defer c.mu.Unlock()

			if time.Since(c.read) >= certificateAge {
				if err := c.load(); err != nil {
					c.logger.ErrorContext(hello.Context(), "failed to reload the certificate; keeping the previous one", "err", err)
				}
			}

			return c.pair, nil
		},
	}
}

// load reads the files, and keeps the previous key pair if that fails. The caller holds c.mu once c is shared.
func (c *certificate) load() error {
	pair, err := tls.LoadX509KeyPair(c.certFile, c.keyFile)
	c.read = time.Now()

	if err != nil {
		return fmt.Errorf("tls-cert-file and tls-key-file: %w", err)
	}

	c.pair = &pair

	return nil
}

// take adopts the files and the key pair of a newly loaded certificate.
func (c *certificate) take(other *certificate) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.certFile = other.certFile
	c.keyFile = other.keyFile
	c.pair = other.pair
	c.read = other.read
}
