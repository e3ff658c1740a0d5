package transport

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
)

// Limits of the texts of an introduction, in bytes.
const (
	// MaxBuild limits Intro.Build. The limit of Intro.Name is segue.MaxNodeNameLen.
	MaxBuild = 256

	maxDetail = 1024 // the text of a refusal is truncated to this length
)

// An Intro describes a node to its peer at the start of a connection. Its msgpack names are part of the wire
// format. New entries go into Ext, because a release refuses fields that it does not know.
type Intro struct {
	// ClusterID is random, minted at the formation of the cluster; zero while
	// the node does not know it.
	ClusterID [16]byte `msgpack:"cluster"`
	// Generation of the cluster; see segue.Token.
	Generation uint64 `msgpack:"generation"`
	// Node is the id of the node. It is checked against its certificate.
	Node segue.NodeID `msgpack:"node"`
	// Name is the node's human-readable name.
	Name string `msgpack:"name"`
	// Start is a random number that tells one start of a node from the others.
	Start uint64 `msgpack:"start"`
	// ProtoMin and ProtoMax are the inclusive range of protocol versions that the node supports.
	ProtoMin uint32 `msgpack:"proto_min"`
	ProtoMax uint32 `msgpack:"proto_max"`
	// Build is the version of Segue.
	Build string `msgpack:"build"`
	// Ext holds extensions from later releases and from users of this package.
	Ext map[string][]byte `msgpack:"ext,omitempty"`
}

// refusal is the payload of a Refuse frame. It is part of the wire format.
type refusal struct {
	Code   string            `msgpack:"code"`
	Detail string            `msgpack:"detail"`
	Ext    map[string][]byte `msgpack:"ext,omitempty"`
}

// validate checks an introduction by itself.
func (i Intro) validate() error {
	switch {
	case i.Node.IsZero():
		return fmt.Errorf("%w: the introduction names no node", segue.ErrBadRequest)
	case len(i.Name) > segue.MaxNodeNameLen:
		return fmt.Errorf("%w: the node name has %d bytes, at most %d are allowed",
			segue.ErrBadRequest, len(i.Name), segue.MaxNodeNameLen)
	case len(i.Build) > MaxBuild:
		return fmt.Errorf("%w: the build has %d bytes, at most %d are allowed", segue.ErrBadRequest, len(i.Build), MaxBuild)
	case i.ProtoMin > i.ProtoMax:
		return fmt.Errorf("%w: the protocol range %d to %d is empty", segue.ErrBadRequest, i.ProtoMin, i.ProtoMax)
	}

	return nil
}

// agree checks the peer's introduction against this node's, against the node ID in the peer's certificate, and with check.
// That precedes the comparison of protocol versions, so that it can explain a difference.
func agree(own, peer Intro, certified segue.NodeID, check func(Intro) error) error {
	if err := peer.validate(); err != nil {
		return err
	}

	if peer.Node != certified {
		return fmt.Errorf("%w: node %s identified itself as node %s", segue.ErrBadRequest, certified, peer.Node)
	}

	none := [16]byte{}
	if own.ClusterID != none && peer.ClusterID != none && own.ClusterID != peer.ClusterID {
		return fmt.Errorf("%w: %s has cluster ID %x, %s has %x", segue.ErrWrongCluster,
			own.Name, own.ClusterID, peer.Name, peer.ClusterID)
	}

	if err := check(peer); err != nil {
		return err
	}

	if own.ProtoMax < peer.ProtoMin || peer.ProtoMax < own.ProtoMin {
		return fmt.Errorf("%w: %s (build %s) supports versions %d to %d, %s (build %s) supports %d to %d", segue.ErrUnsupported,
			own.Name, own.Build, own.ProtoMin, own.ProtoMax, peer.Name, peer.Build, peer.ProtoMin, peer.ProtoMax)
	}

	return nil
}

func writeIntro(w io.Writer, i Intro) error {
	if err := i.validate(); err != nil {
		return fmt.Errorf("local introduction: %w", err)
	}

	return writeFrame(w, wire.Intro, &i)
}

// writeRefusal sends the code and text of err to the peer.
func writeRefusal(w io.Writer, err error) error {
	detail := err.Error()
	if len(detail) > maxDetail {
		detail = detail[:maxDetail]
	}

	return writeFrame(w, wire.Refuse, &refusal{Code: string(segue.CodeOf(err)), Detail: strings.ToValidUTF8(detail, "?")})
}

func writeFrame(w io.Writer, t wire.FrameType, v any) error {
	payload, err := wire.Marshal(v)
	if err != nil {
		return err
	}

	frame, err := wire.AppendFrame(nil, t, payload)
	if err != nil {
		return err
	}

	if _, err := w.Write(frame); err != nil {
		return fmt.Errorf("introduction: %w", err)
	}

	return nil
}

// readIntro reads the introduction of the peer.
func readIntro(r io.Reader) (Intro, error) {
	var i Intro

	err := readFrame(r, wire.Intro, &i)

	return i, err
}

// readFrame decodes one frame of type want into v, without reading ahead. A refusal is returned as an error with
// its code.
func readFrame(r io.Reader, want wire.FrameType, v any) error {
	t, payload, err := wire.ReadOne(r)
	if err != nil {
		return frameError(err)
	}

	if t == wire.Refuse {
		var no refusal
		if err := wire.Unmarshal(payload, &no, wire.ControlLimits()); err != nil {
			return because(BadIntro, err)
		}

		return fmt.Errorf("the peer refused: %w", segue.FromCode(segue.Code(no.Code), no.Detail))
	}

	if t != want {
		return because(BadIntro, fmt.Errorf("the peer sent %v instead of %v", t, want))
	}

	if err := wire.Unmarshal(payload, v, wire.ControlLimits()); err != nil {
		return because(BadIntro, err)
	}

	return nil
}

func frameError(err error) error {
	if wire.ClassOf(err) != 0 && !errors.Is(err, io.ErrUnexpectedEOF) {
		return because(BadIntro, err)
	}

	return fmt.Errorf("introduction: %w", err)
}
