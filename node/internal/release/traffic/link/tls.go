package link

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
)

// A TLSState is a [tls.ConnectionState] in the wire format. Each chain is a concatenation of DER certificates.
type TLSState struct {
	Version    uint16   `msgpack:"v"`
	Cipher     uint16   `msgpack:"c"`
	Curve      uint16   `msgpack:"k"`
	Resumed    bool     `msgpack:"r"`
	ECH        bool     `msgpack:"e"`
	Protocol   string   `msgpack:"p"`
	ServerName string   `msgpack:"s"`
	Unique     []byte   `msgpack:"u"`
	Presented  []byte   `msgpack:"x"`
	Verified   [][]byte `msgpack:"y"`
	Retried    bool     `msgpack:"h,omitempty"`
}

// TLSStateOf converts the state of a connection, which may be nil.
func TLSStateOf(s *tls.ConnectionState) *TLSState {
	if s == nil {
		return nil
	}

	state := &TLSState{
		Version: s.Version, Cipher: s.CipherSuite, Curve: uint16(s.CurveID), Resumed: s.DidResume, ECH: s.ECHAccepted,
		Protocol: s.NegotiatedProtocol, ServerName: s.ServerName, Unique: s.TLSUnique, Presented: concatenate(s.PeerCertificates),
		Retried: s.HelloRetryRequest,
	}

	for _, chain := range s.VerifiedChains {
		state.Verified = append(state.Verified, concatenate(chain))
	}

	return state
}

func concatenate(chain []*x509.Certificate) (der []byte) {
	for _, c := range chain {
		der = append(der, c.Raw...)
	}

	return der
}

// Restore reverses [TLSStateOf].
func (s *TLSState) Restore() (*tls.ConnectionState, error) {
	presented, err := x509.ParseCertificates(s.Presented)
	state := &tls.ConnectionState{
		HandshakeComplete: true, Version: s.Version, CipherSuite: s.Cipher, CurveID: tls.CurveID(s.Curve), DidResume: s.Resumed,
		ECHAccepted: s.ECH, NegotiatedProtocol: s.Protocol, ServerName: s.ServerName, TLSUnique: s.Unique, PeerCertificates: presented,
		HelloRetryRequest: s.Retried,
	}

	for _, der := range s.Verified {
		chain, invalid := x509.ParseCertificates(der)
		state.VerifiedChains = append(state.VerifiedChains, chain)
		err = errors.Join(err, invalid)
	}

	return state, err
}
