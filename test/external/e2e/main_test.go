package e2e_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/sabotage"
	"github.com/segue-cluster/segue/node"
)

// variable has the nodeSpec of a child as JSON; without it, the binary runs
// tests.
const variable = "E2E_NODE"

// nodeSpec says what node a child is.
type nodeSpec struct {
	Name       string        `json:"name"`
	Release    string        `json:"release"`
	Cookie     string        `json:"cookie"`
	Keeper     bool          `json:"keeper"` // votes, hosts nothing
	Join       []string      `json:"join"`
	Expect     int           `json:"expect"`
	Shards     uint32        `json:"shards"`
	Mirrors    int           `json:"mirrors"` // that the kind asks for
	FenceAfter time.Duration `json:"fence_after"`
	Failover   time.Duration `json:"failover"`
	Threads    int           `json:"threads"`    // that run at once, 0 for one on each processor
	Production bool          `json:"production"` // --production --durability async; it needs Dir

	Bind  string `json:"bind"` // "" is a free port of loopback, as the next two
	Data  string `json:"data"`
	Admin string `json:"admin"`
	Dir   string `json:"dir"` // data directory, "" for none
	on    machine
}

func TestMain(m *testing.M) {
	spec, child := os.LookupEnv(variable)
	if !child {
		os.Exit(m.Run())
	}

	if err := runNode(spec); err != nil {
		fmt.Fprintln(os.Stderr, "node:", err)
		os.Exit(1)
	}

	os.Exit(0)
}

// profile returns the settings that the other fields are added to.
func (s nodeSpec) profile() (node.Config, error) {
	if !s.Production {
		return node.Config{Volatile: true}, nil
	}

	return node.LoadConfig([]string{"--production", "--durability=async", "--data-dir=" + s.Dir, "--cookie-file=" + s.Cookie}, nil, os.Stderr)
}

// runNode is the whole program of a child.
func runNode(text string) error {
	var s nodeSpec
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		return err
	}

	runtime.GOMAXPROCS(s.Threads)

	const free = "127.0.0.1:0"

	wire := newChildWire()
	handler := logger{Handler: slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}), wire: wire}

	cfg, err := s.profile()
	if err != nil {
		return err
	}

	cfg.App = "e2e"
	cfg.Release = s.Release
	cfg.Name = s.Name
	cfg.CookieFile = s.Cookie
	cfg.DataDir = s.Dir
	cfg.Bind = cmp.Or(s.Bind, free)
	cfg.Data = cmp.Or(s.Data, free)
	cfg.Admin = cmp.Or(s.Admin, free)
	cfg.Ops = free
	cfg.Gateway = free
	cfg.Join = s.Join
	cfg.Expect = s.Expect
	cfg.Shards = s.Shards
	cfg.FenceAfter = s.FenceAfter
	cfg.FailoverAfter = s.Failover
	cfg.BalanceAfter = time.Hour // what moves, and when, is the test's to say
	cfg.Logger, cfg.Trace = slog.New(sabotage.Breakpoint{Handler: handler}), wire.trace()

	if !s.Keeper {
		cfg.Kinds = []node.Kind{kindOf(s.Release, s.Mirrors)}
	}

	ctx, stop := node.Signals(context.Background())
	defer stop()

	n, err := node.New(cfg)
	if err != nil {
		return err
	}

	a := n.Addrs()
	wire.say(report{Up: &up{Name: n.Name().String(), Addrs: admin.Addrs{
		Gossip: a.Gossip, Data: a.Data, Admin: a.Admin, Gateway: a.Gateway, Ops: a.Ops,
	}}})

	go wire.listen() // ends the process when the parent is gone

	if err := n.Run(ctx); err != nil {
		return err
	}

	if ctx.Err() == nil {
		return errors.New("the node has left, and the program was not told")
	}

	return nil
}
