package wire

import (
	"bytes"
	"time"
)

// Zones holds the time zones that were removed from one encoded value. It is part of the stored format.
type Zones struct {
	Distinct [][]byte `msgpack:"z"` // the distinct encoded zones; an empty element means UTC
	Times    []int    `msgpack:"t"` // for each time in the value, an index into Distinct
}

// StripZones returns the encoded value b with all times in UTC. The result is shorter than b, or b itself if it
// has no zones or is malformed.
func StripZones(b []byte) []byte {
	if !MayHaveZones(b) {
		return b
	}

	return rezone(b, func([]byte) []byte { return nil })
}

// Join puts the zones back into the value from which they were removed. It returns utc itself if a zone is malformed.
func (z Zones) Join(utc []byte) []byte {
	n := -1

	return rezone(utc, func(zone []byte) []byte {
		n++
		if n >= len(z.Times) || z.Times[n] < 0 || z.Times[n] >= len(z.Distinct) {
			return zone
		}

		return z.Distinct[z.Times[n]]
	})
}

// rezone replaces the encoded zone of each time in b. It returns b if anything is malformed.
func rezone(b []byte, replace func(zone []byte) []byte) []byte {
	e := getEncoder()
	defer putEncoder(e)

	e.out = e.out[:0]
	copied := 0

	for end := 0; end < len(b); {
		start := end

		h, ok := readHead(b[start:])
		if h.kind == kindArray || h.kind == kindMap {
			h.n = 0
		}

		end = start + h.size + h.n
		if !ok || end > len(b) {
			return b
		}

		if h.kind != kindExt {
			continue
		}

		t, zone, ok := readExt(b[start+h.size-1 : end])
		if next := replace(zone); ok && !bytes.Equal(next, zone) {
			e.out, copied = Append(e.out, b[copied:start]), end
			ok = e.timeInZone(t, next) == nil
		}

		if !ok {
			return b
		}
	}

	if copied == 0 {
		return b
	}

	return Concat(e.out, b[copied:])
}

// readExt reads a time with or without a zone. The slice b starts at the extension's type byte.
func readExt(b []byte) (instant time.Time, zone []byte, ok bool) {
	if b[0] == extZoned {
		return readZoned(b[1:])
	}

	sec, nsec, ok := readTime(b[1:])

	return time.Unix(sec, int64(nsec)), nil, ok && b[0] == extTime
}

// MayHaveZones reports whether b may contain a time with a zone, even inside a nested byte string. It can give
// false positives, but no false negatives.
func MayHaveZones(b []byte) bool {
	const marker = string(rune(extZoned)) + zonedPrefix

	// Search in overlapping parts. The runtime cannot preempt one long search, so a garbage collection would stall
	// all goroutines until it ends.
	for ; len(b) > copyStep; b = b[copyStep-len(marker):] {
		if bytes.Contains(b[:copyStep], []byte(marker)) {
			return true
		}
	}

	return bytes.Contains(b, []byte(marker))
}
