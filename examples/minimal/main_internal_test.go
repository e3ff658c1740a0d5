package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

func TestMain(m *testing.M) {
	fleettest.Main(m, func() error {
		main()

		return nil
	})
}

// start runs the program until the test ends.
func start(f *fleettest.Fleet, addr string, args ...string) *fleet.Process {
	env := []string{"HTTP_ADDR=" + addr, "STATE_DIRECTORY=" + f.Dir}

	return f.Start("minimal", fleettest.Self(env, append(args, "--cookie-file", f.Cookie, "--bind", "127.0.0.1:0")...))
}

// The program of the README starts, counts, ends at SIGTERM, and keeps its count for the next start.
func TestProgram(t *testing.T) {
	t.Parallel()

	f, addr := fleettest.New(t), fleettest.Addr(t)

	for _, counts := range [][]string{{"1", "2", "3"}, {"4"}} {
		p := start(f, addr)

		for _, want := range counts {
			visitPage(t, addr, want)
		}

		fleettest.Must(t, fleet.Stop(fleettest.Context(t, time.Minute), p))
	}
}

// SIGHUP costs no state. The node goes on with the log level and the token that its files
// have by then, and with those from before if the files are wrong.
func TestHangUp(t *testing.T) {
	t.Parallel()

	dir := t.TempDir()
	config := filepath.Join(dir, "config")
	token := filepath.Join(dir, "token")
	adminAddr := "unix://" + filepath.Join(dir, "admin")
	write := func(file, text string) { fleettest.Must(t, os.WriteFile(file, []byte(text), 0o600)) }

	write(config, "log-level: info\n")
	write(token, "former")

	addr := fleettest.Addr(t)
	p := start(fleettest.New(t), addr, "--config", config, "--admin", adminAddr, "--admin-token-file", token)
	visitPage(t, addr, "1")

	for _, step := range []struct {
		level, says, token string
		visit              string
	}{
		{"loud", "log-level \\\"loud\\\" must be debug, info, warn or error", "former", "2"},
		{"debug", `"level":"DEBUG"`, "next", "3"},
	} {
		write(config, "log-level: "+step.level+"\n")
		write(token, "next")
		fleettest.Must(t, p.Signal(syscall.SIGHUP))
		fleettest.Eventually(t, "the program has reloaded its files", func() error {
			if !strings.Contains(p.Log(), step.says) {
				return fmt.Errorf("with log level %s the log does not say %s", step.level, step.says)
			}

			return nil
		})
		visitPage(t, addr, step.visit)

		for _, bearer := range []string{"former", "next"} {
			c, err := admin.NewClient(admin.ClientConfig{Addr: adminAddr, Token: bearer})
			fleettest.Must(t, err)

			if _, err := c.Version(t.Context()); (err == nil) != (bearer == step.token) {
				t.Errorf("with log level %s and the %s token: %v, want only the %s token to be accepted", step.level, bearer, err, step.token)
			}

			c.Close()
		}
	}
}

// It ends with an error if its port is taken, and says so.
func TestPortTaken(t *testing.T) {
	t.Parallel()

	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()

	p := start(fleettest.New(t), other.Listener.Addr().String())
	if err := p.Wait(fleettest.Context(t, time.Minute), 1); err != nil || !strings.Contains(p.Log(), "address already in use") {
		t.Errorf("with the port taken: %v, want status 1 and the reason", err)
	}
}

// visitPage posts to the page as soon as the program listens, and checks the count.
func visitPage(t *testing.T, addr, want string) {
	t.Helper()
	fleettest.Eventually(t, "the program listens", func() error {
		r, err := fleet.Post(t.Context(), http.DefaultClient, "http://"+addr+"/pages/home", "")
		if got := strings.TrimSpace(string(r.Body)); r.Status != 0 && got != want {
			t.Fatalf("visit %s = %q", want, got)
		}

		return err
	})
}
