package identity

import (
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/segue-cluster/segue"
)

// The handshake errors that a caller can distinguish. Retrying does not help. Each has a
// method Reason() string, for counters.
var (
	// ErrCookieMismatch is returned for a peer with another cookie. Give both
	// nodes the same cookie file.
	ErrCookieMismatch error = &reasonError{"cookie_mismatch", "cookie mismatch"}

	// ErrWrongNode is returned when another node answers at the address of the
	// one that was dialed. Look the address up again.
	ErrWrongNode error = &reasonError{"wrong_node", "wrong node"}

	errNotNode error = &reasonError{"not_a_node", "the peer is not a Segue node"}
)

// reasonError is an error with a metric label.
type reasonError struct{ reason, text string }

// Error returns the text.
func (e *reasonError) Error() string { return e.text }

// Reason returns the metric label.
func (e *reasonError) Reason() string { return e.reason }

// check returns the node that cert names if one of the accepted authorities
// signed it.
func (i *Identity) check(cert *x509.Certificate) (segue.NodeID, error) {
	n, err := nameOf(cert)
	if err != nil {
		return segue.NodeID{}, err
	}

	// Check the cluster name before the signature, for a clearer error: keys are derived from the name, so the
	// signature would fail too. A forged name changes only the error message.
	if n.cluster != i.keys.cluster {
		return segue.NodeID{}, fmt.Errorf("%w: the peer belongs to cluster %q, this node to %q",
			segue.ErrWrongCluster, n.cluster, i.keys.cluster)
	}

	_, err = cert.Verify(x509.VerifyOptions{
		Roots:       i.roots,
		CurrentTime: checkTime(),
		KeyUsages:   []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	if err != nil {
		return segue.NodeID{}, i.mismatch(cert, err)
	}

	return n.node, nil
}

func (i *Identity) mismatch(cert *x509.Certificate, err error) error {
	if !errors.As(err, new(x509.UnknownAuthorityError)) {
		return fmt.Errorf("the peer's certificate: %w", err)
	}

	theirs := "a different key"
	if id := cert.Issuer.CommonName; isKeyID(id) { // unauthenticated input, so shown only if well-formed
		theirs = "key " + id
	}

	return fmt.Errorf("%w: the peer's cookie derives %s, but this node accepts %s; use the same cookie on both nodes",
		ErrCookieMismatch, theirs, strings.Join(i.accepted, ", "))
}

func isKeyID(s string) bool {
	b, err := hex.DecodeString(s)

	return err == nil && len(b) == idBytes
}
