package wire

import (
	"bytes"
	"encoding/binary"
	"math"
	"strings"
	"sync"
	"time"
)

// A time outside UTC is msgpack extension type 90, with big-endian numbers (sizes in bytes):
//
//	"tz", nanoseconds (4), seconds (8), offset (4), abbreviation, 0, location name
//
// The name is empty for a fixed zone. The prefix "tz" lets [MayHaveZones] tell by a substring search, without
// parsing, that most input has no such time.
const (
	extZoned    = 90
	zonedPrefix = "tz"
	zoneStart   = len(zonedPrefix) + 12
	maxZone     = 512      // bytes of offset, abbreviation and name
	zoneCost    = 64 << 10 // memory that loading one location may take
	maxZones    = 4096     // cached locations
)

// inUTC reports whether t is written as a plain timestamp. That includes the local time of a
// machine that runs in UTC.
func inUTC(t time.Time) bool {
	if t.Location() == time.UTC {
		return true
	}

	abbreviation, offset := t.Zone()

	return t.Location() == time.Local && offset == 0 && abbreviation == "UTC"
}

// appendZone appends the encoded zone of t.
func appendZone(dst []byte, t time.Time) []byte {
	abbreviation, offset := t.Zone()

	name := t.Location().String()
	if start, end := t.ZoneBounds(); name == abbreviation && start.IsZero() && end.IsZero() {
		name = ""
	}

	dst = binary.BigEndian.AppendUint32(dst, uint32(offset))

	return append(append(append(dst, abbreviation...), 0), name...)
}

func validZone(zone []byte) bool {
	return len(zone) > 4 && len(zone) <= maxZone && bytes.Count(zone[4:], []byte{0}) == 1
}

// timeInZone writes the instant t with an encoded zone, which is empty for UTC.
func (e *encoder) timeInZone(t time.Time, zone []byte) error {
	if len(zone) == 0 {
		return e.lib.EncodeTime(t)
	}

	if !validZone(zone) {
		return refuse(Ext, -1, "the name of a time zone is too long or contains a NUL byte")
	}

	err := e.lib.EncodeExtHeader(extZoned, zoneStart+len(zone))
	e.out = binary.BigEndian.AppendUint32(append(e.out, zonedPrefix...), uint32(t.Nanosecond()))
	e.out = append(binary.BigEndian.AppendUint64(e.out, uint64(t.Unix())), zone...)

	return err
}

// readZoned splits the body of the extension into the instant and the encoded zone.
func readZoned(body []byte) (instant time.Time, zone []byte, ok bool) {
	if len(body) < zoneStart || !bytes.HasPrefix(body, []byte(zonedPrefix)) {
		return time.Time{}, nil, false
	}

	sec, nsec, ok := readTime(body[len(zonedPrefix):zoneStart])
	zone = body[zoneStart:]

	return time.Unix(sec, int64(nsec)).UTC(), zone, ok && validZone(zone)
}

// A zone is a decoded location.
type zone struct {
	offset       int
	abbreviation string
	loaded       *time.Location // nil if this machine's time zone database lacks the location
	fallback     *time.Location
}

// place returns t in the zone. If this machine's rules disagree with the sender's, the sender's
// offset wins, so that the wall clock reading never changes.
func (z *zone) place(t time.Time) time.Time {
	if z.loaded != nil {
		if abbreviation, offset := t.In(z.loaded).Zone(); offset == z.offset && abbreviation == z.abbreviation {
			return t.In(z.loaded)
		}
	}

	return t.In(z.fallback)
}

// zoneCache avoids reading the time zone database for each value.
type zoneCache struct {
	mu    sync.Mutex
	zones map[string]*zone
}

var zones zoneCache // a cache of the machine's database

func (c *zoneCache) get(encoded string) *zone {
	c.mu.Lock()
	z := c.zones[encoded]
	c.mu.Unlock()

	if z != nil {
		return z
	}

	z = loadZone(encoded)

	c.mu.Lock()
	defer c.mu.Unlock()

	if c.zones == nil || len(c.zones) == maxZones {
		c.zones = map[string]*zone{}
	}

	c.zones[encoded] = z

	return z
}

func loadZone(encoded string) *zone {
	abbreviation, name, _ := strings.Cut(encoded[4:], "\x00")
	offset := int(int32(binary.BigEndian.Uint32([]byte(encoded))))
	z := &zone{offset: offset, abbreviation: abbreviation, fallback: time.FixedZone(abbreviation, offset)}

	if name == "" {
		return z
	}

	if l, err := time.LoadLocation(name); err == nil && l.String() == name {
		z.loaded = l
	}

	// Build the fallback from a TZif file (RFC 8536) with a single offset. Unlike FixedZone, it keeps both the
	// location's name and the abbreviation. The name thus survives when the time is encoded again, and a node
	// whose database has the location restores it in full.
	file := append([]byte("TZif"), make([]byte, 16+3*4)...)

	// The header's counts of transitions, time types and abbreviation bytes, then the time of the only transition.
	for _, n := range [...]int{1, 1, len(abbreviation) + 1, math.MinInt32} {
		file = binary.BigEndian.AppendUint32(file, uint32(n))
	}

	file = append(file, "\x00"+encoded[:4]+"\x00\x00"+abbreviation+"\x00"...)
	if l, err := time.LoadLocationFromTZData(name, file); err == nil {
		z.fallback = l
	}

	return z
}
