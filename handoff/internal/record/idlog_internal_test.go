package record

import (
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
)

// knownIDs counts the duplicates among the requests [0, n).
func knownIDs(table *Table, n int) (known int) {
	limits := Limits{}.WithDefaults()
	for i := range n {
		if got, _ := table.Admit(&Request{Client: once(i), N: 1, Base: 1}, 0, &limits); got == AdmitDuplicate {
			known++
		}
	}

	return known
}

// A process that gets too many IDs slows down evenly, and forgets none before its time.
func TestIDsAreRefusedInsteadOfForgotten(t *testing.T) {
	const step, perMinute = 10 * time.Millisecond, 6600 / 22

	var (
		table    Table
		ran      []time.Duration
		byMinute [40]int
	)

	limits := Limits{Once: 10, OnceIDs: 6600}.WithDefaults()

	for now := time.Duration(0); now < time.Duration(len(byMinute))*time.Minute; now += step {
		if now%(30*time.Second) == 0 {
			table.Expire(int64(now), Proof{At: ProvesAll})

			oldest, _ := slices.BinarySearch(ran, now-IDRetention+1)
			if oldest < len(ran) && !table.Remembers(once(oldest)) {
				t.Fatalf("at %v, the ID of %v is forgotten", now, ran[oldest])
			}
		}

		r := Request{Client: once(len(ran)), N: 1, Base: 1}
		if got, _ := table.Admit(&r, int64(now), &limits); got == AdmitRun {
			table.Put(entry(r.Client, 1, now, 1), &limits)

			ran = append(ran, now)
			byMinute[now/time.Minute]++
		}

		if table.log != nil && table.log.Len() > limits.OnceIDs {
			t.Fatalf("at %v, the log has %d IDs", now, table.log.Len())
		}
	}

	if least := slices.Min(byMinute[:]); least < perMinute*9/10 {
		t.Errorf("IDs admitted in each minute: %v, want about %d or more", byMinute, perMinute)
	}
}

func TestNewestIDsStayForADay(t *testing.T) {
	var table Table

	limits := Limits{}.WithDefaults()
	message := Entry{Client: once(1000), N: 1, Reply: Reply{Body: Body{Name: "sent"}}}
	table.Put(message, &limits)

	for i := range 100 {
		e := entry(once(i), 1, time.Duration(i), 100)
		Stamp(&e.Reply, 7)
		table.Put(e, &limits)
	}

	table.Expire(int64(IDRetention)-1, Proof{At: ProvesAll})

	if len(table.entries) != 100 || table.Remembers(message.Client) {
		t.Fatalf("%d entries are left, want those of the 100 calls", len(table.entries))
	}

	// The record is made when the IDs are due, but before a sweep.
	for _, now := range []time.Duration{IDRetention + 50, time.Hour, LateRetention} {
		s, err := new(Record).Seal(table.WithLog(int64(now)), int64(now))
		if err == nil {
			_, table, err = s.Open(int64(now))
		}

		table.Expire(int64(now), Proof{At: ProvesAll})

		if known := knownIDs(&table, 100) - knownIDs(&table, 36); err != nil || known != lateIDs {
			t.Fatalf("at %v, %d of the newest %d IDs are known, %v", now, known, lateIDs, err)
		}
	}

	if e := table.findOlder(&Request{Client: once(99)}); cap(table.entries) > 2 || StampOf(&e.Reply) != 7 || knownIDs(&table, 36) > 0 {
		t.Errorf("%d entries are allocated, and a retry gets %+v; want one entry, with only the newest IDs and digests", cap(table.entries), e)
	}

	ended := NewTable(slices.Clone(table.entries))
	ended.Expire(int64(time.Hour), Proof{At: ProvesAll, Ended: true})
	table.Expire(int64(LateRetention)+100, Proof{At: ProvesAll})

	if len(table.entries)+len(ended.entries) > 0 || table.once != (usage{}) {
		t.Errorf("%d entries are left after a day, and %d after the end of the process", len(table.entries), len(ended.entries))
	}
}

func TestNewestLargeReplyIsKept(t *testing.T) {
	var table Table

	limits := Limits{OnceReplies: 100}.WithDefaults()
	sizes := []int{10, 5000, 10, 3000, 10}

	for i, size := range sizes {
		table.Put(entry(once(i), 1, time.Duration(i), size), &limits)
	}

	for i, want := range []int{10, 0, 10, 3000, 10} {
		if got := table.Lookup(once(i))[0].size(); got != want {
			t.Errorf("%d bytes of reply %d are cached, want %d", got, i, want)
		}
	}
}

func TestLoggedIDsKeepTheirOutcome(t *testing.T) {
	l := NewIDLog()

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

	for n := range len(b) {
		if err := NewIDLog().Decode(b[:n], 0); err == nil && n != idClockSize {
			t.Errorf("decode accepted %d of %d bytes", n, len(b))
		}
	}
}
