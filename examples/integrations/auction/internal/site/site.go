// Package site is the auction's web server: the page, its socket and the catalog.
package site

import (
	"cmp"
	"context"
	"embed"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"time"
	_ "time/tzdata" // for hosts without a time zone database

	"github.com/shopspring/decimal"

	"github.com/segue-cluster/segue/examples/integrations/auction/internal/sale"
	"github.com/segue-cluster/segue/node"
)

const (
	lot       = "1" // the key of the only lot
	ioTimeout = 10 * time.Second
)

//go:embed static
var static embed.FS

type site[S any] struct {
	handles  sale.Handles[S]
	node     *node.Node
	release  string
	saleroom *time.Location
}

// Main runs a node and its web server, at $HTTP_ADDR, until a signal stops them.
func Main[S any](release string, kind node.Kind, handles sale.Handles[S]) {
	if err := run(release, kind, handles); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "auction "+release+":", err)
		os.Exit(1)
	}
}

func run[S any](release string, kind node.Kind, handles sale.Handles[S]) error {
	cfg, err := node.LoadConfig(os.Args[1:], os.Environ(), os.Stderr)
	if err != nil {
		return err
	}

	cfg.App = "auction"
	cfg.Release = release
	cfg.Kinds = []node.Kind{kind}

	saleroom, err := time.LoadLocation("America/New_York")
	if err != nil {
		return fmt.Errorf("load the saleroom's time zone: %w", err)
	}

	files, err := fs.Sub(static, "static")
	if err != nil {
		return fmt.Errorf("load the page: %w", err)
	}

	ctx, stop := node.Signals(context.Background())
	defer stop()

	n, err := node.New(cfg)
	if err != nil {
		return err
	}

	s := &site[S]{handles: handles, node: n, release: release, saleroom: saleroom}
	mux := http.NewServeMux()
	mux.Handle("GET /", http.FileServerFS(files))
	mux.Handle("GET /live/", s.live())
	mux.HandleFunc("GET /{$}", s.page)
	mux.HandleFunc("GET /lots", s.lots)

	return n.Serve(ctx, &http.Server{
		Addr:        cmp.Or(os.Getenv("HTTP_ADDR"), "127.0.0.1:8080"),
		Handler:     mux,
		ReadTimeout: ioTimeout,
	})
}

// open starts the sale unless an earlier visitor already has. The sale closes at 21:00 the next day, saleroom
// time.
func (s *site[S]) open(ctx context.Context) error {
	year, month, day := time.Now().In(s.saleroom).Date()
	_, err := s.handles.Open.Call(ctx, s.node, lot, sale.Open{
		Title:   "Brass marine chronometer",
		Opening: decimal.NewFromInt(1200),
		Closes:  time.Date(year, month, day+1, 21, 0, 0, 0, s.saleroom),
	})

	return err
}
