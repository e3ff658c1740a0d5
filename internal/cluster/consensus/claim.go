package consensus

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
)

// keyClaim is the claim's key in Raft's stable store. The value is the node's incarnation when the claim was drawn
// (8 bytes), followed by the claim (4 bytes), both big-endian.
const keyClaim = "Claim"

// Claim returns a random number that identifies the node's attempts to join. It stays the same across restarts
// until [Store.SetIncarnation] records a success. It is on disk when Claim returns, whereas a copy of the
// directory made before it was drawn yields a different number. Peers can thus tell a node that crashed while
// joining from a node that runs on a stale copy.
func (s *Store) Claim() (uint32, error) {
	had := binary.BigEndian.AppendUint64(nil, uint64(s.Identity().Incarnation))

	value, err := s.stable.Get([]byte(keyClaim))
	err = ignoreNotFound(err)
	if err != nil {
		return 0, fmt.Errorf("read the claim: %w", err)
	}

	if claim, same := bytes.CutPrefix(value, had); same && len(claim) == 4 {
		return binary.BigEndian.Uint32(claim), nil
	}

	claim := rand.Uint32()
	if err := s.stable.Set([]byte(keyClaim), binary.BigEndian.AppendUint32(had, claim)); err != nil {
		return 0, fmt.Errorf("write the claim: %w", err)
	}

	return claim, nil
}
