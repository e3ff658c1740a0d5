//go:build browser

package browser_test

import (
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/ports"
)

const patience = 45 * time.Second

func must(t *testing.T, err error) {
	t.Helper()
	fleettest.Must(t, err)
}

// A deployment has two web addresses. At each, the new release takes over the old one's listener.
type deployment struct {
	fleet               *fleettest.Fleet
	programs            string
	web, gossip, admins []string
	gateways            []string
	admin               *admin.Client
}

func newDeployment(t *testing.T) *deployment {
	t.Helper()

	addrs, err := ports.Free(8)
	must(t, err)

	d := &deployment{fleet: fleettest.New(t), programs: fleettest.BuildIntegrations(t, "./auction/..."), web: addrs[:2], gossip: addrs[2:4], admins: addrs[4:6]}
	d.gateways = addrs[6:]

	d.admin, err = admin.NewClient(admin.ClientConfig{Addr: d.admins[0]})
	must(t, err)
	t.Cleanup(d.admin.Close)

	return d
}

// start runs a release at every address and waits until its nodes can take shards.
func (d *deployment) start(t *testing.T, release string) (started []*fleet.Process) {
	t.Helper()

	for i, addr := range d.web {
		name := release + "-" + strconv.Itoa(i)
		args := []string{
			filepath.Join(d.programs, "v"+release), "--cookie-file", d.fleet.Cookie, "--name", name, "--gateway", d.gateways[i], "--volatile",
			"--bind", d.gossip[i], "--data", "127.0.0.1:0", "--admin", d.admins[i], "--takeover", filepath.Join(d.fleet.Dir, strconv.Itoa(i)),
		}

		if i > 0 {
			args = append(args, "--join", d.gossip[0])
		}

		started = append(started, d.fleet.Start(name, fleet.Command{Args: args, Env: []string{"HTTP_ADDR=" + addr, "TMPDIR=" + d.fleet.Dir}}))
		fleettest.Eventually(t, name+" can take shards", func() error { return fleet.Hosting(t.Context(), d.admin, release, i+1) })
	}

	return started
}
