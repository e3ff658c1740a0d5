package backup_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

const population = 24

func restorePart(t *testing.T, n *seguetest.Node, file []byte, s admin.RestoreSelection, dryRun bool) *admin.PartialRestore {
	t.Helper()

	r, err := restore(t, n, file, admin.RestoreOptions{Select: &s, DryRun: dryRun})
	if err != nil {
		t.Fatalf("restore %+v: %v", s, err)
	}

	return r.Partial
}

// loseSome backs up accounts with 1 cent, adds 10 to each, and kills one of three nodes. It returns
// a survivor, the backup and the lost accounts in order.
func loseSome(t *testing.T, c *seguetest.Cluster, options ...node.KindOption) (n *seguetest.Node, file []byte, lost []string) {
	t.Helper()

	cfg := v1(append(options, node.Mirrors(0))...)
	cfg.Expect = 3
	cfg.Shards = 6
	cfg.Join = []string{c.Addr("node1")}
	n, victim := c.Launch(cfg), c.Launch(cfg)
	c.WaitReady(n, victim, c.Launch(cfg))

	for i := range population {
		call(t, n, account(i), deposit{1})
	}

	file, _ = backUp(t, n)

	for i := range population {
		call(t, n, account(i), deposit{10})
	}

	c.Advance(time.Second)
	c.Kill(victim)

	// A restore waits until the loss is known.
	if got := restorePart(t, n, file, admin.RestoreSelection{Only: admin.RestoreLost}, true); got.Recreated.Count == 0 {
		t.Fatalf("dry run right after the crash = %+v, want lost processes", got)
	}

	losses, err := n.Admin().Losses(t.Context())

	for i := range population {
		shard := segue.ShardOf(segue.Address{Kind: "account", Key: fmt.Sprint(i)}, cfg.Shards)
		if slices.ContainsFunc(losses, func(l admin.Loss) bool { return l.Shard == shard }) {
			lost = append(lost, account(i))
		}
	}

	if err != nil || len(lost) < 2 || len(lost) == population {
		t.Fatalf("lost accounts = %q, %v; want some", lost, err)
	}

	slices.Sort(lost)

	return n, file, lost
}

func TestRestoreLost(t *testing.T) {
	for name, policy := range map[string]node.OnLost{"refuse": node.Refuse, "empty": node.Empty} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, file, lost := loseSome(t, testcluster.Volatile(seguetest.New(t)), node.WhenLost(policy))
				rebuilt, lost := lost[0], lost[1:]

				if _, err := n.Admin().ResetProcess(t.Context(), rebuilt); err != nil {
					t.Fatal(err)
				}

				call(t, n, rebuilt, deposit{11})

				for _, dryRun := range []bool{true, false} {
					got := restorePart(t, n, file, admin.RestoreSelection{Only: admin.RestoreLost}, dryRun)
					if !slices.Equal(got.Recreated.Processes, lost) || got.Replaced.Count != 0 || got.Kept != uint64(population-len(lost)) {
						t.Fatalf("restore (dry run: %v) = %+v, want %q recreated", dryRun, got, lost)
					}
				}

				for _, address := range lost {
					call(t, n, address, deposit{10})
				}

				if got := restorePart(t, n, file, admin.RestoreSelection{Only: admin.RestoreLost}, false); got.Kept != population {
					t.Errorf("second restore = %+v, want all kept", got)
				}

				acceptLosses(t, n)

				for i := range population {
					wantCents(t, n, account(i), 11)
				}
			})
		})
	}
}

func acceptLosses(t *testing.T, n *seguetest.Node) {
	t.Helper()

	if _, err := n.Admin().AcceptLosses(t.Context(), admin.AcceptRequest{All: true, Seen: 1 << 40}); err != nil {
		t.Fatal(err)
	}
}

// Clients recreate lost processes while they are restored. Whichever comes first, no write is lost.
func TestRestoreLostKeepsConcurrentWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		n, file, lost := loseSome(t, c, node.WhenLost(node.Empty))

		var writers sync.WaitGroup

		acknowledged := make([]int64, len(lost))

		for i, address := range lost {
			writers.Go(func() {
				v, err := node.Call[view](t.Context(), n.Node, address, deposit{100})
				acknowledged[i] = v.Cents
				if err != nil {
					t.Error(err)
				}
			})
		}

		restorePart(t, n, file, admin.RestoreSelection{Only: admin.RestoreLost}, false)
		writers.Wait()

		for i, address := range lost {
			wantCents(t, n, address, acknowledged[i])
		}
	})
}

func TestLossesAreRecordedInBackups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, earlier, lost := loseSome(t, testcluster.Volatile(seguetest.New(t)))

		file, b := backUp(t, n)
		if b.Processes != uint64(population-len(lost)) || len(b.Losses) == 0 {
			t.Fatalf("backup = %+v, want one without %q", b, lost)
		}

		_, err := node.Call[view](t.Context(), n.Node, lost[0], get{})
		wantError(t, err, segue.ErrProcessLost, lost[0])

		fresh := testcluster.Volatile(seguetest.New(t)).Start(v2())

		_, err = restore(t, fresh, file, admin.RestoreOptions{})
		wantError(t, err, segue.ErrRefused, "--accept-losses")

		if _, err := restore(t, fresh, file, admin.RestoreOptions{AcceptLosses: true}); err != nil {
			t.Fatal(err)
		}

		if got := restorePart(t, fresh, earlier, admin.RestoreSelection{Only: admin.RestoreLost}, false); got.Kept != population {
			t.Errorf("restore without a loss = %+v, want all kept", got)
		}

		got := restorePart(t, fresh, earlier, admin.RestoreSelection{Only: admin.RestoreMissing}, false)
		if !slices.Equal(got.Recreated.Processes, lost) {
			t.Errorf("restore = %+v, want %q recreated", got, lost)
		}

		for i := range population {
			if slices.Contains(lost, account(i)) {
				wantCents(t, fresh, account(i), 1)
			} else {
				wantCents(t, fresh, account(i), 11)
			}
		}
	})
}

func TestReplaceSelected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		old := c.Start(v1())

		for i := range 13 {
			call(t, old, account(i), deposit{1})
		}

		call(t, old, account(2), later{Seconds: 30})
		large := call(t, old, account(11), fill{Items: 300})
		file, _ := backUp(t, old)
		c.Stop(old)

		c = testcluster.Volatile(seguetest.New(t))
		n := c.Start(v2())
		mustRestore(t, n, file)

		for i := range 14 {
			if _, err := node.CallOnce[view](t.Context(), n.Node, "once", account(i), deposit{10}); err != nil {
				t.Fatal(err)
			}
		}

		call(t, n, account(1), later{Seconds: 5})
		call(t, n, account(12), end{})

		if err := testcluster.Poison(t.Context(), n.Admin(), account(10), "crash"); err != nil {
			t.Fatal(err)
		}

		selection := admin.RestoreSelection{Keys: []string{account(2)}, Prefixes: []string{account(1)}}

		for _, dryRun := range []bool{true, false} {
			wantCents(t, n, account(1), 11)

			got := restorePart(t, n, file, selection, dryRun)
			if !slices.Equal(got.Replaced.Processes, []string{account(1), account(10), account(11), account(2)}) || got.Recreated.Count != 1 {
				t.Fatalf("restore (dry run: %v) = %+v", dryRun, got)
			}
		}

		if _, err := node.CallOnce[view](t.Context(), n.Node, "once", account(1), deposit{10}); err != nil {
			t.Fatal(err)
		}

		c.Advance(time.Minute) // only the timer of the backup fires

		for key, want := range map[int]int64{1: 1, 2: 2, 3: 11, 10: 1, 12: 1, 13: 10} {
			wantCents(t, n, account(key), want)
		}

		if got := call(t, n, account(11), get{}); got != large {
			t.Errorf("large account = %+v, want %+v", got, large)
		}
	})
}

func TestBadSelectionsChangeNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		old := c.Start(v1())
		call(t, old, account(1), deposit{1})
		call(t, old, account(2), fill{Note: "odd"})
		file, _ := backUp(t, old)
		c.Stop(old)

		n := testcluster.Volatile(seguetest.New(t)).Start(v2())
		call(t, n, account(1), deposit{5})

		for _, bad := range []struct {
			selection admin.RestoreSelection
			err       error
			text      string
		}{
			{admin.RestoreSelection{}, segue.ErrBadRequest, "selection is empty"},
			{admin.RestoreSelection{Only: "new"}, segue.ErrBadRequest, `"new"`},
			{admin.RestoreSelection{Keys: []string{"account"}}, segue.ErrBadRequest, "account"},
			{admin.RestoreSelection{Prefixes: []string{"account/"}}, segue.ErrBadRequest, "KIND/PREFIX"},
			{admin.RestoreSelection{Keys: []string{account(1), account(3)}}, segue.ErrRefused, `matches ["account/3"]`},
			{admin.RestoreSelection{Kinds: []string{""}}, segue.ErrRefused, "no process that matches"},
			{admin.RestoreSelection{Kinds: []string{"account"}}, segue.ErrRefused, "odd note"},
		} {
			_, err := restore(t, n, file, admin.RestoreOptions{Select: &bad.selection})
			wantError(t, err, bad.err, bad.text)
		}

		wantCents(t, n, account(1), 5)

		// A parked process can be replaced too.
		o := admin.RestoreOptions{ParkUnreadable: true, Select: &admin.RestoreSelection{Keys: []string{account(2)}}}
		for replaced := range uint64(2) {
			if r, err := restore(t, n, file, o); err != nil || r.Unreadable != 1 || r.Partial.Replaced.Count != replaced {
				t.Fatalf("restore = %+v, %v", r, err)
			}
		}
	})
}

// undeliveredTransfer returns a node whose account 1 has sent 5 cents to account 2, which had 1, and
// a backup from before their delivery.
func undeliveredTransfer(t *testing.T, c *seguetest.Cluster) (*seguetest.Node, []byte) {
	t.Helper()

	var blocked atomic.Bool

	n := c.Start(v1(node.OnActivate(func(_ context.Context, key string, _ *accountV1) (func(node.Reason), error) {
		if key == "2" && blocked.Load() {
			return nil, errors.New("not yet")
		}

		return func(node.Reason) {}, nil
	})))

	call(t, n, account(2), deposit{1})
	file, _ := backUp(t, n)

	blocked.Store(true)
	restorePart(t, n, file, admin.RestoreSelection{Keys: []string{account(2)}}, false) // it needs another activation
	call(t, n, account(1), transfer{To: account(2), Cents: 5})
	file, _ = backUp(t, n)
	wantCents(t, n, account(1), -5)

	blocked.Store(false)
	c.Advance(time.Minute)
	wantCents(t, n, account(2), 6)

	return n, file
}

func TestInterruptedPartialRestoreLeavesNothingStaged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := testcluster.Volatile(seguetest.New(t)).Start(v1())
		call(t, n, account(1), deposit{1})
		file, _ := backUp(t, n)
		call(t, n, account(1), deposit{10})

		url := "http://" + n.Addrs().Admin + "/v1/restores?kind=account"
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, url, bytes.NewReader(file[:len(file)-1]))
		req.Header.Set("Authorization", "Bearer seguetest")

		resp, err := n.HTTPClient().Do(req)
		if err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusBadRequest {
			t.Fatalf("truncated upload = %v, %v", resp, err)
		}

		wantCents(t, n, account(1), 1)
	})
}

func TestSavedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		n, file := undeliveredTransfer(t, c)

		// The receiver still remembers the delivery, which the restore undoes.
		restorePart(t, n, file, admin.RestoreSelection{Kinds: []string{"account"}}, false)
		c.Advance(time.Minute)
		wantCents(t, n, account(1), -5)
		wantCents(t, n, account(2), 6)

		c.Advance(10 * time.Minute) // now it does not
		restorePart(t, n, file, admin.RestoreSelection{Keys: []string{account(1)}}, false)
		c.Advance(time.Minute)
		wantCents(t, n, account(2), 6)

		dead, err := n.Admin().DeadLetters(t.Context(), "")
		if err != nil || len(dead.Letters) != 1 || !strings.Contains(dead.Letters[0].Reason, "restored from a backup") {
			t.Errorf("dead letters = %+v, %v; want the transfer", dead, err)
		}
	})
}
