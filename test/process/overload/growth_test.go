//go:build e2e && linux

package overload_test

import (
	"crypto/rand"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

var firstJournal = segue.Address{Kind: "journal", Key: "0"}

// extendJournal adds to a journal once, and returns its number of entries.
func (w *world) extendJournal(i int, m extension) (entries int) {
	id := rand.Text()

	w.retry(func() (err error) {
		entries, err = post(w, "journal", i, "extend", id, m)

		return err
	})

	return entries
}

func (w *world) journalEntries() (entries int) {
	w.retry(func() (err error) {
		entries, err = post(w, "journal", 0, "count", "", struct{}{})

		return err
	})

	return entries
}

// growUntilRefused lets a timer extend the first journal until the status names it, and returns its number of entries.
func (w *world) growUntilRefused(indexed bool) int {
	w.extendJournal(0, extension{Entries: 2 << 10, Indexed: indexed, Repeat: true})

	fleettest.Eventually(w.t, "the status names the journal", func() error {
		s, err := w.nodes[0].Admin.Status(w.t.Context())
		if err == nil && !strings.Contains(fmt.Sprint(s.Reasons), "journal/0: its state of") {
			err = fmt.Errorf("its reasons are %q", s.Reasons)
		}

		return err
	})

	return w.journalEntries()
}

func (w *world) awaitJournalMirror() (place admin.Place) {
	fleettest.Eventually(w.t, "the journal has a mirror", func() (err error) {
		place, err = w.nodes[0].Admin.Place(w.t.Context(), firstJournal)
		if err == nil && place.Mirror == "" {
			err = fmt.Errorf("its place is %+v", place)
		}

		return err
	})

	return place
}

// allocated returns the bytes that a node has allocated since it started.
func (w *world) allocated(n *fleet.Node) float64 { return w.metric(n, "go_memstats_alloc_bytes_total") }

// metric returns the value of a node's metric that has no labels.
func (w *world) metric(n *fleet.Node, name string) (number float64) {
	r, err := fleet.Get(w.t.Context(), w.client, "http://"+n.Addrs.Ops+"/metrics")
	fleettest.Must(w.t, err)

	_, value, _ := strings.Cut(string(r.Body), "\n"+name+" ")
	_, err = fmt.Sscan(value, &number)
	fleettest.Must(w.t, err)

	return number
}

func TestOversizedProcessIsInheritedMovedAndRepaired(t *testing.T) {
	t.Parallel()

	w := newWorld(t, 3)
	entries := w.growUntilRefused(*seed%2 == 0)
	place := w.awaitJournalMirror()
	owner := slices.IndexFunc(w.nodes, func(n *fleet.Node) bool { return strings.HasSuffix(place.Owner.Owner, n.Addrs.Gossip) })
	w.nodes[owner].Kill()
	w.nodes = slices.Delete(w.nodes, owner, owner+1)
	w.journalEntries()
	w.awaitJournalMirror()
	w.deploy(2)

	if got := w.journalEntries(); got != entries {
		t.Errorf("the journal has %d entries, want %d", got, entries)
	}

	_, err := w.nodes[0].Admin.PutProcess(t.Context(), admin.PutRequest{Process: "journal/0", State: []byte("{}"), Force: true})
	fleettest.Must(t, err)
	w.extendJournal(0, extension{})
}

func TestOversizedProcessIsSavedAndDeleted(t *testing.T) {
	t.Parallel()

	w := newWorld(t, 1)
	entries := w.growUntilRefused(*seed%2 != 0)
	n := w.nodes[0]

	_, err := n.Admin.Backup(t.Context(), io.Discard, nil)
	fleettest.Must(t, err)
	w.stop(n)
	w.start(n, firstRelease)
	w.awaitReady()

	if got := w.journalEntries(); got != entries {
		t.Errorf("the journal has %d entries, want %d", got, entries)
	}

	_, err = n.Admin.GetProcess(t.Context(), firstJournal)
	fleettest.Must(t, err)

	_, err = n.Admin.DeleteProcesses(t.Context(), admin.DeleteRequest{Process: "journal/0"})
	fleettest.Must(t, err)

	if got := w.extendJournal(0, extension{Entries: 1}); got != 1 {
		t.Errorf("the new journal has %d entries, want 1", got)
	}
}

// A node admits a backup if three copies of the state fit. Garbage counts too, because a busy node collects it late.
func TestBackupOfAContainerMakesThreeCopies(t *testing.T) {
	t.Parallel()

	w := newWorld(t, 1)
	size := w.growUntilRefused(true) << 10
	before := w.allocated(w.nodes[0])

	_, err := w.nodes[0].Admin.Backup(t.Context(), io.Discard, nil)
	fleettest.Must(t, err)

	copies := (w.allocated(w.nodes[0]) - before) / float64(size)
	t.Logf("the backup allocated %.1f times the journal's size", copies)

	if copies >= 4 {
		t.Error("want at most three whole copies")
	}
}
