//go:build e2e && linux

package overload_test

import (
	"crypto/rand"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/slowsync"
	"github.com/segue-cluster/segue/node"
)

const (
	releaseVariable   = "OVERLOAD_RELEASE"
	mirrorsVariable   = "OVERLOAD_MIRRORS"
	unlimitedVariable = "OVERLOAD_UNLIMITED" // hides the memory limit from the governor

	firstRelease    = "1.0.0"
	checkingRelease = "1.0.1" // adds an invariant, and so decodes every state that it receives
)

type (
	order struct {
		Writes int
		Scan   []byte
		Lines  []map[string]string
	}
	// A shape gives the size of an order. Lines take about ten times as much memory decoded as encoded.
	shape struct{ Bytes, Lines int }
	// A notice keeps a printer busy until the given time.
	notice struct {
		Until time.Time
		Text  string
	}
	printer struct{ Printed int }
	count   struct{ N int }
)

const noticesPerOrder = 4

func TestMain(m *testing.M) { fleettest.Main(m, serve) }

func fill(_ *node.Turn, o *order, s shape) (count, error) {
	*o = order{Writes: o.Writes + 1, Scan: make([]byte, s.Bytes)}
	rand.Read(o.Scan)

	for range s.Lines {
		o.Lines = append(o.Lines, map[string]string{"article": rand.Text()})
	}

	return count{o.Writes}, nil
}

func announce(t *node.Turn, o *order, n notice) (count, error) {
	for i := range noticesPerOrder {
		if err := t.Send(fmt.Sprint("printer/", i), n); err != nil {
			return count{}, err
		}
	}

	o.Writes++

	return count{o.Writes}, nil
}

func printNotice(_ *node.Turn, p *printer, n notice) (count, error) {
	time.Sleep(min(time.Until(n.Until), time.Second))
	p.Printed++

	return count{p.Printed}, nil
}

const workTime = 200 * time.Millisecond

func work(*node.Turn, *printer, struct{}) (struct{}, error) {
	time.Sleep(workTime)

	return struct{}{}, nil
}

func serve() error {
	if err := slowsync.Install(); err != nil {
		return err
	}

	var checks []schema.Part
	if os.Getenv(releaseVariable) == checkingRelease {
		checks = append(checks, schema.Validate(func(order) error { return nil }))
	}

	mirrors := node.Mirrors(0)
	if os.Getenv(mirrorsVariable) == "true" {
		mirrors = node.Mirrors(1)
	}

	shops := new(shops)
	service := node.Service{App: "orders", Release: os.Getenv(releaseVariable), Kinds: []node.Kind{
		cruncherKind(),
		node.NewKind(schema.MustDefine[order]("order", 1, checks...), mirrors, node.On("fill", fill), node.On("announce", announce),
			node.Query("count", func(_ *node.Turn, o *order, _ struct{}) (count, error) { return count{o.Writes}, nil })),
		node.NewKind(schema.MustDefine[printer]("printer", 1), node.On("print", printNotice), node.On("work", work),
			node.Query("count", func(_ *node.Turn, p *printer, _ struct{}) (count, error) { return count{p.Printed}, nil })),
		journalKind(mirrors),
		shops.kind(),
	}}

	if os.Getenv("HTTP_ADDR") != "" {
		service.Routes = shops.routes
	}

	if os.Getenv(unlimitedVariable) == "true" {
		service.Configure = func(c *node.Config) error {
			c.Memory = func() (used, limit uint64) { return 0, 0 }

			return nil
		}
	}

	node.Main(service)

	return nil
}
