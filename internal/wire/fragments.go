package wire

import (
	"encoding/binary"
	"slices"
)

// WriteSpliced sends a payload of type t in fragments without assembling it in memory. The argument envelope is an
// encoded struct, and the payload is that struct with the named field set to content. The content must be longer
// than [MaxBulkFrame]. The argument of write is valid only during the call.
func WriteSpliced(t FrameType, envelope []byte, field string, content []byte, write func([]byte) error) error {
	fields, err := SplitMap(envelope, nil)
	if err != nil {
		return err
	}

	// Decoders accept fields in any order, so the content goes last.
	fields = slices.DeleteFunc(fields, func(f Field) bool { return string(f.Name) == field })
	head := appendMapHead(nil, len(fields)+1)

	for _, f := range fields {
		head = append(appendString(head, f.Name), f.Value...)
	}

	head = append(appendString(head, field), 0xc6) // msgpack's code for a byte string with a 32-bit length
	head = binary.BigEndian.AppendUint32(head, uint32(len(content)))

	left := len(head) + len(content)
	if err := checkPayload(t, left); err != nil {
		return err
	}

	var frame []byte

	for _, part := range [...][]byte{head, content} {
		for chunk := range slices.Chunk(part, MaxBulkFrame) {
			left -= len(chunk)
			frame = appendOne(frame[:0], t, consecutive, left > 0, chunk)

			if err := write(frame); err != nil {
				return err
			}
		}
	}

	return nil
}
