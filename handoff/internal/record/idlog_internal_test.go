package record

import (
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

func TestIDLimitReportsTheWindow(t *testing.T) {
	var (
		table   Table
		evicted int
	)

	limits := Limits{Once: 10, OnceIDs: 1000}.WithDefaults()

	for i := range 5000 {
		e := table.Put(entry(once(i), 1, time.Duration(i)*time.Millisecond, 0), &limits)
		evicted += e.IDs
		if e.IDs > 0 && e.Window != 1010*time.Millisecond {
			t.Fatalf("window = %v, want 1.01s", e.Window)
		}
	}

	if known := knownIDs(&table, 5000); known != 5000-evicted || known < 1010 || known >= 1010+idsABlock || knownIDs(&table, evicted) > 0 {
		t.Errorf("%d of 5000 IDs are known and %d reported, want the newest 1010 and less than a block more", known, evicted)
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
