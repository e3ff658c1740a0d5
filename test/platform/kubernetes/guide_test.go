//go:build kubernetes && linux

package kubernetes_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// TestGuide runs all shell blocks of the guide as they are, and so with the chart's defaults. It supplies the images
// of examples/minimal, the clients, and the loss from which the guide recovers.
func TestGuide(t *testing.T) {
	importGuideImages(t) // before the other tests begin, whose pods the compiler would starve

	t.Parallel()

	i, scripts := newInstallation(t), guideScripts(t)
	follow := func(section string) string {
		script, ok := scripts[section]
		if !ok {
			t.Fatalf("the guide has no commands under %q", section)
		}

		delete(scripts, section)
		i.logf("%s", section)

		// The trap ends a port-forward that a failed script leaves behind. It may have ended already.
		return i.run("bash", "-euo", "pipefail", "-c", `trap 'jobs -p | xargs -r kill 2>/dev/null || true' EXIT`+"\n"+script)
	}

	fleettest.Must(t, os.Symlink(filepath.Join(root, "deploy"), filepath.Join(i.dir, "deploy")))
	follow("Install")

	if out := follow("Call it"); !slices.Contains(strings.Split(out, "\n"), "1") {
		t.Errorf("the route has not counted one visit:\n%s", out)
	}

	// The backup has the first two visits of each page, and none of the later ones.
	pages := i.pages()
	fleettest.Must(t, pages.visitAll(1))
	fleettest.Must(t, pages.visitAll(2))

	if out := follow("Look at it"); !strings.Contains(out, "HEALTHY") {
		t.Errorf("the status is not healthy:\n%s", out)
	}

	stop := pages.keepVisiting(t, 3)
	defer stop()

	follow("Deploy")
	i.requireOnly(second)
	follow("Roll back")
	i.requireOnly(first)
	stop()

	i.loseAllPods()
	follow("Recover")
	fleettest.Must(t, pages.visitAll(3))

	if len(scripts) > 0 {
		t.Errorf("the commands under %q were not run", slices.Sorted(maps.Keys(scripts)))
	}
}

// guideScripts returns the shell blocks of the guide by their heading.
func guideScripts(t *testing.T) map[string]string {
	t.Helper()

	page, err := os.ReadFile(filepath.Join(root, "docs", "guides", "deploy-kubernetes.md"))
	fleettest.Must(t, err)

	scripts := map[string]string{}

	for section := range strings.SplitSeq(string(page), "\n## ") {
		heading, text, _ := strings.Cut(section, "\n")
		for _, m := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(text, -1) {
			scripts[heading] += m[1]
		}
	}

	return scripts
}

// importGuideImages stands in for the registry. Like the guide's Dockerfile, its images have only the service.
func importGuideImages(t *testing.T) {
	t.Helper()

	program := filepath.Join(t.TempDir(), "shop")
	fleettest.Must(t, buildProgram(root, "./examples/minimal", program))

	configs := map[string]string{}
	for _, release := range []string{first, second} {
		configs["example.com/shop:"+release] = `"Entrypoint": ["/shop"]`
	}

	a, path := newArchive(), filepath.Join(t.TempDir(), "images.tar")

	fleettest.Must(t, a.add(configs, program))
	fleettest.Must(t, a.write(path))

	for _, m := range shared.machines {
		fleettest.Must(t, m.importImages(path))
	}
}

// A pageClient calls examples/minimal through the Service. It sends each request once, on a new connection.
type pageClient struct{ ip, token string }

func (i *installation) pages() pageClient {
	ip, token := i.clientService()

	return pageClient{ip: ip, token: token}
}

// visitAll visits each page, and checks its count. It alternates between the service's route and the gateway.
func (c pageClient) visitAll(count int) error {
	client := &http.Client{Timeout: visitTimeout, Transport: podClient.Transport}

	for page := range campaignCount {
		url, want := fmt.Sprintf("http://%s/pages/p%d", net.JoinHostPort(c.ip, "8000"), page), fmt.Sprint(count)

		var headers []string

		if (page+count)%2 == 0 {
			url, want = fmt.Sprintf("http://%s/v1/call/page/p%d/visit", c.ip, page), fmt.Sprintf(`{"Count":%d}`, count)
			headers = []string{"Content-Type", "application/json", "Authorization", "Bearer " + c.token}
		}

		r, err := fleet.Post(context.Background(), client, url, `{"Count":1}`, headers...)
		if got := strings.TrimSpace(string(r.Body)); err != nil || got != want {
			return errors.Join(err, fmt.Errorf("%s answers %q, want %q", url, got, want))
		}

		time.Sleep(visitPause / 2) // paces the client
	}

	return nil
}

// keepVisiting repeats visitAll from a count on. The last round begins after the call of stop.
func (c pageClient) keepVisiting(t *testing.T, from int) (stop func()) {
	t.Helper()

	var (
		visiting sync.WaitGroup
		stopped  atomic.Bool
	)

	visiting.Go(func() {
		for count, last := from, false; !last; count++ {
			last = stopped.Load()

			if err := c.visitAll(count); err != nil {
				t.Error(err)

				return
			}
		}
	})

	return func() {
		stopped.Store(true)
		visiting.Wait()
	}
}
