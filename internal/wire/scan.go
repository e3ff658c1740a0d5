package wire

// Scan reports whether b is exactly one well-formed msgpack value within the
// limits l, without decoding it. It refuses values that are cut off, bytes
// after the value, the reserved code, counts that the remaining bytes cannot
// hold, extensions other than timestamps, and keys other than strings,
// binaries, integers and booleans. It does not look for duplicate keys or for
// invalid UTF-8: that needs a type, see [Unmarshal].
//
// Scan does not recurse. It allocates only for values nested deeper than [MaxDepth] and for its error, which is an
// *[Error].
func Scan(b []byte, l Limits) error {
	l = l.withDefaults(len(b))

	return scanWithin(b, &l)
}

// scanWithin is Scan for limits whose defaults are already filled in.
func scanWithin(b []byte, l *Limits) error {
	if len(b) > l.Bytes {
		return refuse(TooLarge, 0, "%d bytes, at most %d are allowed", len(b), l.Bytes)
	}

	n, err := scan(b, l)
	if err != nil {
		return err
	}

	if n != len(b) {
		return refuse(Trailing, n, "%d bytes after the value", len(b)-n)
	}

	return nil
}

// scan walks the first value of b and returns its length. The defaults of l must be filled in. The size of b is
// not checked.
//
// Every message is scanned, so this is a single loop that makes calls only in rare cases. Local variables describe
// the innermost list or map: left counts its remaining values, and pairs is 1 for a map and 0 otherwise. The
// enclosing ones are in stack, as left<<1 | pairs.
func scan(b []byte, l *Limits) (int, error) { //nolint:gocognit // kept as one loop for speed
	var (
		shallow            [MaxDepth]uint64
		stack              = shallow[:]
		left, pairs, depth = uint64(1), uint64(0), 0
	)

	for i, values := 0, 0; ; values++ {
		if i >= len(b) {
			return 0, badHead(b, i)
		}

		if values >= l.Values {
			return 0, refuse(Values, i, "at most %d values are allowed", l.Values)
		}

		// Most values are small integers and short strings. Branching on them lets the processor run ahead without
		// waiting for a table lookup.
		if c := b[i]; c < 0x80 || c >= 0xe0 {
			i++
		} else if n := int(c & 0x1f); c&0xe0 == 0xa0 && n < len(b)-i && n <= l.Key {
			i += 1 + n
		} else if h := codes[c]; h.kind-kindNil <= kindFloat64-kindNil && int(h.size) <= len(b)-i && left&1 >= pairs {
			i += int(h.size)
		} else {
			// Small lists and maps have a fast path too.
			n, isMap := int(c&0x0f), uint64(^c>>4)&1
			if c&0xe0 == 0x80 && left&1 >= pairs && n <= l.Elements && n<<isMap < len(b)-i && depth < l.Depth {
				i++
			} else {
				var err error
				i, n, err = scanHead(b, i, l, left&1 < pairs, depth)
				if err != nil {
					return 0, err
				}

				isMap = 0
				if codes[c].kind == kindMap {
					isMap = 1
				}
			}

			if n > 0 {
				if depth == len(stack) {
					stack = append(stack, 0)
				}

				stack[depth] = left<<1 | pairs
				depth++

				left, pairs = uint64(n)<<isMap, isMap

				continue
			}
		}

		for left--; left == 0; left-- {
			if depth == 0 {
				return i, nil
			}

			depth--
			left, pairs = stack[depth]>>1, stack[depth]&1
		}
	}
}

// scanHead checks the value at offset i and the given nesting depth; key says whether it is a map key. It returns
// the offset of the next msgpack header, and the value's number of elements or pairs.
func scanHead(b []byte, i int, l *Limits, key bool, depth int) (next, elements int, err error) {
	h, ok := readHead(b[i:])
	if !ok {
		return 0, 0, badHead(b, i)
	}

	if key && !l.foreign {
		if err := checkKey(h, i, l); err != nil {
			return 0, 0, err
		}
	}

	next = i + h.size

	switch h.kind {
	case kindNil, kindBool, kindUint, kindInt, kindFloat32, kindFloat64:
		return next, 0, nil
	case kindArray, kindMap:
		return next, h.n, checkContainer(h.kind, h.n, len(b)-next, depth, i, l)
	case kindString, kindBin, kindExt:
	}

	if h.n > len(b)-next {
		return 0, 0, refuse(Truncated, i, "%v of %d bytes, %d are left", h.kind, h.n, len(b)-next)
	}

	if h.kind == kindExt && !l.foreign {
		if err := checkExt(b[next-1:next+h.n], i, l); err != nil {
			return 0, 0, err
		}
	}

	return next + h.n, 0, nil
}

func badHead(b []byte, i int) error {
	if i < len(b) && b[i] == codeReserved {
		return refuse(Reserved, i, "msgpack does not use 0xc1")
	}

	return refuse(Truncated, len(b), "unexpected end of input")
}

func checkKey(h head, i int, l *Limits) error {
	switch h.kind {
	case kindString, kindBin:
		if h.n > l.Key {
			return refuse(KeyLength, i, "a key of %d bytes, at most %d are allowed", h.n, l.Key)
		}

		return nil
	case kindBool, kindUint, kindInt:
		return nil
	case kindNil, kindFloat32, kindFloat64, kindArray, kindMap, kindExt:
	}

	return refuse(Type, i, "%v cannot be a map key", h.kind)
}

// checkExt checks an extension. The slice b starts at its type byte.
func checkExt(b []byte, i int, l *Limits) error {
	if b[0] == extZoned && l.AnyText {
		if _, _, ok := readZoned(b[1:]); !ok {
			return refuse(Ext, i, "a zoned time of %d bytes is malformed", len(b)-1)
		}

		return nil
	}

	if b[0] != extTime {
		return refuse(Ext, i, "unsupported extension type %d: only timestamps are supported", int8(b[0]))
	}

	if _, _, ok := readTime(b[1:]); !ok {
		return refuse(Ext, i, "a timestamp of %d bytes is malformed", len(b)-1)
	}

	return nil
}

// checkContainer checks an array or map of n elements at the given nesting depth. The input has left bytes
// remaining, and each value needs at least one.
func checkContainer(k kind, n, left, depth, i int, l *Limits) error {
	values := n
	if k == kindMap {
		values *= 2
	}

	switch {
	case n > l.Elements:
		return refuse(Elements, i, "%v of %d elements, at most %d are allowed", k, n, l.Elements)
	case depth >= l.Depth:
		return refuse(Depth, i, "values may be nested at most %d deep", l.Depth)
	case values > left:
		return refuse(Truncated, i, "%v of %d elements in %d bytes", k, n, left)
	}

	return nil
}
