package image_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

func recordWithTimers(t *testing.T, remaining ...time.Duration) []byte {
	t.Helper()

	r := handoff.Record{Ver: 7, Kind: "cart", Codec: handoff.CodecMsgpack, State: []byte{0x80}, Ext: map[string][]byte{"note": {1}}}
	for _, d := range remaining {
		r.Timers = append(r.Timers, handoff.Timer{ID: d.Round(time.Hour).String(), Remaining: int64(d)})
	}

	sealed, err := r.Seal(nil, 0)
	if err != nil {
		t.Fatal(err)
	}

	return sealed.Bytes
}

func TestBackdateChangesOnlyTheTimers(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct{ record, want []byte }{
		"no timer":   {recordWithTimers(t), recordWithTimers(t)},
		"two timers": {recordWithTimers(t, -time.Second, time.Hour), recordWithTimers(t, time.Second, time.Hour+2*time.Second)},
	} {
		parts, err := image.Backdate(c.record, 2*time.Second)
		if got := bytes.Join(parts, nil); err != nil || !bytes.Equal(got, c.want) {
			t.Errorf("%s: Backdate = %x, %v; want %x", name, got, err, c.want)
		}
	}
}

func TestBackdateRejectsATruncatedRecord(t *testing.T) {
	t.Parallel()

	record := recordWithTimers(t, time.Hour)
	if _, err := image.Backdate(record[:len(record)-1], time.Second); err == nil {
		t.Error("Backdate accepted a truncated record")
	}
}
