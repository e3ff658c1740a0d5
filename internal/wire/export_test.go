package wire

import (
	"encoding/binary"
	"math"
)

// Canonical appends the canonical form of the one value in b to dst: every
// value in its shortest form, floats as 64-bit floats, the entries of maps in
// the order of their canonical keys, compared as bytes. Two encodings of the
// same value have the same canonical form. It is a valid encoding itself, but
// it serves as the oracle of the codec tests: it forgets the widths of floats.
//
// Canonical refuses what [Scan] refuses, without limits on the sizes, and maps
// with equal keys. The error is an *[Error], and dst is then returned as it
// was. The arrays of b and dst may not overlap.
func Canonical(dst, b []byte) ([]byte, error) {
	if err := wellFormed(b); err != nil {
		return dst, err
	}

	c := canon{out: dst, b: b}
	if _, err := c.value(0); err != nil {
		return dst, err
	}

	return c.out, nil
}

// wellFormed is Scan without limits on the sizes.
func wellFormed(b []byte) error {
	return Scan(b, Limits{
		Bytes: math.MaxInt, Depth: MaxStateDepth, Elements: math.MaxInt32, Values: math.MaxInt, Key: math.MaxInt, Decoded: 1,
	})
}

// canon walks scanned bytes. Its recursion is bounded by MaxStateDepth.
type canon struct {
	b    []byte
	out  []byte
	maps sorter
}

// value appends the value that starts at i and returns where it ends.
func (c *canon) value(i int) (int, error) {
	h, _ := readHead(c.b[i:])
	body := i + h.size

	switch h.kind {
	case kindUint:
		c.out = appendUint(c.out, readUint(c.b[i:]))
	case kindInt:
		c.out = appendInt(c.out, readInt(c.b[i:]))
	case kindFloat32:
		c.out = appendFloat64(c.out, float64(readFloat32(c.b[i:])))
	case kindNil, kindBool, kindFloat64:
		c.out = append(c.out, c.b[i:body]...)
	case kindString:
		c.out = appendString(c.out, c.b[body:body+h.n])

		return body + h.n, nil
	case kindBin:
		c.out = appendBin(c.out, c.b[body:body+h.n])

		return body + h.n, nil
	case kindExt:
		sec, nsec, _ := readTime(c.b[body : body+h.n])
		c.out = appendTime(c.out, sec, nsec)

		return body + h.n, nil
	case kindArray:
		c.out = appendArrayHead(c.out, h.n)

		return c.array(body, h.n)
	case kindMap:
		c.out = appendMapHead(c.out, h.n)

		return c.mapping(body, h.n)
	}

	return body, nil
}

func (c *canon) array(i, n int) (int, error) {
	for range n {
		next, err := c.value(i)
		if err != nil {
			return 0, err
		}

		i = next
	}

	return i, nil
}

func (c *canon) mapping(i, n int) (int, error) {
	start := i
	mark := c.maps.begin()

	for range n {
		s := span{start: len(c.out)}

		mid, err := c.value(i)
		if err != nil {
			return 0, err
		}

		s.mid = len(c.out)

		i, err = c.value(mid)
		if err != nil {
			return 0, err
		}

		s.end = len(c.out)
		c.maps.add(s)
	}

	if !c.maps.end(c.out, mark) {
		return 0, refuse(Duplicate, start, "a map has two entries of the same key")
	}

	return i, nil
}

// AppendOne appends a single frame or fragment without validation.
var AppendOne = appendOne

func appendFloat64(dst []byte, x float64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, codeFloat64), math.Float64bits(x))
}

func appendUint(dst []byte, n uint64) []byte {
	switch {
	case n <= math.MaxInt8:
		return append(dst, byte(n))
	case n <= math.MaxUint8:
		return append(dst, codeUint8, byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(dst, 0xcd), uint16(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(dst, 0xce), uint32(n))
	}

	return binary.BigEndian.AppendUint64(append(dst, codeUint64), n)
}

func appendInt(dst []byte, n int64) []byte {
	switch {
	case n >= 0:
		return appendUint(dst, uint64(n))
	case n >= -32:
		return append(dst, byte(n))
	case n >= math.MinInt8:
		return append(dst, 0xd0, byte(n))
	case n >= math.MinInt16:
		return binary.BigEndian.AppendUint16(append(dst, 0xd1), uint16(n))
	case n >= math.MinInt32:
		return binary.BigEndian.AppendUint32(append(dst, 0xd2), uint32(n))
	}

	return binary.BigEndian.AppendUint64(append(dst, 0xd3), uint64(n))
}

func appendBin(dst, b []byte) []byte {
	return Append(appendSized(dst, 0xc4, true, len(b)), b)
}

// appendTime appends a timestamp in its shortest form.
func appendTime(dst []byte, sec int64, nsec uint32) []byte {
	switch {
	case sec>>34 != 0:
		dst = append(dst, 0xc7, 12, extTime)
		dst = binary.BigEndian.AppendUint32(dst, nsec)

		return binary.BigEndian.AppendUint64(dst, uint64(sec))
	case nsec == 0 && sec <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(dst, 0xd6, extTime), uint32(sec))
	}

	return binary.BigEndian.AppendUint64(append(dst, 0xd7, extTime), uint64(nsec)<<34|uint64(sec))
}

// readUint reads the integer with a head of kindUint that b begins with.
func readUint(b []byte) uint64 {
	switch b[0] {
	case codeUint8:
		return uint64(b[1])
	case 0xcd:
		return uint64(binary.BigEndian.Uint16(b[1:]))
	case 0xce:
		return uint64(binary.BigEndian.Uint32(b[1:]))
	case codeUint64:
		return binary.BigEndian.Uint64(b[1:])
	}

	return uint64(b[0])
}

// readInt reads the integer with a head of kindInt that b begins with. The
// conversions keep the two's complement.
func readInt(b []byte) int64 {
	switch b[0] {
	case 0xd0:
		return int64(int8(b[1]))
	case 0xd1:
		return int64(int16(binary.BigEndian.Uint16(b[1:])))
	case 0xd2:
		return int64(int32(binary.BigEndian.Uint32(b[1:])))
	case 0xd3:
		return int64(binary.BigEndian.Uint64(b[1:]))
	}

	return int64(int8(b[0]))
}

// readFloat32 reads the float that b begins with.
func readFloat32(b []byte) float32 { return math.Float32frombits(binary.BigEndian.Uint32(b[1:])) }

const (
	codeUint8  = 0xcc
	codeUint64 = 0xcf
)
