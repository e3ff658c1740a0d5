//go:build e2e

package redeploy_test

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// A service of the previous release rejects 100 sent messages a second with an undeclared error. Its automatic upgrade is rolled back
// with the remedy, no Send fails, and the release that declares the error deploys.
func TestUpgradeThatRejectsMessagesIsRolledBack(t *testing.T) {
	t.Parallel()

	for name, receivers := range map[string]int{"one receiver": 1, "many receivers": 50} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			upgradeWithRejections(t, numbered("closed", receivers))
		})
	}
}

func upgradeWithRejections(t *testing.T, closed []string) {
	t.Helper()

	o := openOffice(t)
	o.setClosed(true, closed...)

	send := func(count int, to ...string) (stop func() int) {
		return o.repeat(50*time.Millisecond, func(p *pod, i int) error {
			_, err := o.post(p, "desk/front/send", order{To: to[i%len(to)], Message: "plain", From: i * count, Count: count})

			return err
		})
	}
	stopRejected, stopAccepted := send(5, closed...), send(1, "open")

	// The defaults apply, except for the time of a stage, and for the gates that a busy machine can fail.
	flags := []string{"--rollout-stage-time", "1s", "--rollout-gates", "answers,errors"}
	o.fleet.Volatile = false
	o.flags, o.env = flags, []string{"RELEASE=1.0.1"}

	rejected := o.allocate(replicas)
	o.launch(o.next, rejected)

	ro := o.awaitLatest(admin.RolledBack, "1.0.1")
	for _, want := range []string{"clerk.plain", "node.Errors", "node.Retry"} {
		if !strings.Contains(ro.Message, want) || ro.Aborted {
			t.Fatalf("rolled back with %q (by an operator: %t), want %s in the reason", ro.Message, ro.Aborted, want)
		}
	}

	o.await(ro, admin.RolledBack, "1.0.0")
	fleettest.Must(t, fleet.Stop(fleettest.Context(t, fleettest.Timeout), rejected...))

	// The previous version turns the retries into dead letters, and drops further rejections.
	o.awaitNoRetries(closed)
	o.resolve(admin.DiscardDeadLetters)

	o.flags, o.env = append(flags, "--rollout-bake", "4s"), []string{"RELEASE=1.0.2", "DECLARED=true"}
	o.start(o.next, o.allocate(replicas))
	o.await(o.awaitLatest(admin.Completed, "1.0.2"), admin.Completed, "1.0.2")

	stopRejected()
	o.awaitJobs(stopAccepted(), "open")
	o.awaitWork("desk/front", 0, 0, 0)

	for _, key := range closed {
		o.awaitWork("clerk/"+key, 0, 0, 0)
	}

	o.status()
}

// awaitLatest waits until the latest rollout is to a release, and has a phase.
func (o *office) awaitLatest(phase admin.Phase, to string) (ro admin.Rollout) {
	o.eventually(fmt.Sprintf("the rollout to %s is %s", to, phase), func() error {
		list, err := o.admin().Rollouts(o.t.Context())
		if err != nil || len(list) == 0 || list[0].To != to {
			return fmt.Errorf("it has not begun: %w", err)
		}

		ro, err = fleettest.InPhase(o.t.Context(), o.admin(), list[0], phase)

		return err
	})

	return ro
}

func (o *office) awaitNoRetries(clerks []string) {
	for _, key := range clerks {
		o.eventually(key+" has no retries", func() error {
			p, err := o.inspect("clerk/" + key)
			if p.TimerCount > 0 {
				return fmt.Errorf("it has %d", p.TimerCount)
			}

			return err
		})
	}
}

// resolve retries or discards all dead letters.
func (o *office) resolve(action admin.DeadLetterAction) {
	r, err := o.admin().ResolveDeadLettersInBulk(o.t.Context(), action, admin.BulkDeadLetterRequest{All: true}, nil)
	fleettest.Must(o.t, err)
	o.t.Logf("%s: %d dead letters", action, r.Count)
}

// Every kind of pending work survives a deploy from the previous release, its rollback and a second deploy, and then runs once.
func TestPendingWorkCrossesVersions(t *testing.T) {
	t.Parallel()

	const (
		held, backlog = 18, 3000 // the held messages fill their receiver's 1 MiB, which takes fewer turns than 1,024 small ones
		equal         = 20
		sleepers      = 100
	)

	periods := []int{3100, 3500, 3900} // in milliseconds; at almost any time, one of these timers waits for a retry

	protected := []string{"--mirrors", "1", "--durability", "async"}
	o := openOffice(t, append(protected, "--passivate-after", "1s")...)
	old := o.pods()[0]

	// Handlers call and send to processes of both versions, for callers of both versions.
	busy := numbered("busy", 11)
	stop := o.repeat(20*time.Millisecond, func(p *pod, i int) error {
		path := fmt.Sprintf("desk/%d/%s", i%13, []string{"relay", "send"}[i/7%2])
		_, err := o.post(p, path, order{To: busy[i%len(busy)], Message: "plain", From: i, Count: 1})

		return err
	})

	// fail gives a closed clerk the job from as a message, and the next one as a timer.
	fail := func(key, message string, from int) {
		o.call("desk/front/send", order{To: key, Message: message, From: from, Count: 1})
		o.call("clerk/"+key+"/schedule", order{Message: message, From: from + 1, Count: 1})
	}
	closed := []string{"plain", "patient", "once", "ticking", "blocked"}

	o.setClosed(true, closed...)
	fail("patient", "patient", 0)
	fail("once", "once", 0)
	o.awaitWork("clerk/patient", 2, 0, 0)
	o.awaitWork("clerk/once", 0, 0, 2)

	o.flags, o.env = protected, []string{"RELEASE=1.0.1"}
	o.start(o.next, o.allocate(replicas))

	request := admin.StartRequest{To: "1.0.1", Stages: []int{50, 100}, StageMS: admin.StageHold, BakeMS: time.Hour.Milliseconds()}
	ro, err := o.admin().StartRollout(t.Context(), request)
	fleettest.Must(t, err)
	o.awaitLatest(admin.Paused, "1.0.1")
	o.checkRelayedError(old)

	_, err = o.admin().ResumeRollout(t.Context(), ro.Revision, admin.ResumeRequest{})
	fleettest.Must(t, err)
	o.await(ro, admin.Baking, "1.0.1")

	// The current version adds its own work.
	o.call("desk/bulk/send", order{To: "blocked", Message: "patient", Count: held, Bytes: 60_000})
	o.call("desk/bulk/send", order{To: "blocked", Message: "patient", From: held, Count: backlog})
	o.awaitWork("clerk/blocked", held, 0, 0)
	o.awaitWork("desk/bulk", 0, backlog, 0)

	for _, key := range numbered("sleeper", sleepers) {
		o.call("clerk/"+key+"/schedule", order{Message: "plain", Count: 2, DelayMS: int(time.Hour.Milliseconds())})
	}

	ticking := time.Now()

	for id, period := range periods {
		o.call("clerk/ticking/schedule", order{Message: "plain", From: id, Count: 1, DelayMS: period, Periodic: true})
	}

	o.call("clerk/equal/schedule", order{Message: "plain", Count: equal, DelayMS: 10_000})
	fail("plain", "plain", 0)
	fail("patient", "patient", 2)
	fail("once", "once", 2)
	o.awaitWork("clerk/plain", 2, 0, 0)
	o.awaitWork("clerk/patient", 4, 0, 0)
	o.awaitWork("clerk/once", 0, 0, 4)
	o.eventually("a tick has failed", func() error {
		return atLeast(len(slices.DeleteFunc(o.pods(), func(p *pod) bool { return !strings.Contains(p.Log(), "clerk/ticking") })), 1)
	})

	o.undo("1.0.0")
	o.awaitWork("clerk/plain", 0, 0, 2) // without a policy, the previous version makes one more attempt
	o.awaitWork("clerk/patient", 4, 0, 0)
	o.awaitWork("clerk/once", 0, 0, 4)
	o.awaitWork("clerk/blocked", held, 0, 0)
	o.awaitWork("desk/bulk", 0, backlog, 0)
	o.eventually("the sleepers are passive", func() error { return atLeast(o.passive(o.pods()[:replicas]), sleepers) })

	// A call wakes half of them, so that those move from memory.
	o.setClosed(false, numbered("sleeper", sleepers/2)...)
	o.rollOut("1.0.1", admin.Completed)
	o.setClosed(false, closed...)
	o.resolve(admin.RetryDeadLetters)

	o.awaitJobs(stop(), busy...)

	for key, n := range map[string]int{"plain": 2, "patient": 4, "once": 4, "blocked": held + backlog, "equal": equal} {
		o.awaitJobs(n, key)
		o.awaitWork("clerk/"+key, 0, 0, 0)
	}

	// The previous version keeps the order of equal timers in the record, but does not follow it.
	if c := o.read("equal"); c.By == "1.0.1" && !slices.IsSorted(c.Done[equal-c.Last:]) {
		t.Errorf("equal timers fired in the order %v", c.Done)
	}

	for id, period := range periods {
		ticks := func() int {
			return len(slices.DeleteFunc(o.read("ticking").Done, func(done int) bool { return done != id }))
		}
		o.eventually("a periodic timer continues", func() error { return atLeast(ticks(), 2) })

		if got, most := ticks(), int(time.Since(ticking).Milliseconds())/period; got > most {
			t.Errorf("%d ticks ran in %d periods", got, most)
		}
	}

	for _, key := range numbered("sleeper", sleepers) {
		o.awaitWork("clerk/"+key, 2, 0, 0)
	}

	o.awaitWork("desk/bulk", 0, 0, 0)
	o.status()
}

// checkRelayedError lets a desk of the current version return a callee's declared error to a gateway and a handler of the previous one.
func (o *office) checkRelayedError(old *pod) {
	relay := order{To: o.deskOn("1.0.1")}

	r, err := o.post(old, "desk/"+relay.To+"/buy", relay)
	if r.Status != http.StatusConflict || !strings.Contains(string(r.Body), "sold_out") {
		o.t.Errorf("the gateway returns %v, want 409 and sold_out", err)
	}

	if reply := o.call("desk/"+o.deskOn("1.0.0")+"/inquire", relay); !strings.Contains(string(reply), "sold_out") {
		o.t.Errorf("the handler got %s, want sold_out", reply)
	}
}

var passiveMetric = regexp.MustCompile(`(?m)^segue_passive_processes\S* (\d+)$`)

// passive returns the number of passive processes on some pods.
func (o *office) passive(pods []*pod) (sum int) {
	for _, p := range pods {
		r, err := fleet.Get(o.t.Context(), o.client, "http://"+p.Addrs.Ops+"/metrics")
		fleettest.Must(o.t, err)

		for _, m := range passiveMetric.FindAllStringSubmatch(string(r.Body), -1) {
			n, _ := strconv.Atoi(m[1])
			sum += n
		}
	}

	return sum
}
