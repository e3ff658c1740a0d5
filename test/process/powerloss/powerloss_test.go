//go:build postgres

package powerloss_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"

	v100 "github.com/segue-cluster/segue/examples/donation/v1.0.0/service"
	v200 "github.com/segue-cluster/segue/examples/donation/v2.0.0/service"
	"github.com/segue-cluster/segue/internal/testkit/demo"
	"github.com/segue-cluster/segue/internal/testkit/pgtest"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/pgstore"
)

var (
	kills = flag.Int("kills", 10, "how often all nodes are killed, on each store")
	nodes = flag.Int("nodes", 3, "nodes of each release")
	logs  = flag.String("logs", "", "directory in which to keep the nodes' logs")
)

const dsnVariable = "POWERLOSS_DSN"

// TestMain runs a node if the arguments are "node", a release and its flags.
func TestMain(m *testing.M) {
	if len(os.Args) < 3 || os.Args[1] != "node" {
		os.Exit(m.Run())
	}

	if err := runNode(os.Args[2], os.Args[3:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func runNode(release string, args []string) error {
	cfg, err := map[string]func([]string) (node.Config, error){"1.0.0": v100.Config, "2.0.0": v200.Config}[release](args)
	if err != nil {
		return err
	}

	if dsn := os.Getenv(dsnVariable); dsn != "" {
		cfg.Store, err = pgstore.Open(dsn)
		if err != nil {
			return err
		}
		defer cfg.Store.Close()
	}

	ctx, stop := node.Signals(context.Background())
	defer stop()

	n, err := node.New(cfg)
	if err != nil {
		return err
	}

	return n.Run(ctx)
}

func TestEmbedded(t *testing.T) { survive(t, "", false) }

func TestEmbeddedOnASoleNode(t *testing.T) { survive(t, "", true) }

func TestPostgreSQL(t *testing.T) { survive(t, pgtest.Start(t).DSN, false) }

// survive kills nodes that have the default settings.
func survive(t *testing.T, dsn string, sole bool) {
	t.Helper()

	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}

	cfg := demo.Config{
		To: "2.0.0", Nodes: *nodes, Processes: 500, RequestsPerSecond: 200, PowerLosses: *kills, SharedStore: dsn != "",
		NodeCommand: []string{self, "node"}, Environ: append(os.Environ(), dsnVariable+"="+dsn), Note: func(line string) { t.Log(line) },
	}

	if sole {
		cfg.Nodes, cfg.AfterRollout = 1, true
	}

	if *logs != "" {
		cfg.KeepLogs = *logs + "/" + t.Name()
	}

	// Run fails for anything lost or doubled, a failed request, or a stale read.
	r, err := demo.Run(t.Context(), cfg)
	t.Logf("writes %+v, timers %+v, messages %+v, requests %+v", r.Writes, r.Timers, r.Messages, r.Requests)

	if err != nil {
		t.Fatal(err)
	}

	if len(r.PowerLosses) != *kills || r.Writes.Acknowledged == 0 || r.Timers.Fired == 0 || r.Messages.Arrived == 0 || r.Requests.Retried == 0 {
		t.Errorf("the run has shown nothing: %+v", r)
	}

	if sole && slices.ContainsFunc(r.PowerLosses, func(p demo.PowerLoss) bool { return p.Nodes != 1 }) {
		t.Errorf("the node was not alone: %+v", r.PowerLosses)
	}

	for _, phase := range []string{demo.DuringRollout, demo.DuringBake, demo.DuringUndo} {
		if *kills >= 10 && !sole && !slices.ContainsFunc(r.PowerLosses, func(p demo.PowerLoss) bool { return p.During == phase }) {
			t.Errorf("no kill during a %s: %+v", phase, r.PowerLosses)
		}
	}
}
