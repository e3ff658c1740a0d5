//go:build kubernetes && linux

package kubernetes_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/text/releasename"
)

// app names the Helm release, its Secret, its Deployment and its client Service.
const app = "shop"

var (
	chart = filepath.Join(root, "deploy", "helm", "segue")

	// These Helm flags set the values that differ from the chart's defaults.
	testValues = []string{"--set", "image.repository=" + repository + ",image.tag=" + first +
		",cpu=10m,keepers.cpu=10m,settings.rollout-stage-time=5s,settings.rollout-bake=10s"}

	nameCount atomic.Int64

	// This client reaches pods by their IP addresses.
	podClient = &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
)

// An installation is a Helm release in a namespace of its own.
type installation struct {
	t         *testing.T
	namespace string
	dir       string // the working and home directory of its commands
	began     time.Time
}

// uniqueName returns a DNS label that resembles the name of the test.
func uniqueName(t *testing.T) string {
	t.Helper()

	name := regexp.MustCompile("[^a-z0-9]+").ReplaceAllString(strings.ToLower(strings.TrimPrefix(t.Name(), "Test")), "-")

	return fmt.Sprintf("%.40s-%d", name, nameCount.Add(1))
}

// install installs the first release with testValues and further flags of Helm, and waits until it has settled.
func install(t *testing.T, flags ...string) *installation {
	t.Helper()

	i := newInstallation(t)
	i.createSecret()
	i.helmInstall(flags...)
	i.awaitSettled(first)

	return i
}

// newInstallation creates an empty namespace. Its pods are removed at the end of the test, after a dump if it failed.
func newInstallation(t *testing.T) *installation {
	t.Helper()

	i := &installation{t: t, namespace: uniqueName(t), dir: t.TempDir(), began: time.Now()}

	fleettest.Must(t, writeFiles(i.dir, map[string]string{".kube/config": kubeconfigFor(i.namespace)}))
	i.create("/api/v1/namespaces", "metadata: {name: "+i.namespace+"}")
	t.Cleanup(i.remove)

	return i
}

func (i *installation) remove() {
	if i.t.Failed() {
		i.dump()
	}

	apps := "/apis/apps/v1/namespaces/" + i.namespace

	for _, path := range []string{apps + "/deployments", apps + "/replicasets", apps + "/statefulsets", i.path("pods?gracePeriodSeconds=1")} {
		if _, err := request(context.Background(), http.MethodDelete, path, ""); err != nil {
			i.t.Error(err)
		}
	}
}

// path returns the API path of a core resource in the namespace.
func (i *installation) path(resource string) string {
	return "/api/v1/namespaces/" + i.namespace + "/" + resource
}

func (i *installation) create(path, object string) {
	i.t.Helper()

	_, err := request(i.t.Context(), http.MethodPost, path, object)
	fleettest.Must(i.t, err)
}

// createSecret creates the Secret with a cookie, a gateway token, and further entries of the form KEY=VALUE.
func (i *installation) createSecret(entries ...string) {
	i.t.Helper()

	data := fmt.Sprintf("cookie: %q, gateway-token: %q", identity.GenerateCookie(), identity.GenerateCookie())

	for _, entry := range entries {
		key, value, _ := strings.Cut(entry, "=")
		data += fmt.Sprintf(", %q: %q", key, value)
	}

	i.create(i.path("secrets"), "metadata: {name: "+app+"}\nstringData: {"+data+"}")
}

// try runs kubectl, helm, segue or a program of the host, with the namespace as the default. It returns the standard
// output; an error has all output.
func (i *installation) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()

	c := fleet.Command{Args: args, Dir: i.dir, CleanEnv: true, Env: []string{"HOME=" + i.dir, "PATH=" + bin + ":" + os.Getenv("PATH"), "GOGC=400"}}
	if path := filepath.Join(bin, args[0]); exists(path) {
		c.Path = path
	}

	return fleet.Output(ctx, c)
}

// run is try for a command that must succeed.
func (i *installation) run(args ...string) string {
	i.t.Helper()

	out, err := i.try(args...)
	fleettest.Must(i.t, err)

	return out
}

func (i *installation) kubectl(args ...string) {
	i.t.Helper()
	i.run(append([]string{"kubectl"}, args...)...)
}

func (i *installation) helm(args ...string) {
	i.t.Helper()
	i.run(append([]string{"helm"}, args...)...)
}

// helmInstall installs the chart with testValues and further flags, and accepts a state that ends with the pods. It does not wait.
func (i *installation) helmInstall(flags ...string) {
	i.t.Helper()
	i.helm(slices.Concat([]string{"install", app, chart, "--set", "ephemeralState=true"}, testValues, flags)...)
}

// upgrade deploys a release, and keeps all other values. It does not wait, unless the flags say so.
func (i *installation) upgrade(release string, flags ...string) {
	i.t.Helper()
	i.logf("upgrading to %s", release)
	i.helm(append([]string{"upgrade", app, chart, "--reuse-values", "--set", "image.tag=" + release}, flags...)...)
}

// segue runs the CLI in a ready pod, and returns its standard output.
func (i *installation) segue(args ...string) string {
	i.t.Helper()

	p, err := i.readyPod()
	fleettest.Must(i.t, err)

	return i.run(append([]string{"kubectl", "exec", p.name(), "--", "/segue"}, args...)...)
}

// pods returns the pods of the service, including terminating ones.
func (i *installation) pods() []pod {
	i.t.Helper()

	return where(i.allPods(), func(p pod) bool { return p.component() == "service" })
}

// allPods also returns keepers and any other pod of the namespace.
func (i *installation) allPods() []pod {
	i.t.Helper()

	list, err := get[struct{ Items []pod }](context.Background(), i.path("pods?resourceVersion=0"))
	fleettest.Must(i.t, err)

	return list.Items
}

func (i *installation) readyPod() (pod, error) {
	all := i.pods()

	ready := where(all, pod.ready)
	if len(ready) == 0 {
		return pod{}, fmt.Errorf("no pod is ready: %v", all)
	}

	return ready[rand.N(len(ready))], nil
}

// ops returns the body of a pod's response on the ops port, such as to "/readyz?verbose", or else the error.
func (p pod) ops(path string) string {
	r, err := fleet.Get(context.Background(), podClient, "http://"+net.JoinHostPort(p.Status.PodIP, "7951")+path)
	if r.Status == 0 {
		return err.Error()
	}

	return string(r.Body)
}

// ask calls the admin API of a pod of the service, as in ask(p, (*admin.Client).Members).
func ask[T any](p pod, call func(*admin.Client, context.Context) (T, error)) (T, error) {
	c, err := admin.NewClient(admin.ClientConfig{Addr: "127.0.0.1:7950", Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(p.Status.PodIP, "17950"))
	}})
	if err != nil {
		return *new(T), err
	}
	defer c.Close()

	ctx, cancel := context.WithTimeout(context.Background(), podClient.Timeout)
	defer cancel()

	return call(c, ctx)
}

// status returns the cluster's status, as a ready pod sees it.
func (i *installation) status() (admin.Status, error) {
	p, err := i.readyPod()
	if err != nil {
		return admin.Status{}, err
	}

	return ask(p, (*admin.Client).Status)
}

// logf logs with the age of the installation.
func (i *installation) logf(format string, args ...any) {
	i.t.Helper()
	i.t.Logf("%s %4.0fs %s", time.Now().UTC().Format(time.TimeOnly), time.Since(i.began).Seconds(), fmt.Sprintf(format, args...))
}

// await checks a condition every second until it holds. It gives up if the test has failed.
func (i *installation) await(condition string, check func() error) {
	i.t.Helper()
	fleettest.Until(i.t, poller, condition, check)
	i.logf("%s", condition)
}

// awaitSettled waits until three pods of a release have settled.
func (i *installation) awaitSettled(release string) {
	i.t.Helper()
	i.await(release+" has settled", func() error { return i.settled(release, 3) })
}

// settled checks that the service has exactly the given number of pods, all ready and of one release, that they own and mirror
// all shards, and that no rollout is in progress.
func (i *installation) settled(release string, replicas int) error {
	all := i.pods()
	if ready := where(all, func(p pod) bool { return p.ready() && p.release() == release }); len(all) != replicas || len(ready) != replicas {
		return fmt.Errorf("the pods are %v", all)
	}

	s, err := i.status()
	if err != nil {
		return err
	}

	if s.Shards.Moving+s.Shards.Waiting+s.Shards.Unmirrored > 0 || (s.Rollout != nil && !s.Rollout.Phase.Ended()) {
		return fmt.Errorf("the shards are %+v, and the latest rollout is %+v", s.Shards, s.Rollout)
	}

	return ownsAll(s, release)
}

// ownsAll checks that a release owns every shard.
func ownsAll(s admin.Status, release string) error {
	if !slices.ContainsFunc(s.Releases, func(r admin.Release) bool {
		return releasename.Version(r.Release) == release && r.Shards == s.Shards.Total
	}) {
		return fmt.Errorf("the releases are %+v", s.Releases)
	}

	return nil
}

// rolloutIs checks the target and the phase of the latest rollout.
func (i *installation) rolloutIs(release string, phase admin.Phase) error {
	s, err := i.status()
	if err != nil {
		return err
	}

	if s.Rollout == nil {
		return errors.New("there was no rollout")
	}

	if releasename.Version(s.Rollout.To) != release || s.Rollout.Phase != phase {
		return fmt.Errorf("the latest rollout is %+v", *s.Rollout)
	}

	return nil
}
