package host

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// An Origin identifies a failed message or timer through its forms: pending retry, dead letter and
// outbox entry. Each delivery needs a new request ID, which begins with the origin. A restore can
// thus recognize a message that both the backup and the running process have.
type Origin [7]byte

// OriginOf returns the origin of a message with a request ID.
func OriginOf(id handoff.ClientID) (o Origin) {
	if id.Once() {
		copy(o[:], id[1:])
	} else {
		rand.Read(o[:]) // id names a client session, which many messages share
	}

	return o
}

// OriginOfTimer returns the origin of the message that a timer holds, or else of the timer itself.
func OriginOfTimer(id string) (o Origin) {
	rest, held := strings.CutPrefix(id, image.HeldPrefix)
	digits, _, _ := strings.Cut(rest, "/")

	origin, err := hex.DecodeString(digits)
	if !held || err != nil || len(origin) != len(o) {
		sum := sha256.Sum256([]byte(id))
		origin = sum[:]
	}

	copy(o[:], origin)

	return o
}

// NewID returns a request ID for a further delivery.
func (o Origin) NewID() (id handoff.ClientID) {
	id[0] = handoff.ClientOnce
	copy(id[1:], o[:])
	rand.Read(id[1+len(o):])

	return id
}

// DeriveID returns a request ID for a further delivery of a message, which its sender and its
// receiver can both compute.
func DeriveID(id handoff.ClientID, salt string) handoff.ClientID {
	sum := sha256.Sum256(append([]byte(salt), id[:]...))
	copy(id[1+len(Origin{}):], sum[:])

	return id
}

// newTimerID returns the ID of a timer that holds the message for a retry. Its form is part of the record format.
func (o Origin) newTimerID() string {
	return image.HeldPrefix + hex.EncodeToString(o[:]) + "/" + rand.Text()
}
