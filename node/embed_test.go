package node_test

import (
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguemap"
	"github.com/segue-cluster/segue/seguetest"
)

func ExampleRegisterFlags() {
	set := flag.NewFlagSet("shop", flag.ExitOnError)
	bind := set.String("bind", ":8080", "the program's own address")
	settings := node.RegisterFlags(set, "segue-")
	set.Parse([]string{"--bind", ":80", "--segue-zone", "a", "--segue-cookie-file", "cookie", "serve"})

	cfg, err := settings.Config([]string{"SEGUE_ZONE=b", "SEGUE_CALL_TIMEOUT=5s"}, os.Stderr)
	fmt.Println(*bind, set.Args(), cfg.Zone, cfg.CallTimeout, err)
	// Output: :80 [serve] a 5s <nil>
}

func TestRegisteredFlagsReportThroughTheirSet(t *testing.T) {
	var out strings.Builder

	set := flag.NewFlagSet("shop", flag.ContinueOnError)
	set.SetOutput(&out)
	node.RegisterFlags(set, "segue-")

	if set.Parse([]string{"--segue-call-timeout", "soon"}) == nil {
		t.Error("Parse() accepted an invalid duration")
	}

	for _, want := range []string{`-segue-call-timeout: "soon" is not a duration`, "(default 30s)", "--segue-bind, port + 1"} {
		if got := out.String(); !strings.Contains(got, want) || strings.Contains(got, "panic") {
			t.Errorf("want output with %q, got:\n%s", want, got)
		}
	}
}

func TestRegisteredFlagsWorkWithCobra(t *testing.T) {
	set, cmd := flag.NewFlagSet("", flag.ContinueOnError), &cobra.Command{}
	settings := node.RegisterFlags(set, "")
	cmd.Flags().AddGoFlagSet(set)

	if err := cmd.ParseFlags([]string{"--checkpoint", "--data-dir", "a=b", "--cookie-file=c"}); err != nil {
		t.Fatal(err)
	}

	if cfg, err := settings.Config(nil, io.Discard); err != nil || !cfg.Checkpoint || cfg.DataDir != "a=b" {
		t.Errorf("Config() = %+v, %v", cfg, err)
	}
}

func wantCollected(t *testing.T, r *prometheus.Registry, line string) {
	t.Helper()

	w := httptest.NewRecorder()
	promhttp.HandlerFor(r, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil))

	if !strings.Contains(w.Body.String(), "\n"+line+"\n") {
		t.Errorf("metrics lack %q:\n%s", line, w.Body)
	}
}

func TestCollectorSharesARegistry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := seguetest.New(t)
		r := prometheus.NewPedanticRegistry()
		d := seguemap.MustDefine[int]("numbers", 1)
		r.MustRegister(collectors.NewGoCollector())

		for _, name := range []string{"a", "b"} {
			n := c.Start(node.Config{Kinds: []node.Kind{d.Kind()}})
			prometheus.WrapRegistererWith(prometheus.Labels{"replica": name}, r).MustRegister(n.Collector())

			if err := d.Open(n.Node).Put(t.Context(), "k", 1); err != nil {
				t.Fatal(err)
			}
		}

		wantCollected(t, r, `segue_calls_total{code="ok",replica="a"} 1`)
		c.Stop(c.Nodes()[1])
		wantCollected(t, r, `segue_calls_total{code="ok",replica="b"} 1`)
	})
}

func TestCollectorBeforeRun(t *testing.T) {
	n, err := node.New(node.Config{App: "shop", Release: "1.0.0", Bind: "127.0.0.1:0", Cookie: rand.Text(), Volatile: true})
	if err != nil {
		t.Fatal(err)
	}

	r := prometheus.NewPedanticRegistry()
	r.MustRegister(collectors.NewGoCollector(), n.Collector())
	wantCollected(t, r, "segue_leased 0")
	n.Close()
	wantCollected(t, r, "segue_leased 0")
}
