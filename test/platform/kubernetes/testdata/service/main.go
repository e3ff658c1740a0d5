// Command service serves the campaigns of package workload. Its image sets its RELEASE and its FAULT.
//
// For the tests, port 17950 forwards to the admin API, and a connection to port 17951 makes the process exceed its
// memory limit. The service is one file, which also compiles against the released commits.
package main

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"os"
	"sync/atomic"
	"syscall"

	"github.com/segue-cluster/segue/examples/donation/ledger"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/pgstore"
)

type campaign struct {
	Cents   uint64        `msgpack:"cents"`
	Donated ledger.Ledger `msgpack:"donated"`
}

// textCampaign changes the type of a field without a new schema version.
type textCampaign struct {
	Cents   string        `msgpack:"cents"`
	Donated ledger.Ledger `msgpack:"donated"`
}

// A page counts the requests of the client that does not retry.
type page struct {
	Visits uint64 `msgpack:"visits"`
}

// An account has a limit, which the fault "limits" erases.
type account struct{ Balance, Limit int64 }

type (
	deposit struct {
		Cents, Limit int64 // a limit of 0 keeps the account's
		Voucher      bool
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
	report struct {
		Cents     uint64        `json:"cents"`
		Donations uint64        `json:"donations"`
		Donated   ledger.Ledger `json:"donated"`
	}
	historyQuery struct{}
	empty        struct{}
)

func main() {
	if os.Getenv("FAULT") == "start" {
		log.Fatal("injected crash at start")
	}

	go accept(":17950", forwardToAdmin)
	go accept(":17951", exhaustMemory)

	cfg, err := node.LoadConfig(os.Args[1:], os.Environ(), os.Stderr)
	if err != nil {
		log.Fatal(err)
	}

	cfg.App, cfg.Release = "counters", os.Getenv("RELEASE")
	cfg.Kinds = []node.Kind{kind(os.Getenv("FAULT")), pageKind(), accountKind(os.Getenv("FAULT"))}

	if dsn := os.Getenv("DATABASE_URL"); dsn != "" {
		db, err := pgstore.Open(dsn)
		if err != nil {
			log.Fatal(err)
		}
		defer db.Close()

		cfg.Store = db
	}

	n, err := node.New(cfg)
	if err != nil {
		log.Fatal(err)
	}

	ctx, stop := node.Signals(context.Background())
	defer stop()

	if err := n.Run(ctx); err != nil {
		log.Fatal(err)
	}
}

func kind(fault string) node.Kind {
	if fault == "incompatible" {
		return kindOf(
			func(*node.Turn, *textCampaign, donation) (receipt, error) { return receipt{}, nil },
			func(*node.Turn, *textCampaign, empty) (report, error) { return report{}, nil })
	}

	var turns atomic.Int64

	donate := func(_ *node.Turn, c *campaign, m donation) (receipt, error) {
		switch {
		case fault == "errors":
			return receipt{}, errors.New("injected error")
		case fault == "crash" && turns.Add(1) == 10:
			log.Fatal("injected crash") // with acknowledged writes in its memory
		}

		if err := c.Donated.Add(m.ID); err != nil {
			return receipt{}, err
		}

		c.Cents += m.Cents

		return receipt{ID: m.ID, Total: c.Cents}, nil
	}

	return kindOf(donate, func(_ *node.Turn, c *campaign, _ empty) (report, error) {
		if fault == "answers" {
			return report{}, nil
		}

		return report{Cents: c.Cents, Donations: c.Donated.Len(), Donated: c.Donated}, nil
	})
}

func kindOf[S any](donate func(*node.Turn, *S, donation) (receipt, error), read func(*node.Turn, *S, empty) (report, error)) node.Kind {
	return node.NewKind(schema.MustDefine[S]("campaign", 1),
		node.On("open", func(*node.Turn, *S, opening) (empty, error) { return empty{}, nil }),
		node.On("donate", donate),
		node.Query("total", read),
		node.Query("history", func(t *node.Turn, s *S, _ historyQuery) (report, error) { return read(t, s, empty{}) }))
}

func pageKind() node.Kind {
	return node.NewKind(schema.MustDefine[page]("page", 1),
		node.On("visit", func(_ *node.Turn, p *page, _ empty) (empty, error) {
			p.Visits++

			return empty{}, nil
		}))
}

func accountKind(fault string) node.Kind {
	return node.NewKind(schema.MustDefine[account]("account", 1),
		node.On("deposit", func(_ *node.Turn, a *account, m deposit) (empty, error) {
			a.Balance += m.Cents

			if m.Limit != 0 || (m.Voucher && fault == "limits") {
				a.Limit = m.Limit
			}

			return empty{}, nil
		}),
		node.Query("statement", func(_ *node.Turn, a *account, _ empty) (account, error) { return *a, nil }))
}

func accept(addr string, serve func(net.Conn)) {
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		log.Fatal(err)
	}

	for {
		conn, err := ln.Accept()
		if err != nil {
			log.Fatal(err)
		}

		go serve(conn)
	}
}

func forwardToAdmin(outer net.Conn) {
	defer outer.Close()

	inner, err := net.Dial("tcp", "127.0.0.1:7950")
	if err != nil {
		return
	}

	go func() {
		defer inner.Close()

		_, _ = io.Copy(inner, outer)
	}()

	_, _ = io.Copy(outer, inner)
}

// exhaustMemory fills 2 GiB, unless the kernel kills the process first. The raw system call keeps the image's only
// processor, so the node stops working at once, however long the kernel takes.
func exhaustMemory(net.Conn) {
	_, _, errno := syscall.RawSyscall6(syscall.SYS_MMAP, 0, 2<<30, syscall.PROT_READ|syscall.PROT_WRITE,
		syscall.MAP_PRIVATE|syscall.MAP_ANONYMOUS|syscall.MAP_POPULATE, ^uintptr(0), 0)

	log.Fatalf("the process was not killed for its memory: %v", errno)
}
