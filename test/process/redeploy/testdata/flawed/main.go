// Program flawed serves the messages of the workload. It is the release that its file is named after,
// such as 1.2.0_panics, and takes --database=DSN beside the flags of a node.
package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/examples/donation/ledger"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/pgstore"
)

const databaseFlag = "--database="

type (
	campaign struct {
		Cents     uint64        `json:"cents"`
		Donations uint64        `json:"donations"`
		Donated   ledger.Ledger `json:"donated"`
	}
	opening struct {
		Title string `json:"title"`
		Story string `json:"story"`
	}
	donation struct {
		ID    uint64 `json:"id"`
		Donor string `json:"donor"`
		Cents uint64 `json:"cents"`
	}
	receipt struct {
		ID    uint64 `json:"id"`
		Total uint64 `json:"total"`
	}
)

// misbehave fails a third of the turns. It spares rehearsals, which would reject the release.
func misbehave(t *node.Turn, flaw string) {
	if rand.IntN(3) != 0 || t.Token() == (segue.Token{}) {
		return
	}

	switch flaw {
	case "panics":
		panic("a bad release")
	case "hangs":
		select {}
	case "exits":
		os.Exit(3)
	}
}

func kind(flaw string) node.Kind {
	read := func(_ *node.Turn, c *campaign, _ struct{}) (campaign, error) { return *c, nil }

	return node.NewKind(schema.MustDefine[campaign]("campaign", 1),
		node.On("open", func(*node.Turn, *campaign, opening) (struct{}, error) { return struct{}{}, nil }),
		node.On("donate", func(t *node.Turn, c *campaign, m donation) (receipt, error) {
			c.Cents += m.Cents
			misbehave(t, flaw) // with the state half changed
			c.Donations++

			return receipt{ID: m.ID, Total: c.Cents}, c.Donated.Add(m.ID)
		}),
		node.Query("total", read),
		node.Query("history", read))
}

func main() {
	if err := run(filepath.Base(os.Args[0]), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(name string, args []string) error {
	isDatabase := func(arg string) bool { return strings.HasPrefix(arg, databaseFlag) }

	cfg, err := node.LoadConfig(slices.DeleteFunc(slices.Clone(args), isDatabase), os.Environ(), os.Stderr)
	if err != nil {
		return err
	}

	release, flaw, _ := strings.Cut(name, "_")
	cfg.App = "flawed"
	cfg.Release = release
	cfg.Kinds = []node.Kind{kind(flaw)}

	if at := slices.IndexFunc(args, isDatabase); at >= 0 {
		cfg.Store, err = pgstore.Open(strings.TrimPrefix(args[at], databaseFlag))
		if err != nil {
			return err
		}
		defer cfg.Store.Close()
	}

	n, err := node.New(cfg)
	if err != nil {
		return err
	}

	ctx, stop := node.Signals(context.Background())
	defer stop()

	return n.Run(ctx)
}
