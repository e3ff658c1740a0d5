package node_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node"
)

// article is a state in release 1.0.0, headline the same in 1.0.1.
type (
	article struct {
		Title string
		Words int64
	}
	headline struct {
		Headline string
		Words    int64
	}
	write struct{ Words int64 }
)

// headlineSchema has a step that fails for 13 words and halves others. What an odd
// number loses travels as residue.
func headlineSchema() *schema.Kind[headline] {
	return schema.MustDefine[headline]("article", 2, schema.Lens(1, "Titles are headlines, and words come in pairs.",
		schema.Rename("Title", "Headline"),
		schema.Convert("Words", func(n int64) (int64, error) {
			time.Sleep(time.Microsecond) // so that the rehearsal measures a pause

			if n == 13 {
				return 0, errors.New("it has an unlucky number of words")
			}

			return n / 2, nil
		}, func(n int64) (int64, error) { return 2 * n, nil }),
	))
}

func articleKind() node.Kind {
	return node.NewKind(schema.MustDefine[article]("article", 1),
		node.On("write", func(t *node.Turn, n *article, m write) (write, error) {
			n.Title, n.Words = t.Key(), m.Words

			return m, nil
		}),
		node.On("print", func(_ *node.Turn, n *article, m sum) (sum, error) {
			n.Title = strings.Repeat("x", int(m.N))

			return m, nil
		}),
		node.Query("read", func(_ *node.Turn, n *article, _ struct{}) (write, error) { return write{n.Words}, nil }),
	)
}

func headlineKind() node.Kind {
	return node.NewKind(headlineSchema(),
		node.On("write", func(_ *node.Turn, n *headline, m write) (write, error) {
			n.Words = m.Words / 2

			return m, nil
		}),
		node.Query("read", func(_ *node.Turn, n *headline, _ struct{}) (write, error) { return write{2 * n.Words}, nil }),
	)
}

// While two nodes serve, copies of all their processes are converted to the next release and back. The report
// names those that fail in either direction. No process moves, no request fails, and a rollout can follow.
func TestRehearsal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const never = time.Hour // do nodes of one release even out their shards, however long this takes

		kinds := []node.Kind{articleKind(), counterKind()}
		c := newNodes(t,
			node.Config{Expect: 1, Shards: 16, Kinds: kinds, BalanceAfter: never}, node.Config{Kinds: kinds, BalanceAfter: never},
			node.Config{Release: "1.0.1", Kinds: []node.Kind{headlineKind(), counterKind()}, BalanceAfter: never},
		)

		const articles = 60

		for i := range articles {
			mustCall[write](t, c.Node(0), fmt.Sprintf("article/%02d", i), write{2 * int64(i)})
		}

		for key, words := range map[string]int64{"article/odd": 7, "article/unlucky": 13} {
			mustCall[write](t, c.Node(1), key, write{words})
		}

		operator := c.Node(1).Admin()
		checkPlan(t, c, operator)

		// Nearly the largest record that a handoff takes.
		mustCall[sum](t, c.Node(1), "article/00", sum{wire.MaxRecord - 1024})

		before, err := operator.Owners(c.ctx, admin.OwnerFilter{})
		if err != nil {
			t.Fatal(err)
		}

		l := c.startLoad(c.Nodes(), 50)
		c.Await("all counters are there", func() bool { return l.calls.Load() > 200 })

		re, err := operator.Rehearse(c.ctx, admin.RehearsalRequest{To: "1.0.1"}, func(admin.Rehearsal) {})
		if err != nil {
			t.Fatalf("Rehearse() = %v", err)
		}

		l.check()
		checkRehearsal(t, &re, articles)

		after, err := operator.Owners(c.ctx, admin.OwnerFilter{})
		if diff := cmp.Diff(before, after); diff != "" || err != nil {
			t.Errorf("owners after a rehearsal: %v (-before +after):\n%s", err, diff)
		}

		for key, words := range map[string]int64{"article/odd": 7, "article/unlucky": 13, "article/07": 14} {
			if got, err := node.Ask[write](c.ctx, c.Node(0).Node, key, "read", nil); err != nil || got.Words != words {
				t.Errorf("%s = %v, %v, want %d words as before", key, got, err, words)
			}
		}
	})
}

// A rehearsal whose target stops midway ends, and reports the unfinished work.
func TestRehearsalWithoutItsTarget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		entered, open := make(chan struct{}), make(chan struct{})
		enter := sync.OnceFunc(func() { close(entered) })
		slow := counterWith(schema.MustDefine[counter]("counter", 1, schema.Validate(func(counter) error {
			enter()
			<-open

			return nil
		})))

		c := newNodes(t,
			node.Config{Expect: 1, Shards: 32, Kinds: []node.Kind{counterKind()}}, node.Config{Release: "1.0.1", Kinds: []node.Kind{slow}},
		)

		for i := range 100 {
			mustCall[sum](t, c.Node(0), counterOf(i), add{By: 1})
		}

		target := c.Node(1)

		go func() {
			<-entered
			target.Terminate()
		}()

		re, err := c.Node(0).Admin().Rehearse(c.ctx, admin.RehearsalRequest{To: "1.0.1"}, func(admin.Rehearsal) {})
		if err != nil || re.Result != admin.RehearsalIncomplete || re.Rehearsed != 0 || re.Processes != 100 {
			t.Errorf("Rehearse() = %+v, %v, want none of 100 processes", re, err)
		}

		close(open)

		if len(re.Unfinished) != 3 || !strings.Contains(re.Unfinished[2], "others that were skipped") {
			t.Errorf("unfinished = %q, want 3 shards and a word on the others", re.Unfinished)
		}

		c.goesOn(c.Node(0))

		if err := c.WaitExit(target); err != nil {
			t.Errorf("the target ends with %v", err)
		}
	})
}

func checkPlan(t *testing.T, c *nodes, operator *admin.Client) {
	t.Helper()

	p, err := operator.Plan(c.ctx, admin.PlanRequest{To: "1.0.1", Stages: []int{25, 100}})
	if err != nil || !p.Ready || p.From != "1.0.0" || p.Sample == nil || p.Sample.Rehearsed == 0 {
		t.Fatalf("Plan() = %+v, %v, want a ready one from 1.0.0 with a sample", p, err)
	}

	want := []admin.PlannedStage{{Percent: 25, Shards: 4}, {Percent: 100, Shards: 12}}
	processes := uint64(0)

	for i := range p.Stages {
		processes += p.Stages[i].Processes
		p.Stages[i].Processes = 0
	}

	if diff := cmp.Diff(want, p.Stages); diff != "" || processes != 62 {
		t.Errorf("stages of %d processes, want 62 (-want +got):\n%s", processes, diff)
	}

	if len(p.Moves) != 1 || len(p.Moves[0].Shards) != 16 || p.Moves[0].Processes != 62 || p.Moves[0].To != c.Node(2).Name().String() {
		t.Errorf("moves = %+v, want 16 shards with 62 processes to %s", p.Moves, c.Node(2).Name())
	}

	kind := admin.PlannedKind{
		Kind: "article", From: "1.0.0", Verdict: "convert", Old: 1, New: 2, Processes: 62,
		Notes: []string{"Titles are headlines, and words come in pairs."}, Loss: []string{"there", "back"}, Reason: "1 -> 2, and back by 2 -> 1",
	}
	if diff := cmp.Diff(kind, p.Kinds[0]); diff != "" {
		t.Errorf("the first kind (-want +got):\n%s", diff)
	}

	v, err := operator.Versions(c.ctx)
	if err != nil || len(v) != 2 || v[0].Shards != 16 || v[0].Versions["article"] != 1 || v[1].Release.Release != "1.0.1" || v[1].Versions["article"] != 2 {
		t.Errorf("Versions() = %+v, %v, want articles in 1 and 2", v, err)
	}
}

func checkRehearsal(t *testing.T, re *admin.Rehearsal, articles uint64) {
	t.Helper()
	t.Logf("%+v", re)

	if re.Result != admin.RehearsalFailed || re.From != "1.0.0" || re.To != "1.0.1" || len(re.Unfinished) > 0 {
		t.Errorf("result %s from %s to %s, unfinished %q, want failed from 1.0.0 to 1.0.1", re.Result, re.From, re.To, re.Unfinished)
	}

	if want := articles + 2 + 50; re.Processes != want || re.Rehearsed != want {
		t.Errorf("%d processes, %d rehearsed, want %d", re.Processes, re.Rehearsed, want)
	}

	want := []admin.RehearsalFailure{
		{
			Process: "article/unlucky", Class: "transform", From: 1, To: 2, Op: "convert Words from int64 to int64", Field: "Words",
			Reason: "it has an unlucky number of words",
		},
	}
	if diff := cmp.Diff(want, re.Failures); diff != "" {
		t.Errorf("failures (-want +got):\n%s", diff)
	}

	if len(re.Kinds) != 2 || re.Kinds[0].Kind != "article" || re.Kinds[1].Kind != "counter" {
		t.Fatalf("kinds = %+v, want article and counter", re.Kinds)
	}

	n, counters := re.Kinds[0], re.Kinds[1]
	if counters.Passed != 50 || n.Passed != articles+1 || n.Changed != 0 || n.Failed != 1 {
		t.Errorf("counts = %+v, want 50 counters and %d articles that pass, one failed", re.Kinds, articles+1)
	}

	if n.Bytes <= n.Largest || n.Largest < wire.MaxRecord-1024 || n.Process != "article/00" || n.PauseMS.Max <= 0 {
		t.Errorf("articles = %+v, want sizes, the largest of article/00, and pauses", n)
	}

	if i := slices.IndexFunc(re.Failures, func(f admin.RehearsalFailure) bool { return strings.Contains(f.Reason, "13") }); i >= 0 {
		t.Errorf("failure %+v tells what the state holds", re.Failures[i])
	}
}

// foretold checks that a rehearsal names the processes that a rollout would hold
// back, and no others.
func foretold(t *testing.T, c *nodes, to string, want ...string) {
	t.Helper()

	re, err := c.Node(0).Admin().Rehearse(c.ctx, admin.RehearsalRequest{To: to}, func(admin.Rehearsal) {})
	if err != nil || re.Result != admin.RehearsalFailed {
		t.Errorf("Rehearse(%s) = %+v, %v, want failures", to, re, err)
	}

	var got []string
	for _, f := range re.Failures {
		got = append(got, f.Process)
	}

	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the rehearsal of %s foretells (-want +got):\n%s\n%+v", to, diff, re)
	}

	for _, k := range re.Kinds {
		if (k.Kind == "note" && k.Parked != 1) || (k.Kind == "fuse" && k.Skipped != 1) {
			t.Errorf("%s = %+v, want a parked note and a fuse without a state", k.Kind, k)
		}
	}
}
