package protocol

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

func TestHalfAMillionIDsSurviveACheckpoint(t *testing.T) {
	const ids = 500_000

	p := newPair(t)
	p.request(1, 1)
	p.ranAtSource(Ran{Exists: true})
	putIDs(&p.source.procs[donor].table, 0, ids)

	var opened record.Table

	p.source.Keep(Moment{Now: int64(time.Minute)}, func(e *Effect) {
		s, err := new(record.Record).Seal(e.Table, int64(time.Minute))
		if err == nil {
			_, opened, err = s.Open(int64(time.Hour))
		}

		if err != nil || len(s.Bytes) > 17*ids {
			t.Fatalf("record of %d bytes, %v; want at most 17 for each ID", len(s.Bytes), err)
		}
	})

	table := opened
	table.Expire(int64(time.Hour-time.Minute+record.IDRetention-1), record.Proof{At: record.ProvesAll})

	if got := knownIDs(&table, ids+10_000); got != ids {
		t.Errorf("%d IDs are known just before they expire, want %d", got, ids)
	}

	table.Expire(int64(time.Hour-time.Minute+record.IDRetention), record.Proof{At: record.ProvesAll})
	if table.Log() != nil {
		t.Errorf("%d IDs are left after their retention", table.Log().Len())
	}
}

func TestIDsAreCopiedBeforeThePause(t *testing.T) {
	for name, c := range map[string]struct{ writes, inPause int }{
		"idle": {0, record.IDsAtCutover}, "busy": {300, record.IDsAtCutover}, "faster than the copy": {record.IDsPerPiece + 1, 20_000},
	} {
		t.Run(name, func(t *testing.T) {
			p, ids := newPair(t), 10_000
			p.request(1, 1)
			p.ranAtSource(Ran{Exists: true})
			p.open()

			x := p.source.procs[donor]
			putIDs(&x.table, 0, ids)

			for i := 0; x.work != workFreeze && i < 20; i++ {
				putIDs(&x.table, ids, ids+c.writes)
				ids += c.writes

				p.atSource(func(out *Effects) { p.source.Flip(donor, out) })
				p.carry()
			}

			if left := x.table.Log().Len() - p.target.target.ids[donor].Len(); left > c.inPause {
				t.Errorf("%d IDs are sent during the pause, want at most %d", left, c.inPause)
			}

			e := p.take(&p.sent, EffectFreeze)
			p.atSource(func(out *Effects) { p.source.Frozen(donor, e.Turn, encode(nil, e.Ver), "", p.at, out) })
			p.at.Now += int64(time.Hour) // the target's clock
			p.carry()

			got := &p.target.procs[donor].table
			if known := knownIDs(got, ids); known != ids || got.Log() == x.table.Log() {
				t.Errorf("the target knows %d of %d IDs", known, ids)
			}

			got.Expire(p.at.Now+int64(record.IDRetention)-2, record.Proof{At: record.ProvesAll})

			if l := got.Log(); l == nil || l.Len() != x.table.Log().Len() {
				t.Error("logged IDs expire early by the target's clock")
			}

			// For an abort, the source also remembers what ran at the target.
			for i := range 2000 {
				r := record.Request{Client: once(ids + i), N: 1}
				p.source.store(x, &frame.Frame{Ver: x.ver + 1, Record: encode(nil, x.ver+1), Request: r}, new(Effects))
			}

			if known := knownIDs(&x.table, ids+2000); known != ids+2000 {
				t.Errorf("the source knows %d of %d IDs", known, ids+2000)
			}
		})
	}
}

func once(n int) record.ClientID {
	c := record.ClientID{record.ClientOnce}
	binary.BigEndian.PutUint32(c[4:], uint32(n))

	return c
}

// putIDs records the requests [from, to) as run at time 0.
func putIDs(table *record.Table, from, to int) {
	for i := from; i < to; i++ {
		table.Put(record.Entry{Client: once(i), N: 1}, &worldLimits)
	}
}

// knownIDs counts the duplicates among the requests [0, n).
func knownIDs(table *record.Table, n int) (known int) {
	for i := range n {
		if got, _ := table.Admit(&record.Request{Client: once(i), N: 1, Base: 1}, 0, &worldLimits); got == record.AdmitDuplicate {
			known++
		}
	}

	return known
}
