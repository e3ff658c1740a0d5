//go:build kubernetes && linux

package kubernetes_test

import (
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"regexp"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// Exit codes of "segue wait deployment=NAME".
const (
	exitRejected    = 12
	exitCannotStart = 13
)

// waitCommand polls rarely, because each start of the suite's kubectl takes half a second of CPU time.
var waitCommand = []string{"segue", "wait", "deployment=" + app, "--timeout", patience.String(), "--interval", "10s"}

// awaitDeploy waits as a pipeline does, and requires that only ready pods of the release remain at that moment.
func (i *installation) awaitDeploy(release string) {
	i.t.Helper()
	i.run(waitCommand...)

	replicas := i.requireOnly(release)
	i.await(release+" has taken over", func() error { return i.settled(release, replicas) })
}

// requireOnly requires that all running pods are ready and of one release, and returns their number.
func (i *installation) requireOnly(release string) int {
	i.t.Helper()

	running := where(i.pods(), func(p pod) bool { return p.Status.Phase != "Succeeded" && p.Status.Phase != "Failed" })
	if len(running) == 0 || len(where(running, func(p pod) bool { return !p.ready() || p.release() != release })) > 0 {
		i.t.Fatalf("want only ready pods of %s, got %v", release, running)
	}

	return len(running)
}

// awaitFailure waits as a pipeline does, and requires an exit code and a final message that matches reason.
func (i *installation) awaitFailure(code int, reason string) {
	i.t.Helper()

	_, err := i.try(waitCommand...)
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != code || !regexp.MustCompile(reason).MatchString(err.Error()) {
		i.t.Fatalf("want exit code %d and a match of %q, got: %v", code, reason, err)
	}

	i.logf("the pipeline has failed: %v", err)
}

// refusingHook returns the URL of a hook that always fails.
func refusingHook(t *testing.T) string {
	t.Helper()

	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", controlIP+":0")
	fleettest.Must(t, err)

	server := &httptest.Server{Listener: ln, Config: &http.Server{Handler: http.NotFoundHandler()}}
	server.Start()
	t.Cleanup(server.Close)

	return server.URL
}

// Each deploy follows a failed one, and the pipeline must not report the earlier outcome for the later deploy.
func TestReleasesThatGetNoShard(t *testing.T) {
	t.Parallel()

	i := install(t)
	tr, serving := i.write(), i.pods()

	i.upgrade(incompatible)
	i.awaitFailure(exitRejected, `rejected: release 1\.3\.0\S* cannot take the cluster's state: .*campaign`)

	i.upgrade(miscounting)
	i.awaitFailure(exitRejected, `rejected: rollout \d+ to release 1\.3\.1.*(rehearsal|answers)`)

	i.upgrade(second, "--set", "settings.hook-before-move="+refusingHook(t))
	i.awaitFailure(exitRejected, `rejected: rollout \d+ to release 1\.0\.1.*before_move.*404`)

	i.upgrade(unstartable, "--set", "settings.hook-before-move=")
	i.awaitFailure(exitCannotStart, `injected crash at start\n.*has exited \d+ times, last with code 1`)

	i.upgrade(third, "--set", "image.repository=localhost/missing")
	i.awaitFailure(exitCannotStart, `segue: pod \S+ cannot start: .*localhost/missing`)
	i.requireUntouched(serving)

	i.upgrade(fixed, "--set", "image.repository="+repository)
	i.awaitDeploy(fixed)
	tr.verifyFlawless()
}

func TestReleasesThatFailOnShards(t *testing.T) {
	t.Parallel()

	const failedGate = `rejected: rollout 1 to release 1\.1\.0.*errors`

	i := install(t)
	tr, serving := i.openCampaigns(func(err error) { t.Error(err) }), i.pods()
	tr.pause = time.Second // the gates need some calls of each handler in every stage
	tr.start()

	i.upgrade(erring)
	i.awaitFailure(exitRejected, failedGate)

	i.upgrade(erring) // changes nothing
	i.awaitFailure(exitRejected, failedGate)

	i.upgrade(first)
	i.awaitDeploy(first)

	i.upgrade(erring) // new pods of the rejected release
	i.awaitFailure(exitRejected, failedGate)

	i.upgrade(crashing)
	i.awaitFailure(exitRejected, `rejected: rollout 2 to release 1\.2\.0.*(crash|died|restart)`)

	i.upgrade(first)
	i.awaitDeploy(first)

	i.upgrade(first, "--set", "env[0].name=FAULT,env[0].value=errors") // changes only the configuration
	i.awaitFailure(exitRejected, `rejected: rollout 3 to release 1\.0\.0\+cfg.*errors`)

	i.helm("rollback", app)
	i.awaitDeploy(first)
	i.requireUntouched(serving)
	tr.verify()
}
