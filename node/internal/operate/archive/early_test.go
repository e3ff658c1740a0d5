//go:build scenarios

package archive_test

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

const rehearsed = 200 // accounts

// A slowSite has releases whose query takes 50 ms, so that a rehearsal lasts ten seconds.
type slowSite struct {
	*site

	mu      sync.Mutex
	checked map[string]bool // the accounts that the new release has been rehearsed on
}

func simulateSlow(t *testing.T, test func(*slowSite)) {
	t.Helper()
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		s := &slowSite{site: &site{Cluster: testcluster.Volatile(seguetest.New(t)), t: t, dirs: map[*seguetest.Node]string{}}, checked: map[string]bool{}}
		s.add("1.0.0", 0)
		s.change(0, rehearsed, change{Deposit: 100})
		test(s)
	})
}

// add starts a node whose query is off by some amount.
func (s *slowSite) add(release string, off int64) *seguetest.Node {
	kind := node.NewKind(schema.MustDefine[account]("account", 1),
		node.On("change", func(t *node.Turn, a *account, m change) (_ struct{}, err error) {
			a.Balance += m.Deposit
			for _, to := range m.Pay {
				err = errors.Join(err, t.Send(to, change{Deposit: -m.Deposit}))
			}

			return struct{}{}, err
		}),
		node.On("hang", func(*node.Turn, *account, hang) (struct{}, error) {
			time.Sleep(3 * time.Second) // simulated time

			return struct{}{}, nil
		}),
		node.Query("get", func(t *node.Turn, a *account, _ get) (view, error) {
			if release != "1.0.0" {
				time.Sleep(50 * time.Millisecond) // simulated time

				s.mu.Lock()
				defer s.mu.Unlock()

				s.checked[t.Key()] = true
			}

			return view{Balance: a.Balance + off}, nil
		}))

	cfg := node.Config{
		Name: fmt.Sprint("node", len(s.nodes)), Release: release, Kinds: []node.Kind{kind}, Backups: on,
		DataDir: s.t.TempDir(), Logger: slog.New(slog.DiscardHandler),
	}
	n := s.Start(cfg)
	s.nodes, s.dirs[n] = append(s.nodes, n), cfg.DataDir

	return n
}

// start starts a rollout with the gate "answers", and calls meanwhile every few seconds of its rehearsal.
func (s *slowSite) start(meanwhile func()) error {
	for {
		_, err := s.admin().StartRollout(s.t.Context(), admin.StartRequest{To: "1.1.0", RequestID: "one", Gates: []string{admin.GateAnswers}})
		if !errors.Is(err, segue.ErrRetry) {
			return err
		}

		meanwhile()
	}
}

func (s *slowSite) beginRehearsal() {
	s.t.Helper()

	ask := admin.StartRequest{To: "1.1.0", Gates: []string{admin.GateAnswers}}
	if _, err := s.admin().StartRollout(s.t.Context(), ask); !errors.Is(err, segue.ErrRetry) || len(s.files(s.nodes...)) != 1 {
		s.t.Fatalf("StartRollout = %v with the files %q, want a rehearsal and an incomplete backup", err, s.files(s.nodes...))
	}
}

func (s *slowSite) total() (sum int64) {
	s.t.Helper()

	for key := range rehearsed {
		got, err := node.Call[view](s.t.Context(), s.nodes[0].Node, address(key), get{})
		must(s.t, err)

		sum += got.Balance
	}

	return sum
}

func (s *slowSite) restoreBackup() {
	s.t.Helper()
	s.WaitRollout(1)
	s.restore(admin.KeptRestoreRequest{BeforeRollout: 1, All: true, RemoveCreated: true})
	s.Advance(5 * time.Second)
}

// A process that the rehearsal has read is not read again, so the backup lacks a write that follows. It has the processes that the
// rehearsal has missed.
func TestRehearsalFeedsTheBackup(t *testing.T) {
	simulateSlow(t, func(s *slowSite) {
		s.add("1.1.0", 0)

		var early []int

		err := s.start(sync.OnceFunc(func() {
			for key := range rehearsed {
				s.mu.Lock()
				checked := s.checked[fmt.Sprint(key)]
				s.mu.Unlock()

				if checked {
					early = append(early, key)
					s.change(key, key+1, change{Deposit: 1})
				}
			}

			s.change(rehearsed, rehearsed+20, change{Deposit: 7})
		}))
		must(s.t, err)

		if all := s.list(); len(early) == 0 || len(all) != 1 || all[0].Processes != rehearsed+20 {
			s.t.Fatalf("backups = %+v after %d early writes, want one with all accounts", all, len(early))
		}

		s.restoreBackup()
		s.want(0, rehearsed, view{Balance: 100})
		s.want(rehearsed, rehearsed+20, view{Balance: 7})
	})
}

// The payments run between accounts that the rehearsal has read and accounts that it has yet to read.
func TestFedBackupHasEachMessageOnce(t *testing.T) {
	simulateSlow(t, func(s *slowSite) {
		s.add("1.1.0", 0)

		paid := 0

		err := s.start(func() {
			for range 30 {
				s.change(paid, paid+1, change{Deposit: -int64(paid + 1), Pay: []string{address(rehearsed - 1 - paid)}})
				paid++
			}
		})
		must(s.t, err)
		s.restoreBackup()

		if total := s.total(); paid == 0 || total != 100*rehearsed {
			s.t.Errorf("after %d payments the restored accounts have %d, want %d", paid, total, 100*rehearsed)
		}
	})
}

func TestFailedRehearsalLeavesNoBackup(t *testing.T) {
	simulateSlow(t, func(s *slowSite) {
		s.add("1.1.0", 1)

		err := s.start(func() {})
		wantError(s.t, err, segue.ErrRefused, "answers")

		if all, files := s.list(), s.files(s.nodes...); len(all)+len(files) > 0 || s.status().Failure != "" {
			s.t.Errorf("backups %+v, files %q, status %+v; want none and no failure", all, files, s.status())
		}
	})
}

// The operator's request has ended, so no rollout follows the rehearsal. The barriers must come down all the same.
func TestEarlyBackupIsGivenUpWithoutARollout(t *testing.T) {
	simulateSlow(t, func(s *slowSite) {
		s.add("1.1.0", 0)
		s.beginRehearsal()
		s.Advance(time.Minute)

		if files := s.files(s.nodes...); len(files) > 0 {
			s.t.Errorf("the files %q are left", files)
		}

		s.change(0, rehearsed, change{Deposit: 1})

		err := s.start(func() {})
		must(s.t, err)
		s.restoreBackup()
		s.want(0, rehearsed, view{Balance: 101})
	})
}

// The node that takes the early backup runs the release that is being tested.
func TestCrashInARehearsalHoldsNoMessageBack(t *testing.T) {
	simulateSlow(t, func(s *slowSite) {
		s.add("1.0.0", 0)
		s.add("1.0.0", 0)
		s.Advance(time.Minute)

		n := s.add("1.1.0", 0)
		s.beginRehearsal()
		s.Kill(n)
		s.change(0, 1, change{Deposit: -5, Pay: []string{address(1)}})
		s.Advance(2 * time.Second)
		s.want(1, 2, view{Balance: 105})
	})
}

// The payer is in the early backup already. The message passes the barrier because its receiver is busy, so that backup must not count.
func TestMessageThatPassesEndsTheEarlyBackup(t *testing.T) {
	simulateSlow(t, func(s *slowSite) {
		s.add("1.1.0", 0)
		s.beginRehearsal()

		const payer = 0

		var busy sync.WaitGroup

		s.change(payer, payer+1, change{Pay: []string{address(payer)}}) // makes sure that it is copied
		s.Advance(100 * time.Millisecond)
		busy.Go(func() { _, _ = node.Call[struct{}](s.t.Context(), s.nodes[0].Node, address(rehearsed), hang{}) })
		s.Advance(100 * time.Millisecond)
		s.change(payer, payer+1, change{Deposit: -5, Pay: []string{address(rehearsed)}})
		busy.Wait()

		err := s.start(func() {})
		must(s.t, err)
		s.restoreBackup()
		s.want(payer, payer+1, view{Balance: 95})
		s.want(rehearsed, rehearsed+1, view{Balance: 5})
	})
}

func TestOperatorsBackupDoesNotWaitForARehearsal(t *testing.T) {
	t.Parallel()

	for name, through := range map[string]int{"an old node": 0, "the node of the early backup": 1} {
		t.Run(name, func(t *testing.T) {
			simulateSlow(t, func(s *slowSite) {
				s.add("1.1.0", 0)
				s.beginRehearsal()

				began := time.Now()

				_, err := s.nodes[through].Admin().Backup(s.t.Context(), io.Discard, nil)
				if took := time.Since(began); err != nil || took > 3*time.Second {
					s.t.Errorf("the backup took %v of simulated time, %v", took, err)
				}

				err = s.start(func() {})
				must(s.t, err)

				if all := s.list(); len(all) != 1 || all[0].Processes != rehearsed {
					s.t.Errorf("backups = %+v, want a whole one before the rollout", all)
				}
			})
		})
	}
}
