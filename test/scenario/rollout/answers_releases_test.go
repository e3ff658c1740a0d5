//go:build scenarios

package rollout_test

import (
	crand "crypto/rand"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

func TestWrongReleasesAreStoppedBeforeTheyServe(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		b := openBank(t, 100, oldBank())

		for i, tt := range []struct {
			fault          fault
			handler, field string
			processes      uint64
		}{
			{"scale", "statement", "reply.Cents", 100},
			{"scale of large amounts", "statement", "reply.Cents", 1},
			{"swapped fields", "statement", "reply.Name", 100},
			{"sign", "statement", "reply.Debt", 1},
			{"rounding", "interest", "reply.Cents", 50},
			{"time zone", "statement", "reply.Opened", 100},
			{"dropped element", "statement", "reply.Tags", 99},
			{"wrong default", "statement", "reply.Limit", 100},
			{"panic", "statement", "error", 1},
			{"changed handler", "deposit", "state.Dollars", 100},
			{"missing check", "withdraw", "error", 100},
			{"ended process", "withdraw", "ended", 1},
			{"sent amount", "transfer", "sends[].message.Dollars", 100},
			{"timer delay", "remind", "timers[].after", 100},
		} {
			next := b.Launch(gated(fmt.Sprintf("1.1.%d", i), newBank(tt.fault)))

			ro := b.outcome(segue.Revision(i + 1))
			if ro.Phase != admin.RolledBack || ro.Ledger.Shards != 0 || ro.Ledger.Answers == nil {
				t.Fatalf("%s: rollout is %s after %d moves: %s", tt.fault, ro.Phase, ro.Ledger.Shards, ro.Message)
			}

			d := find(ro.Ledger.Answers, tt.handler, tt.field)
			if d.Status != admin.DifferenceUnexpected || d.Processes != tt.processes || d.Example != nil {
				t.Errorf("%s: want %s to differ in %s for %d processes, without values; got %+v", tt.fault, tt.handler, tt.field, tt.processes, ro.Ledger.Answers)
			}

			if tt.processes == 1 && !slices.Equal(d.Keys, []string{fmt.Sprint(rare)}) {
				t.Errorf("%s: example keys are %q", tt.fault, d.Keys)
			}

			if err := next.Ready(t.Context()); err == nil {
				t.Errorf("%s: the node is ready", tt.fault)
			}

			if err := b.Stop(next); err != nil {
				t.Fatal(err)
			}
		}

		b.checkAll(b.old)
	})
}

type (
	ticket struct{}
	noisy  struct {
		Cents int64
		Noise []string
	}
)

// noisyBanks returns both releases with a query whose reply has some noise beside the balance.
func noisyBanks(f fault, noise func(t *node.Turn, next bool) []string) (old, next node.Kind) {
	old = oldBank(node.Query("ticket", func(t *node.Turn, a *oldAccount, _ ticket) (noisy, error) {
		return noisy{a.Dollars * 100, noise(t, false)}, nil
	}))
	next = newBank("", node.Query("ticket", func(t *node.Turn, a *newAccount, _ ticket) (noisy, error) {
		return noisy{a.Cents + pick[int64](f, "off by one", 1, 0), noise(t, true)}, nil
	}))

	return old, next
}

func text(v any) []string { return []string{fmt.Sprint(v)} }

func TestRightReleasesWithNoisyRepliesRollOut(t *testing.T) {
	t.Parallel()

	var sequence atomic.Int64

	for name, noise := range map[string]func(t *node.Turn, next bool) []string{
		"clock": func(*node.Turn, bool) []string {
			time.Sleep(time.Microsecond) // simulated time would stand still

			return text(time.Now().UnixNano())
		},
		"seconds of a skewed clock": func(_ *node.Turn, next bool) []string {
			if next {
				return text(time.Now().Add(3 * time.Second).Unix())
			}

			return text(time.Now().Unix())
		},
		"random ID":       func(*node.Turn, bool) []string { return text(crand.Text()) },
		"sequence number": func(*node.Turn, bool) []string { return text(sequence.Add(1)) },
		"die":             func(*node.Turn, bool) []string { return make([]string, rand.N(8)) },
		"another draw": func(t *node.Turn, next bool) []string {
			if next {
				t.Rand().Uint64()
			}

			return text(t.Rand().Uint64())
		},
		"map order": func(*node.Turn, bool) []string {
			return slices.Collect(maps.Keys(map[string]int{"a": 0, "b": 0, "c": 0, "d": 0, "e": 0, "f": 0, "g": 0, "h": 0}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			synctest.Test(t, func(t *testing.T) {
				old, right := noisyBanks("", noise)
				b := openBank(t, 30, old)
				next := b.Launch(gated("1.1.0", right))

				ro := b.outcome(1)
				if ro.Phase != admin.Completed || ro.Ledger.Answers.Verdict != admin.AnswersPass {
					t.Fatalf("rollout is %s: %+v", ro.Phase, ro.Ledger.Answers)
				}

				if list := ro.Ledger.Answers.Differences; len(list) == 0 || list[0].Status != admin.DifferenceNoise {
					t.Errorf("differences are %+v, want only noise", list)
				}

				b.WaitReady(next)
				b.checkAll(next)
			})
		})
	}
}

func TestNoiseHidesNoOtherField(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		old, wrong := noisyBanks("off by one", func(*node.Turn, bool) []string { return text(crand.Text()) })
		b := openBank(t, 5, old)
		b.Launch(gated("1.1.0", wrong))

		r := b.outcome(1).Ledger.Answers
		if find(r, "ticket", "reply.Cents").Status != admin.DifferenceUnexpected || find(r, "ticket", "reply.Noise[]").Status != admin.DifferenceNoise {
			t.Errorf("report is %+v", r)
		}
	})
}
