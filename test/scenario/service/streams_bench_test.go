//go:build scenarios

package service_test

import (
	"strconv"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// BenchmarkRehearsal rehearses rooms of 1,000 events and compares their answers, between two nodes on loopback.
// The time includes the rests between batches.
func BenchmarkRehearsal(b *testing.B) {
	const rooms, events = 200, 1000

	keep := node.Retention{Count: events}

	for name, next := range map[string]node.Config{
		"same":      oldChat(keep).Config,
		"converted": defineChat("", lineChanges(), keep, func(n int64, text string) line { return line{N: n, Body: text} }).Config,
	} {
		b.Run(name, func(b *testing.B) {
			c, v := testcluster.NewLoopback(b), oldChat(keep)
			v.Gateway, next.Gateway = "", ""
			next.Release = "1.1.0"
			old := c.Start(v.Config)

			// Distinct messages fill the gate's samples, as real traffic does.
			for i := range rooms * events {
				_, err := v.say.Call(b.Context(), old.Node, strconv.Itoa(i%rooms), say{"line " + strconv.Itoa(i), 1})
				must(b, err)
			}

			c.Start(next)

			for b.Loop() {
				r, err := old.Admin().Rehearse(b.Context(), admin.RehearsalRequest{To: next.Release}, nil)
				must(b, err)

				if r.Rehearsed != rooms || len(r.Failures) > 0 || r.Answers.Verdict != admin.AnswersPass {
					b.Fatalf("rehearsal = %+v, answers = %+v", r, r.Answers)
				}
			}

			b.ReportMetric(1000*b.Elapsed().Seconds()/float64(b.N*rooms), "ms/room")
		})
	}
}
