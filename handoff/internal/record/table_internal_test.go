package record

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
)

func lane(n int) ClientID { return numbered(ClientLane, n) }
func once(n int) ClientID { return numbered(ClientOnce, n) }

func numbered(sort byte, n int) ClientID {
	c := ClientID{sort}
	binary.BigEndian.PutUint32(c[12:], uint32(n))

	return c
}

func entry(c ClientID, n uint64, at time.Duration, size int) Entry {
	return Entry{Client: c, N: n, At: int64(at), Reply: Reply{Body: Body{Bytes: make([]byte, size)}}}
}

// docs/internals/records.md: how a numbered request meets the table.
func TestTableAdmits(t *testing.T) {
	limits := Limits{}.WithDefaults()
	table := NewTable([]Entry{entry(lane(1), 5, 0, 0), entry(once(2), 1, 0, 0)})

	for name, c := range map[string]struct {
		r    Request
		want Decision
	}{
		"the last one":                {Request{Client: lane(1), N: 5, Base: 5}, AdmitDuplicate},
		"the next one":                {Request{Client: lane(1), N: 6, Base: 6}, AdmitRun},
		"an older one":                {Request{Client: lane(1), N: 4, Base: 4}, AdmitStale},
		"one too far":                 {Request{Client: lane(1), N: 7, Base: 6}, AdmitGap},
		"after a lost write":          {Request{Client: lane(1), N: 7, Base: 7}, AdmitRun},
		"the last one, however old":   {Request{Client: lane(1), N: 5, Base: 5, Age: int64(time.Hour)}, AdmitDuplicate},
		"an opaque id again":          {Request{Client: once(2), N: 1, Base: 1}, AdmitDuplicate},
		"a new client":                {Request{Client: lane(3), N: 1, Base: 1}, AdmitRun},
		"a new client later on":       {Request{Client: lane(3), N: 9, Base: 9}, AdmitRun},
		"a new client, not its base":  {Request{Client: lane(3), N: 9, Base: 8}, AdmitGap},
		"a new client, just in time":  {Request{Client: lane(3), N: 1, Base: 1, Age: int64(Retention) - 1}, AdmitRun},
		"a new client, too late":      {Request{Client: lane(3), N: 1, Base: 1, Age: int64(Retention)}, AdmitUnknown},
		"an opaque id as if a lane's": {Request{Client: lane(2), N: 1, Base: 1}, AdmitRun},
	} {
		got, e := table.Admit(&c.r, 0, &limits)
		if got != c.want || (e != nil) != (got == AdmitDuplicate) {
			t.Errorf("%s: admit = %d, %v, want %d", name, got, e, c.want)
		}
	}
}

// Lanes are never evicted before their time; opaque ids evict the oldest.
func TestTableLimits(t *testing.T) {
	limits := Limits{Lanes: 4, LaneReplies: 100, Once: 3, OnceReplies: 100}.WithDefaults()
	fresh := func(c ClientID) Request { return Request{Client: c, N: 1, Base: 1} }

	var table Table

	for i := range 4 {
		table.Put(entry(lane(i), 1, time.Duration(i), 10), &limits)
	}

	r := fresh(lane(9))
	if got, _ := table.Admit(&r, int64(laneActive)-1, &limits); got != AdmitBusy {
		t.Errorf("a fifth lane: admit = %d, want busy", got)
	}

	if got, _ := table.Admit(&r, int64(Retention), &limits); got != AdmitRun {
		t.Errorf("a fifth lane when the first has expired: admit = %d, want run", got)
	}

	table.Put(entry(lane(9), 1, Retention, 10), &limits)

	if i := table.find(lane(0)); i >= 0 || len(table.entries) != 4 {
		t.Errorf("the expired lane is at %d of %d", i, len(table.entries))
	}

	next := Request{Client: lane(1), N: 2, Base: 2}
	if got, _ := table.Admit(&next, 0, &limits); got != AdmitRun {
		t.Errorf("a lane that is known when the table is full: admit = %d, want run", got)
	}

	for i := range 5 { // the limits of the two sorts are apart
		r := fresh(once(i))
		if got, _ := table.Admit(&r, 0, &limits); got != AdmitRun {
			t.Errorf("opaque id %d: admit = %d, want run", i, got)
		}

		table.Put(entry(once(i), 1, time.Duration(i), 1), &limits)
	}

	for i := range 5 {
		if known := table.find(once(i)) >= 0; known != (i >= 2) {
			t.Errorf("opaque id %d of 5, 3 are kept: known = %v", i, known)
		}
	}
}

// Over the byte limit, the oldest replies are dropped but their requests are remembered. A retry does not run
// again, new requests are served, and the table always fits in a record.
func TestTableForgetsReplies(t *testing.T) {
	limits := Limits{LaneReplies: 160, OnceReplies: 240}.WithDefaults()

	for _, c := range []struct {
		client func(int) ClientID
		kept   int
		budget int
	}{{lane, 2, limits.LaneReplies}, {once, 4, limits.OnceReplies}} {
		var table Table

		for i := range 10 {
			r := Request{Client: c.client(i), N: 1, Base: 1}
			if got, _ := table.Admit(&r, 0, &limits); got != AdmitRun {
				t.Fatalf("client %x: admit = %d, want run", r.Client, got)
			}

			table.Put(entry(r.Client, 1, time.Duration(i), 50), &limits)
		}

		for i := range 10 {
			r := Request{Client: c.client(i), N: 1, Base: 1}

			got, e := table.Admit(&r, 0, &limits)
			if got != AdmitDuplicate {
				t.Fatalf("client %x again: admit = %d, want duplicate", r.Client, got)
			}

			if known := e.Reply.Code == "" && len(e.Reply.Body.Bytes) == 50; known != (i >= 10-c.kept) || (!known && e.Reply.Code != segue.ErrTooLarge.Code()) {
				t.Errorf("client %x again: the reply is %+v, want that of the last %d kept", r.Client, e.Reply, c.kept)
			}
		}

		table.Put(entry(c.client(3), 2, 10, 100), &limits) // one that goes on
		table.Put(Entry{Client: c.client(4), N: 2, At: 11, Reply: Reply{Code: segue.ErrHandler.Code(), Detail: "no"}}, &limits)
		table.Put(entry(c.client(5), 2, 12, c.budget), &limits)

		if e := table.entries[table.find(c.client(4))]; e.Reply.Code != segue.ErrHandler.Code() || e.Reply.Detail != "" {
			t.Errorf("of an error of a handler %+v is left, want its code", e.Reply)
		}
	}
}

// The window for opaque ids is 1,024 newer ones and 10 min, by default.
func TestTableWindow(t *testing.T) {
	limits := Limits{}.WithDefaults()

	var table Table

	for i := range 1025 {
		table.Put(entry(once(i), 1, time.Duration(i), 1), &limits)
	}

	if table.find(once(0)) >= 0 || table.find(once(1)) < 0 {
		t.Error("of 1025 opaque ids the oldest, and it alone, is forgotten")
	}

	for i := range 256 {
		r := Request{Client: lane(i), N: 1, Base: 1}
		if got, _ := table.Admit(&r, 0, &limits); got != AdmitRun {
			t.Fatalf("lane %d: admit = %d, want run", i, got)
		}

		table.Put(entry(lane(i), 1, 0, 256), &limits)
	}

	r := Request{Client: lane(256), N: 1, Base: 1}
	if got, _ := table.Admit(&r, 0, &limits); got != AdmitBusy {
		t.Errorf("lane 257: admit = %d, want busy", got)
	}

	table.Expire(int64(IDRetention)+1024, Proof{At: ProvesAll, Ended: true})

	if len(table.entries) != 0 || table.lanes != (usage{}) || table.once != (usage{}) {
		t.Errorf("after 10 min: %d entries, %+v, %+v", len(table.entries), table.lanes, table.once)
	}
}

// Lookups and evictions give the same results as a linear scan.
func TestTableFinds(t *testing.T) {
	limits := Limits{Lanes: 40, Once: 100}.WithDefaults()
	rng := rand.New(rand.NewPCG(3, 4))

	var table Table

	for i := range 20_000 {
		now := time.Duration(i) * 100 * time.Millisecond
		c := lane(rng.IntN(50))

		if rng.IntN(4) > 0 {
			c = once(rng.IntN(400))
		}

		want := slices.IndexFunc(table.entries, func(e Entry) bool { return e.Client == c })
		if got := table.find(c); got != want {
			t.Fatalf("step %d: %x is at %d, found at %d", i, c, want, got)
		}

		if table.once.clients > 0 {
			oldest := Table{entries: table.entries}
			if got, want := table.oldestOnce(), oldest.oldestOnce(); table.entries[got].At != table.entries[want].At {
				t.Fatalf("step %d: the oldest opaque id is of %d, found one of %d", i, table.entries[want].At, table.entries[got].At)
			}
		}

		n := uint64(1)
		if want >= 0 {
			n = table.entries[want].N + 1
		}

		r := Request{Client: c, N: n, Base: n}
		if got, _ := table.Admit(&r, int64(now), &limits); got == AdmitRun && (want < 0 || !c.Once()) {
			table.Put(entry(c, n, now, 1), &limits)
		}
	}
}

// The counts are those of the entries, whatever was put and swept, and the
// table is within its limits.
func TestTableCounts(t *testing.T) {
	limits := Limits{Lanes: 8, LaneReplies: 200, Once: 8, OnceReplies: 200}.WithDefaults()
	rng := rand.New(rand.NewPCG(1, 2))

	var table Table

	for i := range 20_000 {
		now := time.Duration(i) * time.Second
		c := lane(rng.IntN(12))

		if rng.IntN(2) == 0 {
			c = once(rng.IntN(100))
		}

		n := uint64(1)
		if j := table.find(c); j >= 0 {
			n = table.entries[j].N + 1
		}

		r := Request{Client: c, N: n, Base: n}
		if got, _ := table.Admit(&r, int64(now), &limits); got == AdmitRun {
			table.Put(entry(c, n, now, rng.IntN(50)), &limits)
		}

		if again := NewTable(table.entries); again.lanes != table.lanes || again.once != table.once {
			t.Fatalf("step %d: counted %+v and %+v, there are %+v and %+v", i, table.lanes, table.once, again.lanes, again.once)
		}

		if table.once.clients > 8 || table.lanes.bytes > 200 || table.once.bytes > 200 {
			t.Fatalf("step %d: %+v and %+v are over the limits", i, table.lanes, table.once)
		}
	}
}

// The table moves with its process: a retry at the other node is answered from
// it, and an entry there is as old as it was here.
func TestTableMovesWithItsProcess(t *testing.T) {
	limits := Limits{}.WithDefaults()
	there := int64(99 * time.Hour) // another clock

	here := []Entry{
		entry(lane(1), 4, 10*time.Second, 3), entry(once(2), 1, 70*time.Second, 3), entry(lane(3), 1, -Retention, 3),
	}
	now := int64(90 * time.Second)

	s, err := (&Record{Ver: 9, Kind: "donor"}).Seal(here, now)
	if err != nil {
		t.Fatal(err)
	}

	_, opened, err := s.Open(there)
	if err != nil {
		t.Fatal(err)
	}

	table := opened
	want := []Entry{entry(lane(1), 4, 0, 3), entry(once(2), 1, 0, 3)} // the third has expired
	want[0].At, want[1].At = there-int64(80*time.Second), there-int64(20*time.Second)

	if diff := cmp.Diff(want, table.Entries()); diff != "" {
		t.Errorf("entries:\n%s", diff)
	}

	r := Request{Client: lane(1), N: 4, Base: 4}
	if got, e := table.Admit(&r, there, &limits); got != AdmitDuplicate || len(e.Reply.Body.Bytes) != 3 {
		t.Errorf("a retry at the other node: admit = %d, %+v", got, e)
	}

	table.Expire(there+int64(40*time.Second), Proof{At: ProvesAll})

	if table.find(lane(1)) >= 0 || table.find(once(2)) < 0 {
		t.Error("40 s later the entry that was 80 s old has expired, and the other one not")
	}
}

// BenchmarkTable is a process that is called with ids of callers of their own, each once.
func BenchmarkTable(b *testing.B) {
	limits := Limits{}.WithDefaults()

	var table Table

	for i := 0; b.Loop(); i++ {
		e := entry(once(i), 1, time.Duration(i), 1)
		if got, _ := table.Admit(&Request{Client: e.Client, N: 1, Base: 1}, e.At, &limits); got != AdmitRun {
			b.Fatal(got)
		}

		table.Put(e, &limits)
	}
}
