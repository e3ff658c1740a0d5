package wire

import (
	"encoding/binary"
	"math"
)

// The append functions write the shortest msgpack header (head) of a value, for code that splices encoded values.

// appendSized appends a type code and the length n in 1, 2 or 4 bytes. The codes for these widths are consecutive,
// starting at code. If one8 is false, the type has no 1-byte form, and code selects 2 bytes.
func appendSized(dst []byte, code byte, one8 bool, n int) []byte {
	two, four := code, code+1
	if one8 {
		if n <= math.MaxUint8 {
			return append(dst, code, byte(n))
		}

		two, four = code+1, code+2
	}

	if n <= math.MaxUint16 {
		return binary.BigEndian.AppendUint16(append(dst, two), uint16(n))
	}

	return binary.BigEndian.AppendUint32(append(dst, four), uint32(n))
}

func appendString[S string | []byte](dst []byte, s S) []byte {
	if len(s) < 32 {
		dst = append(dst, 0xa0|byte(len(s)))
	} else {
		dst = appendSized(dst, 0xd9, true, len(s))
	}

	return Append(dst, s)
}

func appendArrayHead(dst []byte, n int) []byte {
	if n < 16 {
		return append(dst, 0x90|byte(n))
	}

	return appendSized(dst, 0xdc, false, n)
}

func appendMapHead(dst []byte, n int) []byte {
	if n < 16 {
		return append(dst, 0x80|byte(n))
	}

	return appendSized(dst, 0xde, false, n)
}
