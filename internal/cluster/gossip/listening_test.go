package gossip_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/testkit/ports"
)

func TestAddressWithoutAListenerIsNotAdvertised(t *testing.T) {
	closed, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}

	for flag, adjust := range map[string]func(*gossip.Config){
		"--bind": func(c *gossip.Config) { c.Advertise = closed[0] },
		"--data": func(c *gossip.Config) { c.Data, c.Meta.DataPort = netip.MustParseAddrPort("127.0.0.2:7947"), 7947 },
	} {
		cfg := loopback(1)
		adjust(&cfg)

		g, err := gossip.New(cfg)
		if err != nil {
			t.Fatal(err)
		}

		if err := g.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "would advertise") || !strings.Contains(err.Error(), flag) {
			t.Errorf("Run = %v, want an error about %s", err, flag)
		}
	}
}

func TestWildcardAdvertisesTheHostOfTheDataPort(t *testing.T) {
	cfg := loopback(1)
	cfg.Bind = "0.0.0.0:0"
	cfg.Data = netip.MustParseAddrPort("127.0.0.1:7947")
	cfg.Meta.DataPort = 7947

	n := (&cluster{t: t}).start(cfg)
	n.await(t, converge, "the node itself", func(members []gossip.Member) bool { return len(members) == 1 })

	if got := n.Members()[0].DataAddr; got != cfg.Data.String() {
		t.Errorf("the advertised data address is %s, want %s", got, cfg.Data)
	}

	n.stop(nil)
	<-n.done
}

func TestSeedsOfAnotherFamilyAreAnError(t *testing.T) {
	cfg := loopback(1)
	cfg.Bind, cfg.Seeds = "0.0.0.0:0", []string{"[::1]:1"}

	g, err := gossip.New(cfg)
	if err != nil {
		t.Fatal(err)
	}

	if err := g.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "bind to [::]") {
		t.Errorf("Run = %v, want advice on the address family", err)
	}
}
