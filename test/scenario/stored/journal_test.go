package stored_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// The fixtures hold these types and values: do not change them. Unlike [service], they use only what Segue 0.1.0 had.
type (
	journalV1 struct{ Book book }
	journalV2 struct {
		Book     book
		Currency string
	}
	book struct {
		Cents   int64
		Last    time.Time
		Entries section.Map[int, entry]
	}
	entry struct {
		At   time.Time
		Memo string
	}
	post struct {
		At      time.Time
		Entries int
	}
	balance struct {
		Cents       int64
		First, Last time.Time
		Bytes       int
	}
)

const (
	journals     = 24
	memoBytes    = 4 << 10
	largeEntries = 300 // over 1 MiB, so the state is stored in pieces

	// Simulated time is costly in a cluster, so these files are opened sooner than [openedAfter], and their timers are shorter.
	reopenedAfter = 15 * time.Second
	interestDelay = 30 * time.Second
	interest      = 1000

	firstRelease  = "1.0.0"
	secondRelease = "1.0.1" // has journalV2

	// The commit withoutZones is Segue 0.1.0, which stored all times in UTC.
	withoutZones = "688002c9"
)

var postedAt = time.Date(2026, time.March, 6, 21, 0, 0, 0, time.FixedZone("", -5*60*60))

func journalKind[S any](state *schema.Kind[S], bookOf func(*S) *book) node.Kind {
	return node.NewKind(state,
		node.On("deposit", func(_ *node.Turn, s *S, m deposit) (int64, error) {
			bookOf(s).Cents += m.Cents

			return bookOf(s).Cents, nil
		}),
		node.On("post", func(t *node.Turn, s *S, m post) (struct{}, error) {
			b := bookOf(s)
			b.Last = m.At

			for i := range m.Entries {
				b.Entries.Set(i, entry{m.At, strings.Repeat("m", memoBytes)})
			}

			return struct{}{}, t.After("once", interestDelay, deposit{interest})
		}),
		node.Query("get", func(_ *node.Turn, s *S, _ get) (balance, error) {
			b := bookOf(s)
			first, _ := b.Entries.Get(0)
			sum := balance{Cents: b.Cents, First: first.At, Last: b.Last}

			for _, e := range b.Entries.All() {
				sum.Bytes += len(e.Memo)
			}

			return sum, nil
		}),
	)
}

// journalNode returns base with the name, release and kind of a node whose data directory is under root.
func journalNode(base node.Config, root, name, release string) node.Config {
	base.Name, base.Release = name, release
	base.DataDir = filepath.Join(root, name)

	kind := journalKind(schema.MustDefine[journalV1]("journal", 1), func(j *journalV1) *book { return &j.Book })
	if release != firstRelease {
		state := schema.MustDefine[journalV2]("journal", 2, schema.Lens(1, "Journals get a currency.", schema.Add("Currency", "USD")))
		kind = journalKind(state, func(j *journalV2) *book { return &j.Book })
	}

	base.Kinds = []node.Kind{kind}

	return base
}

func journalAddress(i int) string { return fmt.Sprint("journal/", i) }

func entriesOf(i int) int {
	if i == 0 {
		return largeEntries
	}

	return 1
}

// populateJournals creates what verifyJournals expects.
func populateJournals(t *testing.T, n *testcluster.Node) {
	t.Helper()

	for i := range journals {
		tell(t, n, journalAddress(i), post{postedAt, entriesOf(i)})
		depositOnce(t, n, journalAddress(i), int64(i+1))
	}
}

// verifyJournals requires the state of populateJournals in the file at path, and that repeated requests get their cached replies.
func verifyJournals(t *testing.T, n *testcluster.Node, path string) {
	t.Helper()

	for i := range journals {
		depositOnce(t, n, journalAddress(i), int64(i+1))
	}

	fleettest.Must(t, checkBalances(t, n, path, 0))
}

// verifyTimers requires that the timer of each journal fires once, and that nothing was lost.
func verifyTimers(t *testing.T, c *testcluster.Cluster, n *testcluster.Node, path string) {
	t.Helper()

	c.Eventually(func() error { return checkBalances(t, n, path, interest) })
	c.Advance(time.Second)
	fleettest.Must(t, checkBalances(t, n, path, interest))
	wantNoLosses(t, n)
}

func checkBalances(t *testing.T, n *testcluster.Node, path string, extra int64) error {
	t.Helper()

	at := postedAt
	if filepath.Base(filepath.Dir(path)) == withoutZones {
		at = at.UTC()
	}

	for i := range journals {
		want := balance{Cents: int64(i+1) + extra, First: at, Last: at, Bytes: entriesOf(i) * memoBytes}

		got, err := node.Call[balance](t.Context(), n.Node, journalAddress(i), get{})
		if err != nil || got.String() != want.String() {
			return errors.Join(err, fmt.Errorf("%s has %v, want %v", journalAddress(i), got, want))
		}
	}

	return nil
}

func (b balance) String() string {
	return fmt.Sprintf("%d cents and %d bytes from %s to %s", b.Cents, b.Bytes, b.First.Format(time.RFC3339), b.Last.Format(time.RFC3339))
}

// reopen returns an empty cluster at the time at which files with journals are opened.
func reopen(t *testing.T) *testcluster.Cluster {
	t.Helper()

	c := testcluster.New(t, testcluster.Config{PollInterval: 250 * time.Millisecond})
	c.Advance(reopenedAfter)

	return c
}
