// Package format holds the encodings that the stores share. They are stored: never change them.
package format

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/segue-cluster/segue"
)

// TokenSize is the length of an encoded token.
const TokenSize = 24

// Checksum returns the CRC32C of a record. It covers the shard and the key, so that a value
// found under the wrong key is detected too.
func Checksum(shard segue.ShardID, key, value []byte) uint32 {
	table := crc32.MakeTable(crc32.Castagnoli) // cached by the standard library

	var head [8]byte

	binary.BigEndian.PutUint32(head[:], uint32(shard))
	binary.BigEndian.PutUint32(head[4:], uint32(len(key)))

	return crc32.Update(crc32.Update(crc32.Checksum(head[:], table), table, key), table, value)
}

// EncodeToken returns bytes that sort like the token.
func EncodeToken(t segue.Token) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, TokenSize), t.Generation)
	b = binary.BigEndian.AppendUint64(b, uint64(t.Epoch))

	return binary.BigEndian.AppendUint64(b, uint64(t.Session))
}

// DecodeToken reverses [EncodeToken].
func DecodeToken(b []byte) (t segue.Token, ok bool) {
	if len(b) != TokenSize {
		return t, false
	}

	return segue.Token{
		Generation: binary.BigEndian.Uint64(b),
		Epoch:      segue.Epoch(binary.BigEndian.Uint64(b[8:])),
		Session:    segue.SessionID(binary.BigEndian.Uint64(b[16:])),
	}, true
}
