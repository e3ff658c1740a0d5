package identity

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
)

// An Identity is the certificate of one run of a node, and the keys by which it verifies
// peers. It is immutable and safe for concurrent use. It formats as its node ID.
type Identity struct {
	keys     *Keys
	node     segue.NodeID
	cert     tls.Certificate
	roots    *x509.CertPool
	accepted []string // key IDs, this node's first
}

// NewIdentity creates an identity for one run of node, signed by k. Peers must present a
// certificate signed by k or, during a rotation, by one of also. All keys must belong to the
// same cluster.
func (k *Keys) NewIdentity(node segue.NodeID, also ...*Keys) (*Identity, error) {
	if node.IsZero() {
		return nil, errors.New("identity: the node ID is zero")
	}

	cert, err := newLeaf(k, node)
	if err != nil {
		return nil, err
	}

	i := &Identity{keys: k, node: node, cert: cert, roots: x509.NewCertPool()}
	for _, accept := range append([]*Keys{k}, also...) {
		if accept.cluster != k.cluster {
			return nil, fmt.Errorf("identity: accepted keys %s belong to cluster %q, but the node's keys to %q",
				accept.id, accept.cluster, k.cluster)
		}

		i.roots.AddCert(accept.ca)
		i.accepted = append(i.accepted, accept.id)
	}

	return i, nil
}

// Node returns the id of the node.
func (i *Identity) Node() segue.NodeID { return i.node }

// Accepts returns the IDs of the accepted keys, this node's first.
func (i *Identity) Accepts() []string { return slices.Clone(i.accepted) }

// Server returns a configuration for accepting connections of any node of the
// cluster that asks for one of the protocols by ALPN.
func (i *Identity) Server(protos ...string) *tls.Config {
	c := i.config(protos)
	c.ClientAuth = tls.RequireAnyClientCert
	c.VerifyConnection = func(s tls.ConnectionState) error {
		_, err := i.Peer(s)

		return err
	}

	return c
}

// Client returns a configuration for a connection to peer, for proto. A zero
// peer stands for any node of the cluster: ask [Identity.Peer] which one it is.
func (i *Identity) Client(peer segue.NodeID, proto string) *tls.Config {
	c := i.config([]string{proto})
	c.InsecureSkipVerify = true //nolint:gosec // skips the host name check; VerifyConnection verifies the peer instead
	c.VerifyConnection = func(s tls.ConnectionState) error {
		reached, err := i.Peer(s)
		if err != nil {
			return err
		}

		if !peer.IsZero() && reached != peer {
			return fmt.Errorf("%w: dialled node %s but reached node %s", ErrWrongNode, peer, reached)
		}

		return nil
	}

	return c
}

// Peer returns the node at the other end of a connection, after it has checked
// everything that a handshake checks: version, protocol, chain and name.
func (i *Identity) Peer(s tls.ConnectionState) (segue.NodeID, error) {
	if s.Version < tls.VersionTLS13 {
		return segue.NodeID{}, fmt.Errorf("the peer uses %s, but TLS 1.3 is required", tls.VersionName(s.Version))
	}

	if s.NegotiatedProtocol == "" {
		return segue.NodeID{}, fmt.Errorf("%w: it negotiated no ALPN protocol", errNotNode)
	}

	if len(s.PeerCertificates) != 1 {
		return segue.NodeID{}, fmt.Errorf("%w: it sent %d certificates instead of one", errNotNode, len(s.PeerCertificates))
	}

	return i.check(s.PeerCertificates[0])
}

// String returns "identity of node <id>".
func (i *Identity) String() string { return "identity of node " + i.node.String() }

// Format writes [Identity.String], whatever the verb.
func (i *Identity) Format(f fmt.State, _ rune) {
	_, _ = f.Write([]byte(i.String())) // Format cannot return an error
}

// LogValue returns the node id.
func (i *Identity) LogValue() slog.Value { return slog.StringValue(i.node.String()) }

func (i *Identity) config(protos []string) *tls.Config {
	return &tls.Config{
		MinVersion:   tls.VersionTLS13,
		NextProtos:   protos,
		Certificates: []tls.Certificate{i.cert},
		Time:         func() time.Time { return checkTime() },
		// A resumed session could rest on keys that have since been rotated out.
		SessionTicketsDisabled: true,
	}
}
