//go:build scenarios

package rollout_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

type (
	game struct {
		Closes time.Time
		Seen   []time.Time
		Scores []score
	}
	score     struct{ Points, Second, Millisecond int64 }
	pose      struct{ For time.Duration }
	guess     struct{ Choice int }
	glance    struct{}
	quizBoard struct {
		Open     bool
		Question *question
		Ages     []int64 // in seconds
		Online   []int
	}
	question struct{ SecondsLeft, Choices int64 }
)

var errLate = errors.New("too late")

// A quiz is a release whose handlers read the system clock instead of the turn's time.
type quiz struct {
	fault fault
	skew  time.Duration
}

func (q quiz) now() time.Time { return time.Now().Add(q.skew) }

func (q quiz) config(release string) node.Config {
	kind := node.NewKind(schema.MustDefine[game]("game", 1), node.Pure(),
		node.Errors(segue.DeclareError("late", http.StatusConflict, errLate)),
		node.On("pose", q.pose), node.On("guess", q.guess), node.Query("look", q.look),
		node.On("score", func(*node.Turn, *game, score) (struct{}, error) { return struct{}{}, nil }))

	return node.Config{Release: release, Kinds: []node.Kind{kind}, Shards: 8, WallClock: q.now}
}

func (q quiz) pose(_ *node.Turn, g *game, m pose) (struct{}, error) {
	*g = game{Closes: q.now().Add(m.For)}
	for i := range 5 {
		g.Seen = append(g.Seen, g.Closes.Add(-time.Duration(i)*1900*time.Millisecond))
	}

	return struct{}{}, nil
}

func (q quiz) guess(t *node.Turn, g *game, _ guess) (score, error) {
	now := q.now()

	left := g.Closes.Sub(now)
	if (left <= 0 && q.fault != "never late") || q.fault == "always late" {
		return score{}, errLate
	}

	s := score{Points: left.Milliseconds() / 20, Second: now.Unix(), Millisecond: now.UnixMilli()}
	g.Scores = append(g.Scores, s)

	return s, errors.Join(t.After("reveal", max(left, 0).Round(time.Second)+time.Minute, s),
		t.Send(pick(q.fault, "receiver", "game/other", "game/all"), s))
}

func (q quiz) look(_ *node.Turn, g *game, _ glance) (quizBoard, error) {
	now := q.now()

	b := quizBoard{Open: now.Before(g.Closes)}
	if b.Open {
		b.Question = &question{int64(g.Closes.Sub(now) / time.Second), pick[int64](q.fault, "choices", 3, 4)}
	}

	for i, seen := range g.Seen {
		b.Ages = append(b.Ages, int64(now.Sub(seen)/time.Second))

		if now.Sub(seen) < 2*time.Second {
			b.Online = append(b.Online, i)
		}
	}

	return b, nil
}

// compareQuiz opens games that close one after the other, and compares the releases meanwhile. It returns the unexpected differences.
func compareQuiz(t *testing.T, old *testcluster.Node, games int, gap time.Duration) (fields []string) {
	t.Helper()

	for i := range games {
		address := fmt.Sprint("game/", i)
		if _, err := node.Call[struct{}](t.Context(), old.Node, address, pose{time.Duration(i) * gap}); err != nil {
			t.Fatal(err)
		}

		if _, err := node.Call[score](t.Context(), old.Node, address, guess{1}); err != nil && !errors.Is(err, errLate) {
			t.Fatal(err)
		}
	}

	r, err := old.Admin().Rehearse(t.Context(), admin.RehearsalRequest{To: "1.0.1"}, nil)
	if err != nil || r.Answers.Verdict == admin.AnswersNoData {
		t.Fatalf("rehearsal: %+v, %v", r, err)
	}

	for _, d := range r.Answers.Differences {
		if d.Status == admin.DifferenceUnexpected {
			fields = append(fields, d.Handler+":"+d.Field)
		}
	}

	return fields
}

func startQuiz(c *testcluster.Cluster, next quiz) (old *testcluster.Node) {
	old = c.Start(quiz{}.config("1.0.0"))
	c.Start(next.config("1.0.1"))

	return old
}

func TestSystemClockIsNoiseInRealTime(t *testing.T) {
	t.Parallel()

	old := startQuiz(testcluster.NewLoopback(t), quiz{})

	for range 7 {
		if fields := compareQuiz(t, old, 100, 5*time.Millisecond); len(fields) > 0 {
			t.Errorf("an identical release differs in %v", fields)
		}
	}
}

func TestSystemClockIsNoise(t *testing.T) {
	t.Parallel()

	const ms = time.Millisecond

	for _, skew := range []time.Duration{0, 30 * ms, -30 * ms, 700 * ms, -700 * ms, 2900 * ms, -2900 * ms} {
		t.Run(fmt.Sprint(skew), func(t *testing.T) {
			t.Parallel()

			synctest.Test(t, func(t *testing.T) {
				old := startQuiz(testcluster.New(t, testcluster.Config{Latency: 5 * ms}), quiz{skew: skew})

				for i, gap := range []time.Duration{1300 * ms, 170 * ms, 23 * ms, 7 * ms} {
					if fields := compareQuiz(t, old, 3+20*i, gap); len(fields) > 0 {
						t.Errorf("with deadlines %v apart, an identical release differs in %v", gap, fields)
					}
				}
			})
		})
	}
}

func TestSystemClockHidesNoFault(t *testing.T) {
	t.Parallel()

	for f, want := range map[fault]string{
		"always late": "game.guess:error",
		"never late":  "game.guess:error",
		"receiver":    "game.guess:sends[].to",
		"choices":     "game.look:reply.Question.Choices",
	} {
		for _, skew := range []time.Duration{0, 700 * time.Millisecond, -700 * time.Millisecond} {
			t.Run(fmt.Sprint(f, " ", skew), func(t *testing.T) {
				t.Parallel()

				synctest.Test(t, func(t *testing.T) {
					old := startQuiz(testcluster.New(t, testcluster.Config{Latency: 5 * time.Millisecond}), quiz{f, skew})

					if fields := compareQuiz(t, old, 100, 100*time.Millisecond); !slices.Equal(fields, []string{want}) {
						t.Errorf("the release differs in %v, want %s", fields, want)
					}
				})
			})
		}
	}
}
