package notes

import (
	"encoding/base64"
	"encoding/binary"
	"maps"
	"math/big"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A Resumption has the shards that a node resumed from its store while their other copy was away.
type Resumption map[segue.ShardID]LastWrite

// A LastWrite is the position of the copy from which a shard resumed. The zero value precedes all writes.
type LastWrite struct {
	Epoch  segue.Epoch
	Writes uint64
}

// resumptionCodec encodes a bitmap of the shards, a space, and their positions as varints. Positions that do not fit
// are omitted and read as zero, which keeps the other copy.
func resumptionCodec() codec[Resumption] {
	return codec[Resumption]{encode: encodeResumption, decode: decodeResumption}
}

func encodeResumption(r Resumption) (string, error) {
	var (
		bits   big.Int
		packed []byte
	)

	for _, id := range slices.Sorted(maps.Keys(r)) {
		bits.SetBit(&bits, int(id), 1)
		packed = binary.AppendUvarint(binary.AppendUvarint(packed, uint64(r[id].Epoch)), r[id].Writes)
	}

	head := bits.Text(big.MaxBase) + " "
	room := base64.RawStdEncoding.DecodedLen(ownership.MaxNoteLen - len(head))

	return head + base64.RawStdEncoding.EncodeToString(packed[:min(len(packed), room)]), nil
}

func decodeResumption(_ int, text string) (Resumption, bool) {
	head, tail, _ := strings.Cut(text, " ")
	bits, ok := new(big.Int).SetString(head, big.MaxBase)

	packed, err := base64.RawStdEncoding.DecodeString(tail)
	if !ok || err != nil {
		return nil, false
	}

	r := Resumption{}

	for id := range segue.ShardID(min(bits.BitLen(), ownership.MaxShards)) {
		if bits.Bit(int(id)) == 1 {
			r[id], packed = cutLastWrite(packed)
		}
	}

	return r, true
}

func cutLastWrite(packed []byte) (_ LastWrite, rest []byte) {
	epoch, n := binary.Uvarint(packed)
	writes, m := binary.Uvarint(packed[max(n, 0):])

	if n <= 0 || m <= 0 {
		return LastWrite{}, nil
	}

	return LastWrite{Epoch: segue.Epoch(epoch), Writes: writes}, packed[n+m:]
}
