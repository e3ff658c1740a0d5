package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
	"github.com/segue-cluster/segue/internal/testkit/waiting"
)

// soon bounds every wait of the tests. It is reached only when one fails.
const soon = 10 * time.Second

func TestMain(m *testing.M) {
	waiting.Tests()
	testscript.Main(m, map[string]func(){"segue": func() { os.Exit(Run(os.Args[1:])) }})
}

// TestScripts runs the scripts of testdata/script, each against a made-up
// cluster of its own. UPDATE_SCRIPTS=1 writes what segue prints into them.
func TestScripts(t *testing.T) {
	t.Parallel()

	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/script",
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		UpdateScripts:       os.Getenv("UPDATE_SCRIPTS") == "1",
		Setup:               setUp,
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"exits": exits, "cluster": setCluster, "play": play, "asked": asked, "awaitread": awaitRead,
		},
	})
}

type valueKey struct{}

// world is the fake cluster that a script runs against.
type world struct {
	b    *apitest.Backend
	read chan struct{} // signaled by each read of rollouts that the script marked with "!"
}

func setUp(env *testscript.Env) error {
	w := &world{b: apitest.New(apitest.Example(time.Now())), read: make(chan struct{}, 1)}
	env.Values[valueKey{}] = w

	version := admin.Version{
		Segue: "0.1.0", Go: "go1.26", Platform: "linux/amd64", App: "donation_platform", Release: "1.0.0", Node: apitest.Name(1),
	}

	for name, h := range map[string]http.Handler{
		"SEGUE_ADDR":   httpapi.Admin(w.b, httpapi.Options{Version: version}),
		"PRIVATE_ADDR": httpapi.Admin(w.b, httpapi.Options{Version: version, Token: "s3cret"}),
		"COPIES_ADDR":  httpapi.Admin(w.b, httpapi.Options{Version: version, Copies: apitest.OneCopy{}, Archive: apitest.OneBackup{}}),
		"OPS_ADDR":     httpapi.Ops(draining{}, nil),
		"STRANGE_ADDR": http.NotFoundHandler(),
	} {
		srv := httptest.NewServer(h)
		env.Defer(srv.Close)
		env.Setenv(name, srv.URL)
	}

	env.Setenv("NOBODY_ADDR", "http://127.0.0.1:1")
	env.Setenv("SEGUE_ACTOR", "alice@laptop")
	env.Setenv("HOME", env.WorkDir)

	return nil
}

// draining is the health of a node that lives and is not ready.
type draining struct{}

func (draining) Live() []httpapi.Check { return []httpapi.Check{{Name: "loops"}} }

func (draining) Ready() []httpapi.Check {
	return []httpapi.Check{{Name: "joined"}, {Name: "serving", Err: errors.New("the node is draining")}}
}

func (d draining) Admitted() []httpapi.Check        { return d.Live() }
func (d draining) ReadyForHandoff() []httpapi.Check { return d.Ready() }
func (d draining) Started() []httpapi.Check         { return d.Live() }

func worldOf(ts *testscript.TestScript) *world {
	w, ok := ts.Value(valueKey{}).(*world)
	if !ok {
		ts.Fatalf("the script has no world")
	}

	return w
}

// exits runs: exits CODE segue ARGS..., which must exit with the code. It runs
// within the test: a start of a program takes long under the race detector. Paths
// in arguments are absolute.
func exits(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) < 2 || args[1] != "segue" {
		ts.Fatalf("usage: exits CODE segue ARGS...")
	}

	want, err := strconv.Atoi(args[0])
	ts.Check(err)

	a := newApp()
	a.Out = ts.Stdout()
	a.Err = ts.Stderr()
	a.Getenv = ts.Getenv
	a.OutTTY, a.ErrTTY = false, false

	ctx, cancel := context.WithTimeout(context.Background(), soon)
	defer cancel()

	if got := a.run(ctx, args[2:]); got != want {
		ts.Fatalf("exit code %d, want %d", got, want)
	}
}

// edits are changes of the cluster by name.
func edits() map[string]func(c *apitest.Cluster) {
	phase := func(p admin.Phase) func(*apitest.Cluster) {
		return func(c *apitest.Cluster) { c.Rollouts[0].Phase = p }
	}

	return map[string]func(c *apitest.Cluster){
		"empty": func(c *apitest.Cluster) { *c = apitest.Cluster{} },
		"mirrored": func(c *apitest.Cluster) { // two shards should have a mirror, and one has it
			c.Owners[5].AssignedMirror, c.Owners[0].AssignedMirror = c.Owners[5].Mirror, apitest.Name(2)
			c.Status.Shards.Mirrored, c.Status.Shards.Unmirrored = 1, 1
		},
		"noleader": func(c *apitest.Cluster) {
			c.Position.Leader, c.Status.Leader = "", ""
			c.Status.Health = admin.Unavailable
			c.Status.VotersHealthy = 1
			c.Status.Tolerates = 0
			c.Status.Reasons = []string{"no leader for 14s: 1 of 3 voters is reachable, 2 are needed"}
		},
		"judged": func(c *apitest.Cluster) {
			c.Status.Releases[1].Standing, c.Status.Releases[1].DecidedBy = admin.OnTrial, "rollout 2"
			c.Members[3].Standing, c.Members[3].DecidedBy = admin.OnTrial, "rollout 2"
		},
		"completed":    phase(admin.Completed),
		"progressing":  phase(admin.Progressing),
		"paused":       phase(admin.Paused),
		"rolling_back": phase(admin.RollingBack),
		"rolled_back":  phase(admin.RolledBack),
		"failed":       phase(admin.Failed),
		"baking": func(c *apitest.Cluster) {
			c.Rollouts[0].Phase, c.Rollouts[0].Updated = admin.Baking, noon()
		},
		"gating": func(c *apitest.Cluster) {
			ro := &c.Rollouts[0]
			ro.Phase = admin.Gating
			ro.StageMS = 600000
			ro.Message = "reached 50%; continuing to 100% at 2026-11-25 12:10:00 UTC"
		},
		"narrow": func(c *apitest.Cluster) {
			c.Plan.Warnings = []string{"the state of 3 nodes of release 1.0.1 will move to 1 of release 2.0.0"}
		},
		"stage3": func(c *apitest.Cluster) { c.Rollouts[0].Stage = 3 },
		"moved": func(c *apitest.Cluster) {
			ro := &c.Rollouts[0]
			ro.Share.At, ro.Share.Moving = ro.Share.At+ro.Share.Moving, 0
			ro.Ledger.Moved += 4000
			ro.Ledger.Shards += 2
		},
		"ended": func(c *apitest.Cluster) { // an hour and 5 minutes after its start
			c.Rollouts[0].Updated = c.Rollouts[0].Started.Add(65 * time.Minute)
		},
		"why": func(c *apitest.Cluster) { c.Rollouts[0].Message = "no node of release 1.0.1 is left" },
		"settled": func(c *apitest.Cluster) {
			c.Status.Shards = admin.ShardCounts{Total: apitest.Shards, Owned: apitest.Shards}
		},
		"well": func(c *apitest.Cluster) {
			c.Status.Health = admin.Healthy
			c.Status.Reasons = nil
			c.Quarantined = nil
			c.Rollouts = nil
			for i := range c.Members {
				c.Members[i].Flags, c.Members[i].Machine = nil, c.Members[i].Node
			}
		},
		"emptied": func(c *apitest.Cluster) {
			for i := range c.Members {
				if c.Members[i].Draining {
					c.Members[i].Shards, c.Members[i].Processes = 0, 0
				}
			}
		},
		"halved": func(c *apitest.Cluster) {
			for i := range c.Members {
				if c.Members[i].Draining {
					c.Members[i].Shards, c.Members[i].Processes = 1, 5134
				}
			}
		},
		"installed": cookieStep("install"),
		"used":      cookieStep("use"),
		"removed":   cookieStep("remove"),
		"rotated":   cookieStep("finished"),
		"gone":      func(c *apitest.Cluster) { c.Members = c.Members[1:] },
		"fenced":    func(c *apitest.Cluster) { c.Members[1].Status = admin.StatusFenced },
		"manyheld":  manyHeld,
		"regressed": apitest.Regress,
		"differs":   wrongAnswer(false),
		"panics":    wrongAnswer(true),
		"faults":    apitest.AddFaults,
		"paced": func(c *apitest.Cluster) {
			c.Rollouts[0].Ledger.Pacing = map[string]uint64{"writes_throttled": 1, "backed_off": 3000}
		},
		"unfit": func(c *apitest.Cluster) {
			c.Plan.Ready, c.Plan.Sample = false, nil
			c.Plan.Refusals = []string{
				"from 1.0.1 to 2.0.0: campaign: too-old: add the steps that are missing", "from 1.0.1 to 2.0.0: sponsor: diverged",
			}
		},
		"rehearsed": func(c *apitest.Cluster) {
			re := &c.Rehearsal[1]
			re.Result, re.Failures = admin.RehearsalPassed, nil
			re.Kinds[0].Passed = 19992
			re.Kinds[0].Changed = 0
			re.Kinds[0].Failed = 0
		},
		"steady": func(c *apitest.Cluster) { // no process of the sample would come back changed
			c.Plan.Sample.Failures = c.Plan.Sample.Failures[:1]
			c.Plan.Sample.Kinds = slices.Clone(c.Plan.Sample.Kinds)
			c.Plan.Sample.Kinds[0].Changed = 0
		},
		"sound": func(c *apitest.Cluster) {
			c.Plan.Sample.Result = admin.RehearsalPassed
			c.Plan.Sample.Kinds = nil
			c.Plan.Sample.Failures = nil
		},
		"cutshort": func(c *apitest.Cluster) {
			c.Rehearsal[1].Result = admin.RehearsalIncomplete
			c.Rehearsal[1].Unfinished = []string{"shard 3: its node does not answer"}
		},
	}
}

// cookieStep makes a step on every node of the cluster.
func cookieStep(step string) func(c *apitest.Cluster) {
	return func(c *apitest.Cluster) {
		c.Cookies.Step = step

		for i := range c.Cookies.Nodes {
			n := &c.Cookies.Nodes[i]

			switch step {
			case "install":
				n.Accepts = append(n.Accepts, n.Next)
			case "use":
				n.Uses = n.Next
				n.File = n.Next
				n.Next = ""
			case "remove":
				n.Accepts = []string{n.Uses}
			}
		}
	}
}

// wrongAnswer lets the gate answers fail, in the rehearsal and in the newest rollout.
func wrongAnswer(panics bool) func(c *apitest.Cluster) {
	return func(c *apitest.Cluster) {
		r := &admin.Answers{
			Verdict: admin.AnswersFail, Summary: "campaign.total is wrong",
			Differences: []admin.Difference{{Handler: "campaign.total", Field: "error", Status: admin.DifferenceUnexpected, Panic: panics}},
			NotCompared: []admin.NotCompared{{Handler: "campaign.open"}},
		}
		c.Rehearsal[1].Answers, c.Rollouts[0].Ledger.Answers = r, r
	}
}

func manyHeld(c *apitest.Cluster) {
	for i := range 12 {
		c.Rollouts[0].Ledger.Held = append(c.Rollouts[0].Ledger.Held, admin.Held{
			Shard: segue.ShardID(i), Reason: "the target \x1b[2J\nrefuses",
		})
	}
}

func edit(ts *testscript.TestScript, name string) func(c *apitest.Cluster) {
	f, ok := edits()[name]
	if !ok {
		ts.Fatalf("no change of the cluster is called %q", name)
	}

	return f
}

// setCluster runs: cluster EDIT..., or cluster fail CODE...
func setCluster(ts *testscript.TestScript, _ bool, args []string) {
	b := worldOf(ts).b

	if args[0] == "fail" {
		for _, code := range args[1:] {
			if code == "ok" {
				b.Fail(nil)

				continue
			}

			b.Fail(fmt.Errorf("the node says: %w", segue.FromCode(segue.Code(code), "")))
		}

		return
	}

	for _, name := range args {
		b.Edit(edit(ts, name))
	}
}

// play implements the script command "play FRAME...". One frame is applied before each following read. A frame is
// edits joined by +, "-" for none, or "!" to signal the read to awaitRead.
func play(ts *testscript.TestScript, _ bool, args []string) {
	w := worldOf(ts)

	for _, frame := range args {
		var fs []func(c *apitest.Cluster)

		for name := range strings.SplitSeq(frame, "+") {
			switch name {
			case "-":
			case "!":
				fs = append(fs, func(*apitest.Cluster) { w.read <- struct{}{} })
			default:
				fs = append(fs, edit(ts, name))
			}
		}

		w.b.Play(func(c *apitest.Cluster) {
			for _, f := range fs {
				f(c)
			}
		})
	}
}

// asked implements the script command "asked CALL...", which checks the changes requested so far.
func asked(ts *testscript.TestScript, _ bool, args []string) {
	if got, want := strings.Join(worldOf(ts).b.Calls(), "\n"), strings.Join(args, "\n"); got != want {
		ts.Fatalf("asked for\n%s\nwant\n%s", got, want)
	}
}

// awaitRead waits for a read that was marked with "!".
func awaitRead(ts *testscript.TestScript, _ bool, _ []string) {
	select {
	case <-worldOf(ts).read:
	case <-time.After(soon):
		ts.Fatalf("nobody reads")
	}
}
