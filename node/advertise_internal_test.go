package node

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/identity"
)

func TestAdvertiseByInterfaceOrRange(t *testing.T) {
	t.Parallel()

	devices, err := net.Interfaces()
	if err != nil {
		t.Fatal(err)
	}

	loopback := devices[slices.IndexFunc(devices, func(d net.Interface) bool { return d.Flags&net.FlagLoopback != 0 })].Name

	for advertise, want := range map[string]string{
		"": "", "shop.example:1": "shop.example:1", loopback: "127.0.0.1", loopback + ":7000": "127.0.0.1:7000",
		"127.0.0.0/8": "127.0.0.1", "127.0.0.0/8:7000": "127.0.0.1:7000", "192.0.2.255/32": "correct --advertise", "10.0/8": "a range such as",
	} {
		cfg := Config{Bind: "0.0.0.0:7946", Advertise: advertise}
		if err := resolveAdvertise(&cfg); (err == nil && cfg.Advertise != want) || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("--advertise %s gives %q, %v, want %q", advertise, cfg.Advertise, err, want)
		}
	}
}

func TestNoEmptyClusterBesideAnInstanceWithState(t *testing.T) {
	t.Parallel()

	dir, err := os.MkdirTemp("", "segue-") //nolint:usetesting // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)

	cookie := filepath.Join(dir, "cookie")
	if _, err := identity.WriteCookieFile(cookie); err != nil {
		t.Fatal(err)
	}

	open := func(instance, socket string) error {
		n, err := New(Config{
			App: "shop", Release: "1.0.0", Bind: "127.0.0.1:0", CookieFile: cookie, DataDir: filepath.Join(dir, instance), Takeover: filepath.Join(dir, socket),
		})
		if err != nil {
			return err
		}

		return n.Close()
	}

	for _, instance := range []string{"old", "new"} {
		if err := open(instance, "shop.sock"); err != nil {
			t.Fatalf("without any state: %v", err)
		}
	}

	if err := os.WriteFile(filepath.Join(dir, "old", "checkpoint"), nil, 0o600); err != nil {
		t.Fatal(err)
	}

	if err := open("new", "shop.sock"); err == nil || !strings.Contains(err.Error(), filepath.Join(dir, "old")) {
		t.Errorf("beside a checkpoint, New = %v, want an error that names its directory", err)
	}

	if err := open("other", "other.sock"); err != nil {
		t.Errorf("another service: %v", err)
	}
}
