package wire_test

import (
	"bytes"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/segue-cluster/segue/internal/wire"
)

func zonedTimes(tb testing.TB) []byte {
	tb.Helper()

	zone, err := time.LoadLocation("America/New_York")
	if err != nil {
		tb.Fatal(err)
	}

	end := time.Date(2026, 3, 6, 21, 0, 0, 0, zone)

	b, err := wire.AppendState(nil, []time.Time{end, end.UTC(), end.In(time.FixedZone("", 60))})
	if err != nil {
		tb.Fatal(err)
	}

	return b
}

func TestZoneWithoutMatchingRules(t *testing.T) {
	for _, name := range []string{"Unknown/New_York", "Europe/Amsterdam"} {
		b := bytes.Replace(zonedTimes(t), []byte("America/New_York"), []byte(name), 1)

		var got []time.Time
		if err := wire.Unmarshal(b, &got, wire.TransferLimits()); err != nil {
			t.Fatal(err)
		}

		again, err := wire.AppendState(nil, got)
		if got[0].Format("15:04 -0700 MST") != "21:00 -0500 EST" || err != nil || !bytes.Equal(again, b) {
			t.Errorf("%s: decoded as %v, encoded again as %q, %v", name, got[0], again, err)
		}
	}
}

func TestDistinctZonesAreBounded(t *testing.T) {
	times := make([]time.Time, 1025)
	for i := range times {
		times[i] = time.Unix(1, 0).In(time.FixedZone("", i))
	}

	for n, want := range map[int]wire.Class{1024: 0, 1025: wire.Budget} {
		b, _ := wire.AppendState(nil, times[:n])
		if err := wire.Unmarshal(b, new([]time.Time), wire.Limits{AnyText: true, Decoded: 32 << 10}); wire.ClassOf(err) != want {
			t.Errorf("%d zones: %v, want class %v", n, err, want)
		}
	}
}

// FuzzZones: zones survive decoding, and stripping gives the bytes of the times in UTC.
func FuzzZones(f *testing.F) {
	f.Add(zonedTimes(f), []byte("\x00\x00\x0e\x10CET\x00Europe/Berlin"))

	f.Fuzz(func(t *testing.T, b, zone []byte) {
		limits := wire.Limits{AnyText: true}
		stripped := wire.StripZones(b)
		joined := wire.Zones{Distinct: [][]byte{zone}, Times: []int{0, len(zone) - 9}}.Join(b)

		var times []time.Time
		if wire.Unmarshal(b, &times, limits) != nil {
			return
		}

		if wire.Scan(stripped, wire.Limits{}) != nil || wire.Scan(joined, limits) != nil {
			t.Fatalf("malformed: stripped %x, joined %x", stripped, joined)
		}

		b, err := wire.AppendState(nil, times)
		if utc := wire.StripZones(b); err != nil || !bytes.Equal(utc, marshal(t, times)) {
			t.Fatalf("%x stripped to %x, %v", b, utc, err)
		}
	})
}
