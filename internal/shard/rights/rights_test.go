package rights_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/rights"
)

const automatic = "auto/1/replicas=1/stage-ms=0/b"

// A cluster is a table with one shard. It begins with one node of the approved release "a".
type cluster struct {
	*ownership.Table

	last segue.NodeID // the node that joined last
}

func newCluster() *cluster {
	c := &cluster{Table: ownership.New()}
	c.Shards = make([]ownership.Shard, 1)

	return c.join("a").own().amend(func(r *rights.Record) { r.Found("a", []string{"z"}) })
}

func write[V any](c *cluster, key notes.Key[V], value V) *cluster {
	cmds, err := key.Read(c.Table).Commands(value)
	if err != nil {
		panic(err)
	}

	for _, cmd := range cmds {
		c.Apply(c.Index+1, cmd)
	}

	return c
}

func (c *cluster) amend(change func(*rights.Record)) *cluster {
	record := rights.Read(c.Table)
	change(record)

	_, value := record.Note()

	return write(c, notes.Releases, value)
}

func (c *cluster) store() *cluster { return c.amend(func(*rights.Record) {}) }

// joinPlain adds a node without automatic rollouts.
func (c *cluster) joinPlain(release string) *cluster {
	c.Index++
	c.last = segue.NodeID{byte(c.Index), byte(c.Index >> 8)}
	c.Members[c.last] = ownership.Member{Node: c.last, Inc: segue.Incarnation(c.Index), Start: c.Index, Release: release, Hosting: true}

	return c
}

func (c *cluster) join(release string) *cluster {
	c.joinPlain(release)

	return write(c, notes.Automatic.Of(c.Index), notes.Marker{})
}

func (c *cluster) own() *cluster {
	c.Shards[0] = ownership.Shard{Owner: c.last, OwnerInc: c.Members[c.last].Inc}

	return c
}

func (c *cluster) remove(release string) *cluster {
	for id, m := range c.Members {
		if m.Release == release {
			delete(c.Members, id)
		}
	}

	return c
}

func (c *cluster) roll(from, to string, phase ownership.Phase, message string) *cluster {
	c.Index++
	c.Rollouts = append(c.Rollouts, ownership.Rollout{
		Revision: c.NextRevision(), Request: automatic, From: from, To: to, Phase: phase, Message: message, Since: c.Index,
	})

	return c.restore()
}

// restore passes the rollouts through a snapshot, which derives their facts.
func (c *cluster) restore() *cluster {
	var b bytes.Buffer
	if _, err := c.WriteTo(&b); err != nil {
		panic(err)
	}

	s, err := ownership.Read(&b)
	if err != nil {
		panic(err)
	}

	c.Rollouts = s.Rollouts

	return c
}

func (c *cluster) undo(from, to string, phase ownership.Phase, request string) *cluster {
	c.roll(from, to, phase, "")

	ro := &c.Rollouts[len(c.Rollouts)-1]
	ro.Undoes, ro.Request = ro.Revision-1, request

	return c.restore()
}

func (c *cluster) rights() string {
	m := c.Members[c.last]
	own := rights.Read(c.Table).Of(&m)

	return fmt.Sprint(own.Standing, map[bool]string{true: ", runs"}[own.Runs], map[bool]string{true: ", ready"}[own.Ready])
}

func TestRightsOfTheLatestNode(t *testing.T) {
	t.Parallel()

	const approved, superseded, unjudged, rejected = "approved, runs, ready", "superseded, runs, ready", "unjudged", "rejected"

	var (
		joined    = func() *cluster { return newCluster().join("b") }
		failed    = func() *cluster { return joined().roll("a", "b", ownership.RolledBack, "errors") }
		completed = func() *cluster { return joined().own().roll("a", "b", ownership.Completed, "").store() }
		allowed   = func() *cluster { return failed().amend(func(r *rights.Record) { r.Allow("b") }) }
		revoke    = func(r *rights.Record) { r.Revoke("b") }
		withdraw  = func(c *cluster) *cluster {
			return c.roll("a", "b", ownership.RolledBack, ownership.Deserted.Message("b"))
		}
		fellBack = func() *cluster {
			c := completed()
			c.last = segue.NodeID{1}

			return c.own()
		}
	)

	for name, tt := range map[string]struct {
		cluster *cluster
		want    string
	}{
		"the first release":                    {newCluster(), approved},
		"a new release":                        {joined(), unjudged},
		"a new release that is alone":          {joined().own().remove("a"), unjudged},
		"on trial":                             {joined().roll("a", "b", ownership.Gating, ""), "on_trial, runs"},
		"rolling back":                         {joined().roll("a", "b", ownership.RollingBack, "errors"), "rejected, runs"},
		"before its first move":                {joined().roll("a", "b (not started)", ownership.Progressing, ""), rejected},
		"rejected, and alone":                  {failed().remove("a").join("b").own(), rejected},
		"rejected before another":              {failed().roll("a", "c", ownership.RolledBack, "errors").join("b"), rejected},
		"rejected by a former cluster":         {newCluster().join("z"), rejected},
		"Segue 0.6.0 fails to take its shards": {failed().store().roll("b", "a", ownership.RolledBack, "").join("b"), rejected},
		"Segue 0.6.0 takes its shards":         {joined().roll("b", "a", ownership.Completed, "").join("b"), unjudged},
		"retried":                              {write(failed().store(), notes.Retry.Of(1), notes.Marker{}), unjudged},
		"interrupted twice":                    {withdraw(withdraw(joined())), unjudged},
		"interrupted three times":              {withdraw(withdraw(withdraw(joined())).store()), rejected},
		"a crash of all nodes":                 {joined().roll("a", "b", ownership.RolledBack, ownership.Outage.Message("")), unjudged},

		"completed":                {completed(), approved},
		"the replaced release":     {completed().join("a"), superseded},
		"it is deployed again":     {completed().remove("a").join("a"), unjudged},
		"undone in its bake":       {completed().undo("b", "a", ownership.Progressing, "operator"), "rejected, runs"},
		"undone, deployed again":   {completed().undo("b", "a", ownership.Completed, "operator").remove("b").join("b"), rejected},
		"replaced, deployed again": {completed().undo("b", "a", ownership.Completed, automatic).remove("b").join("b"), unjudged},
		"after a partition":        {fellBack().join("b"), approved},
		"crashed in its trial":     {write(fellBack(), notes.Trial.Of(1), true).remove("b").join("b"), unjudged},
		"the fallback":             {fellBack().remove("b"), approved},

		"allowed":                  {allowed().join("b"), approved},
		"allowed, and restarted":   {allowed().remove("b").store().join("b"), approved},
		"its rival still owns all": {allowed().store().join("a"), approved},
		"its rival has lost all":   {allowed().own().store().join("a"), superseded},
		"revoked":                  {allowed().own().store().amend(revoke), rejected},
		"the rival of a revoked":   {allowed().own().store().remove("a").amend(revoke).join("a"), approved},

		"without automatic rollouts": {newCluster().joinPlain("b"), approved},
		"and rolled back":            {newCluster().joinPlain("b").roll("a", "b", ownership.RolledBack, ""), "rejected, runs, ready"},
		"replaced by such a release": {newCluster().joinPlain("b").own().remove("a").join("a"), unjudged},
		"replaced by Segue 0.6.0":    {write(newCluster().remove("a"), notes.Build, notes.NewBuildID([8]byte{}, "b")).join("b"), approved},
	} {
		if got := tt.cluster.rights(); got != tt.want {
			t.Errorf("%s: %s, want %s", name, got, tt.want)
		}

		if got := tt.cluster.store().rights(); got != tt.want || rights.Read(tt.cluster.Table).Stale() {
			t.Errorf("%s, once it is stored: %s, want %s and a current record", name, got, tt.want)
		}
	}
}

func TestRecordOutlastsTheHistoryAndFitsItsNote(t *testing.T) {
	t.Parallel()

	c := newCluster().join("b").roll("a", "b", ownership.RolledBack, "errors").store()

	for i := range 2 * ownership.MaxRollouts {
		c.roll("a", fmt.Sprint(strings.Repeat("x", 60), i), ownership.RolledBack, "errors").store()
		c.Rollouts = c.Rollouts[len(c.Rollouts)-1:]
	}

	record := rights.Read(c.Table)
	if record.Approved() != "a" || record.Recorded("b").Standing != admin.Rejected || record.Stale() {
		t.Errorf("the record is %+v", record.Record)
	}
}

// Segue 0.6.0 stored no record. Its cluster stops during a rollout, and both releases restart with automatic rollouts.
func TestRecordOfAClusterThatWasStoredDuringARollout(t *testing.T) {
	c := &cluster{Table: ownership.New()}
	c.Shards = make([]ownership.Shard, 1)
	write(c, notes.Build, "a").roll("a", "b", ownership.Gating, "").join("b").own().join("a")

	if got := rights.Read(c.Table).Approved(); got != "a" {
		t.Errorf("during the rollout, %q is approved; want its source", got)
	}

	c.amend(func(r *rights.Record) { r.Found("b", nil) })
	c.Rollouts[0].Phase = ownership.Completed

	if record := rights.Read(c.Table); record.Approved() != "b" || record.Recorded("b").Rollout != 1 {
		t.Errorf("after the rollout, the verdicts are %+v; want its approval of b", record.Verdicts)
	}
}
