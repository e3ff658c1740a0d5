package transport

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"github.com/segue-cluster/segue"
)

// The TLS alerts (RFC 8446) with which a peer rejects a handshake.
const (
	badCertificate      = 42
	protocolVersion     = 70
	certificateRequired = 116
	noApplication       = 120
)

// explain adds advice for the operator to a TLS alert from the peer. Other errors are returned unchanged.
func explain(err error) error {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Op != "remote error" {
		return err
	}

	//stylecheck:prose crypto/tls does not export the type of a received alert
	switch op.Err.Error() {
	case tls.AlertError(badCertificate).Error():
		err = fmt.Errorf("the peer rejected this node's certificate: cookie mismatch, different cluster name, or unexpected node; "+
			"see the peer's log: %w", err)
	case tls.AlertError(certificateRequired).Error():
		err = fmt.Errorf("the peer received no certificate: %w", err)
	case tls.AlertError(noApplication).Error():
		err = fmt.Errorf("%w: the peer does not serve the protocol: %w", segue.ErrUnsupported, err)
	case tls.AlertError(protocolVersion).Error():
		err = fmt.Errorf("the peer does not support TLS 1.3: %w", err)
	}

	return because(PeerRefused, err)
}
