//go:build e2e && unix

package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// A handler that ends the program ends the owner of its process and, since that looks like
// a kill, the next one, but no third: whether it runs for a caller, for a timer or for
// another process. What was written is still there.
func TestHandlerThatEndsItsNode(t *testing.T) {
	t.Parallel() // it waits for leases

	for name, c := range map[string]struct {
		call, body string
		answer     string // part of it
		log        string // what a node says that goes on
	}{
		"request": {call: "exit", body: "{}", answer: "crashed or became unresponsive while handling the request"},
		"timer":   {call: "exit-soon", body: "{}", log: "dropping a timer that may have crashed two nodes"},
		"message": {call: "exit-other", body: `{"to":"%s"}`, log: "crashed or became unresponsive while handling the request"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			ctx := fleettest.Context(t, 3*within)

			const nodes = 5

			f := &fixture{t: t, shards: 1, place: func(s *nodeSpec) { s.Mirrors = 1 }}
			f.form(ctx, nodes, nodes, 0)

			l := &load{t: t, f: f, perShard: 2}
			l.begin(ctx)
			l.progressed(ctx, 1)
			f.until(ctx, "nothing depends on one node", func() error { return f.spare(ctx) })
			l.close()

			body := strings.Replace(c.body, "%s", l.ledgers[1].addr.String(), 1)
			if status, p := f.callAside(ctx, l.ledgers[0].addr.String()+"/"+c.call, body); !strings.Contains(p.Detail, c.answer) {
				t.Errorf("the answer is %d %+v, want one with %q", status, p, c.answer)
			}

			f.until(ctx, "two nodes died, and the others know of what", func() error {
				if left := len(f.alive()); left != nodes-2 || !f.logged(c.log) {
					return fmt.Errorf("%d of %d nodes run", left, nodes)
				}

				return f.settled(ctx)
			})
			wantKept(t, l.check(ctx, ""))

			if left := len(f.alive()); left != nodes-2 {
				t.Errorf("%d of %d nodes run", left, nodes)
			}
		})
	}
}

// callAside calls a process through a node that neither owns nor mirrors the only shard.
func (f *fixture) callAside(ctx context.Context, path, body string) (status int, p admin.Problem) {
	f.t.Helper()

	o, err := row(ctx, f.nodes[0], 0)
	if err != nil {
		f.t.Fatal(err)
	}

	at := f.nodes[slices.IndexFunc(f.nodes, func(c *child) bool { return c.Name != o.Owner && c.Name != o.Mirror })]

	r, err := fleet.Post(ctx, at.http, "http://"+at.Addrs.Gateway+"/v1/call/"+path, body, "Segue-Timeout", "30s")
	if r.Status == 0 {
		f.t.Fatalf("the call through %s = %v, want that it is answered; the owner was %s, its mirror %s", at.Name, err, o.Owner, o.Mirror)
	}

	fleettest.Must(f.t, json.Unmarshal(r.Body, &p))

	return r.Status, p
}

// logged reports whether a node that runs has said something.
func (f *fixture) logged(text string) bool {
	return slices.ContainsFunc(f.alive(), func(c *child) bool { return strings.Contains(c.Log(), text) })
}
