//go:build scenarios

package archive_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

const payers = 60

// Each payer pays a receiver of its own, whose turn is slow. A backup begins amid those payments.
func TestMessagesInFlightAreRestoredOnce(t *testing.T) {
	t.Parallel()

	for _, scheduled := range []bool{true, false} {
		for _, existing := range []bool{true, false} {
			t.Run(fmt.Sprintf("scheduled=%t,existing receivers=%t", scheduled, existing), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) { restoreAmidPayments(t, scheduled, existing) })
			})
		}
	}
}

func restoreAmidPayments(t *testing.T, scheduled, existing bool) {
	t.Helper()

	type receive struct{}

	kind := node.NewKind(schema.MustDefine[account]("account", 1),
		node.On("change", func(t *node.Turn, a *account, m change) (_ struct{}, err error) {
			if len(m.Pay) > 0 {
				a.Balance--
				err = t.Send(m.Pay[0], receive{})
			}

			return struct{}{}, err
		}),
		node.On("receive", func(_ *node.Turn, a *account, _ receive) (struct{}, error) {
			time.Sleep(300 * time.Millisecond) // simulated time
			a.Balance++

			return struct{}{}, nil
		}),
		node.Query("get", func(_ *node.Turn, a *account, _ get) (view, error) { return view{Balance: a.Balance}, nil }))

	s := &site{Cluster: testcluster.Volatile(seguetest.New(t)), t: t}
	s.nodes = append(s.nodes, s.Start(node.Config{
		Kinds: []node.Kind{kind}, Backups: node.BackupPolicy{Every: time.Minute, Dir: t.TempDir()}, Logger: slog.New(slog.DiscardHandler),
	}))

	if existing {
		s.change(payers, 2*payers, change{})
	}

	s.Advance(time.Until(s.list()[0].Started.Add(59 * time.Second)))

	var file bytes.Buffer

	for i := range payers {
		s.change(i, i+1, change{Pay: []string{address(payers + i)}})
		s.Advance(50 * time.Millisecond)

		if !scheduled && i == payers/6 {
			_, err := s.admin().Backup(t.Context(), &file, nil)
			must(t, err)
		}
	}

	if kept := s.list()[0]; scheduled {
		s.restore(admin.KeptRestoreRequest{Backup: kept.ID, All: true, RemoveCreated: true})
	} else {
		_, err := s.admin().Restore(t.Context(), bytes.NewReader(file.Bytes()), int64(file.Len()),
			admin.RestoreOptions{Select: &admin.RestoreSelection{All: true, RemoveCreated: true}}, nil)
		must(t, err)
	}

	s.Advance(5 * time.Second)

	var paid int64

	for i := range payers {
		payer, _ := node.Call[view](t.Context(), s.nodes[0].Node, address(i), get{})
		receiver, _ := node.Call[view](t.Context(), s.nodes[0].Node, address(payers+i), get{})
		paid -= payer.Balance

		if payer.Balance+receiver.Balance != 0 {
			t.Errorf("%s has paid %d, and its receiver has %d", address(i), -payer.Balance, receiver.Balance)
		}
	}

	if paid == 0 || paid == payers {
		t.Errorf("the backup has %d of %d payments, want some", paid, payers)
	}
}
