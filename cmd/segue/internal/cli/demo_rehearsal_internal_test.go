//go:build programs

package cli

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// exampleCluster are real nodes of the donation example.
type exampleCluster struct {
	t     *testing.T
	ctx   context.Context
	dir   string // with the programs
	fleet *fleettest.Fleet
	first *fleet.Node
}

// add starts a node of a release.
func (c *exampleCluster) add(release string) {
	c.t.Helper()

	n, args := c.fleet.NewNode(release), []string{filepath.Join(c.dir, "v"+release), "--name", release}
	if c.first == nil {
		c.first = n
	} else {
		args = append(args, "--join", c.first.Addrs.Gossip)
	}

	fleettest.Must(c.t, n.Start(fleet.Command{Args: args}))
	c.segue(exitOK, "wait", "leader", "release="+release+":1")
}

// segue runs a command line, which must exit with the code, and returns what it
// prints.
func (c *exampleCluster) segue(code int, args ...string) []byte {
	c.t.Helper()

	a, out, errs := testApp(nil)
	if got := a.run(c.ctx, append(args, "--addr", c.first.Addrs.Admin, "--timeout", demoTimeout.String())); got != code {
		c.t.Fatalf("segue %s exits with %d, want %d\n%s%s", strings.Join(args, " "), got, code, out, errs)
	}

	return out.Bytes()
}

// call sends a message to a campaign.
func (c *exampleCluster) call(path, body string) {
	c.t.Helper()

	_, err := fleet.Post(c.ctx, http.DefaultClient, "http://"+c.first.Addrs.Gateway+"/v1/call/campaign/"+path, body)
	fleettest.Must(c.t, err)
}

func (c *exampleCluster) rehearse(code int, to string) admin.Rehearsal {
	c.t.Helper()

	var re admin.Rehearsal
	if err := json.Unmarshal(c.segue(code, "rehearse", "--to", to, "-o", "json"), &re); err != nil {
		c.t.Fatal(err)
	}

	return re
}

// Every campaign can go to release 2.0.0 and back. When one of them has got
// donations in a second currency there, a rehearsal of the undo names it.
func demoRehearsed(t *testing.T, programs string) {
	t.Helper()

	c := &exampleCluster{t: t, ctx: fleettest.Context(t, demoTimeout), dir: programs, fleet: fleettest.New(t)}
	c.add("1.0.1")
	c.call("water/open", `{"title":"Water"}`)
	c.call("forest/open", `{"title":"Forest","currency":"EUR"}`)
	c.call("forest/donate", `{"id":1,"donor":"Ada","cents":500}`)
	c.add("2.0.0")

	if re := c.rehearse(exitOK, "2.0.0"); re.Rehearsed != 2 || re.Processes != 2 {
		t.Errorf("the way to 2.0.0: %+v, want 2 campaigns", re)
	}

	c.segue(exitOK, "rollout", "start", "--to", "2.0.0", "--rehearse", "--watch")
	c.call("forest/donate", `{"id":2,"donor":"Bob","cents":700,"currency":"USD"}`)

	want := []admin.RehearsalFailure{{
		Process: "campaign/forest", Class: "transform", From: 3, To: 2, Reason: "it has donations in USD as well as EUR, but release 1.0.1 supports one currency per campaign",
	}}
	if diff := cmp.Diff(want, c.rehearse(exitRefused, "1.0.1").Failures); diff != "" {
		t.Errorf("the way back to 1.0.1 (-want +got):\n%s", diff)
	}
}

// Two programs are compared on a backup. Release 2.0.0 takes a donation in another currency, which
// 1.0.1 refuses, and declares that.
func demoBackupRehearsed(t *testing.T, programs string) {
	t.Helper()

	c := &exampleCluster{t: t, ctx: fleettest.Context(t, demoTimeout), dir: programs, fleet: fleettest.New(t)}
	c.add("1.0.1")
	c.call("water/open", `{"title":"Water"}`)
	c.call("water/donate", `{"id":1,"donor":"Ada","cents":500}`)

	backup, messages := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "messages")
	c.segue(exitOK, "backup", backup)
	fleettest.Must(t, os.WriteFile(messages,
		[]byte(`{"kind":"campaign","handler":"donate","message":{"id":2,"donor":"Ada","cents":5,"currency":"EUR"}}`), 0o600))

	bad := filepath.Join(t.TempDir(), "bad")
	fleettest.Must(t, os.WriteFile(bad, []byte("#!/bin/sh\nexec segue demo node 1.0.1-bad \"$@\"\n"), 0o700))

	for _, tt := range []struct {
		program string
		code    int
		want    []string
	}{
		{
			filepath.Join(programs, "v2.0.0"), exitOK,
			[]string{"campaign.donate error declared 1 water", "the campaign takes USD, not EUR no error", "campaign.history 1 campaign.total 1", "campaign.offer 1 the owner has sampled no"},
		},
		{bad, exitRefused, []string{"campaign.total reply.Cents unexpected 1 water", "water 500 5000"}},
	} {
		out := c.segue(tt.code, "rehearse", "--backup", backup, "--messages", messages, "--values",
			"--old", filepath.Join(programs, "v1.0.1"), "--new", tt.program)

		for _, want := range tt.want {
			if !strings.Contains(strings.Join(strings.Fields(string(out)), " "), want) {
				t.Errorf("the report lacks %q:\n%s", want, out)
			}
		}
	}
}
