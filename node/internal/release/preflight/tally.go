package preflight

import (
	"errors"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/histogram"
)

// KindTally counts what a rehearsal found out about the processes of one kind. It is part of the wire format.
type KindTally struct {
	Kind    string `msgpack:"k"`
	Passed  uint64 `msgpack:"p"` // unchanged by the round trip
	Changed uint64 `msgpack:"c"` // changed by the round trip
	Failed  uint64 `msgpack:"f"`
	Parked  uint64 `msgpack:"r"` // of a kind that the release does not know
	Ended   uint64 `msgpack:"e"` // ended before they were copied
	Skipped uint64 `msgpack:"s"` // without a state, on the move, or too busy to be copied
	Bytes   uint64 `msgpack:"b"` // total size of the records that had a dry run
	Largest uint64 `msgpack:"l"` // size of the largest record
	Which   string `msgpack:"w"` // address of the process with the largest record
	Pauses  []byte `msgpack:"h"` // histogram of the predicted pauses, in its sparse encoding
}

// A kindReport accumulates a [KindTally].
type kindReport struct {
	KindTally

	pauses histogram.Histogram
}

// measured counts the record of a process.
func (r *kindReport) measured(process string, size int, pause time.Duration) {
	r.addSizes(process, uint64(size), uint64(size))
	r.pauses.Add(pause)
}

func (r *kindReport) addSizes(process string, bytes, largest uint64) {
	r.Bytes += bytes
	if largest > r.Largest {
		r.Largest, r.Which = largest, process
	}
}

// left counts a process that could not be copied as ended or skipped. It returns err instead if the whole shard
// has moved.
func (r *kindReport) left(err error) error {
	switch {
	case errors.Is(err, segue.ErrNotOwner):
		return err
	case errors.Is(err, segue.ErrNotFound):
		r.Ended++
	default:
		r.Skipped++
	}

	return nil
}

// merge adds the tally of another node or shard.
func (r *kindReport) merge(t *KindTally) error {
	var h histogram.Histogram
	if err := h.UnmarshalBinary(t.Pauses); err != nil {
		return err
	}

	r.Passed += t.Passed
	r.Changed += t.Changed
	r.Failed += t.Failed
	r.Parked += t.Parked
	r.Ended += t.Ended
	r.Skipped += t.Skipped
	r.addSizes(t.Which, t.Bytes, t.Largest)
	r.pauses.Merge(h)

	return nil
}

// tally returns r in its wire form.
func (r *kindReport) tally() (KindTally, error) {
	b, err := r.pauses.AppendBinary(nil)
	t := r.KindTally
	t.Pauses = b

	return t, err
}

// PauseOf summarizes pauses in milliseconds.
func PauseOf(h *histogram.Histogram) admin.PauseMS {
	ms := func(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

	return admin.PauseMS{
		P50: ms(h.Quantile(0.5)), P99: ms(h.Quantile(0.99)), P999: ms(h.Quantile(0.999)), Max: ms(h.Max()),
	}
}
