package protocol

import (
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

// putIDs records the requests [from, to) as run at time 0.
func putIDs(table *Table, from, to int) {
	limits := Limits{}.WithDefaults()
	for i := from; i < to; i++ {
		table.put(entry(once(i), 1, 0, 0), &limits)
	}
}

// knownIDs counts the duplicates among the requests [0, n).
func knownIDs(table *Table, n int) (known int) {
	limits := Limits{}.WithDefaults()
	for i := range n {
		if got, _ := table.admit(&Request{Client: once(i), N: 1, Base: 1}, 0, &limits); got == admitDuplicate {
			known++
		}
	}

	return known
}

func TestHalfAMillionIDsSurviveACheckpoint(t *testing.T) {
	const ids = 500_000

	p := newPair(t)
	p.request(1, 1)
	p.ranAtSource(Ran{Exists: true})
	putIDs(&p.source.procs[donor].table, 0, ids)

	var table Table

	p.source.Keep(Moment{Now: int64(time.Minute)}, func(e *Effect) {
		s, err := new(Record).Seal(e.Table, int64(time.Minute))
		if err == nil {
			_, table, err = s.Open(int64(time.Hour))
		}

		if err != nil || len(s.Bytes) > 17*ids {
			t.Fatalf("record of %d bytes, %v; want at most 17 for each ID", len(s.Bytes), err)
		}
	})

	table.expire(int64(time.Hour+time.Minute-1), proof{at: provesAll})

	if got := knownIDs(&table, ids+10_000); got != ids {
		t.Errorf("%d IDs are known just before they expire, want %d", got, ids)
	}

	if table.expire(int64(time.Hour+time.Minute), proof{at: provesAll}); table.log != nil {
		t.Errorf("%d IDs are left after two minutes", table.log.len())
	}
}

func TestIDLimitReportsTheWindow(t *testing.T) {
	var (
		table   Table
		evicted int
	)

	limits := Limits{Once: 10, OnceIDs: 1000}.WithDefaults()

	for i := range 5000 {
		e := table.put(entry(once(i), 1, time.Duration(i)*time.Millisecond, 0), &limits)
		if evicted += e.IDs; e.IDs > 0 && e.Window != 1010*time.Millisecond {
			t.Fatalf("window = %v, want 1.01s", e.Window)
		}
	}

	if known := knownIDs(&table, 5000); known != 5000-evicted || known < 1010 || known >= 1010+idsABlock || knownIDs(&table, evicted) > 0 {
		t.Errorf("%d of 5000 IDs are known and %d reported, want the newest 1010 and less than a block more", known, evicted)
	}
}

func TestLoggedIDsKeepTheirOutcome(t *testing.T) {
	l := newIDLog()

	for i, c := range []struct {
		reply Reply
		want  segue.Code
	}{
		{Reply{}, ""},
		{Reply{Body: Body{Bytes: []byte{1}}}, segue.ErrTooLarge.Code()},
		{Reply{Code: segue.ErrHandler.Code()}, segue.ErrHandler.Code()},
	} {
		l.remember(&Entry{Client: once(i), Ver: 7, At: 5, Reply: c.reply})

		if e := l.find(&Request{Client: once(i)}); e == nil || e.Reply.Code != c.want || e.Ver != 7 {
			t.Errorf("retry after %+v = %+v, want code %q at version 7", c.reply, e, c.want)
		}
	}

	b := l.encode(l.first, l.end, 9)
	wiretest.Message(t, "request-ids", &pieceBody{Session: 1, Shard: 2, Process: "a/b", IDs: b})

	for n := range len(b) {
		if err := newIDLog().decode(b[:n], 0); err == nil && n != idClockSize {
			t.Errorf("decode accepted %d of %d bytes", n, len(b))
		}
	}
}

func TestIDsAreCopiedBeforeThePause(t *testing.T) {
	for name, c := range map[string]struct{ writes, inPause int }{
		"idle": {0, idsAtFlip}, "busy": {300, idsAtFlip}, "faster than the copy": {idsAPiece + 1, 20_000},
	} {
		t.Run(name, func(t *testing.T) {
			p, ids := newPair(t), 10_000
			p.request(1, 1)
			p.ranAtSource(Ran{Exists: true})
			p.open()
			p.source.ids.accepted = true

			x := p.source.procs[donor]
			putIDs(&x.table, 0, ids)

			for i := 0; x.work != workFreeze && i < 20; i++ {
				putIDs(&x.table, ids, ids+c.writes)
				ids += c.writes

				p.atSource(func(out *Effects) { p.source.Flip(donor, out) })
				p.carry()
			}

			if left := x.table.log.len() - p.target.ids.arriving[donor].len(); left > c.inPause {
				t.Errorf("%d IDs are sent during the pause, want at most %d", left, c.inPause)
			}

			e := p.take(&p.sent, EffectFreeze)
			p.atSource(func(out *Effects) { p.source.Frozen(donor, e.Turn, encode(nil, e.Ver), "", p.at, out) })
			p.at.Now += int64(time.Hour) // the target's clock
			p.carry()

			got := &p.target.procs[donor].table
			got.log.trim(p.at.Now+int64(Retention)-2, ids, provesAll)

			if known := knownIDs(got, ids); known != ids || got.log == x.table.log {
				t.Errorf("the target knows %d of %d IDs", known, ids)
			}

			// For an abort, the source also remembers what ran at the target.
			for i := range 2000 {
				r := Request{Client: once(ids + i), N: 1}
				p.source.store(x, &Frame{Ver: x.ver + 1, Record: encode(nil, x.ver+1), Request: r}, new(Effects))
			}

			if known := knownIDs(&x.table, ids+2000); known != ids+2000 {
				t.Errorf("the source knows %d of %d IDs", known, ids+2000)
			}
		})
	}
}

func TestOldPeersGetNoIDLog(t *testing.T) {
	var got IDEviction

	p := newPair(t)
	p.source.cfg.Evicted = func(e IDEviction) { got = e }
	p.request(1, 1)
	p.ranAtSource(Ran{Exists: true})
	putIDs(&p.source.procs[donor].table, 0, 3000)
	p.open()
	p.flip()

	if want := (IDEviction{Process: donor, IDs: 3000 - 1024, Window: 1, OldPeer: true}); got != want || p.target.ids.arriving != nil {
		t.Errorf("eviction = %+v, want %+v and no piece", got, want)
	}
}
