package dev

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/child"
	"github.com/segue-cluster/segue/internal/devmode"
)

const (
	exitTimeout  = 45 * time.Second // longer than the drain timeout of a node under "segue dev"
	queryTimeout = time.Second
	maxDatagram  = 64 << 10
)

// A node is a data directory, together with the OS process that runs on it or ran on it last.
type node struct {
	dir   string
	build int

	process *os.Process
	exited  chan struct{}
	exit    error // valid once exited is closed

	mu       sync.Mutex
	reported report
}

// A report holds the values that a node has sent to its notification socket.
type report struct {
	ready                  bool
	status, admin, gateway string
	token                  string // admin API token
	listeners              []string
}

func stoppedNode(dir string) *node {
	n := &node{dir: dir, exited: make(chan struct{})}
	close(n.exited)

	return n
}

func (n *node) name() string    { return filepath.Base(n.dir) }
func (n *node) release() string { return "0.0.0-dev." + strconv.Itoa(n.build) }

func (n *node) is(m admin.Member) bool { return strings.HasSuffix(m.Node, "@"+n.name()) }

// start runs the current binary on a data directory.
func (s *supervisor) start(build int, dir string) (*node, error) {
	n := &node{dir: dir, build: build, exited: make(chan struct{})}
	session := devmode.Session{
		Release: n.release(), Name: n.name(), DataDir: dir, Cookie: s.space.cookie(), History: s.space.history(),
		Takeover: s.space.socket("takeover"), Notify: s.space.socket(fmt.Sprintf("%s.%d", n.name(), build)),
	}

	variable, err := session.Variable()
	if err != nil {
		return nil, err
	}

	notifications, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: session.Notify, Net: "unixgram"})
	if err != nil {
		return nil, fmt.Errorf("notification socket: %w", err)
	}

	go n.listen(notifications)

	cmd := exec.Command(s.space.binary(), s.Args...) //nolint:noctx // a context would kill the node, which must stop gracefully
	cmd.Env = slices.Concat([]string{"SEGUE_LOG_LEVEL=warn", "SEGUE_LOG_FORMAT=text"}, os.Environ(), []string{variable})
	cmd.Stdout = s.Out
	cmd.Stderr = s.Err
	cmd.WaitDelay = time.Second

	started := make(chan error, 1)

	go func() {
		defer close(n.exited)
		defer notifications.Close()

		n.exit = child.Run(cmd, func(err error) { started <- err })
	}()

	if err := <-started; err != nil {
		return nil, err
	}

	n.process = cmd.Process

	return n, nil
}

// listen reads notifications, in the format of sd_notify(3), until the socket is closed.
func (n *node) listen(conn *net.UnixConn) {
	buffer := make([]byte, maxDatagram)

	for {
		size, err := conn.Read(buffer)
		if err != nil {
			return
		}

		n.mu.Lock()
		for line := range strings.SplitSeq(string(buffer[:size]), "\n") {
			n.reported.add(line)
		}
		n.mu.Unlock()
	}
}

func (r *report) add(line string) {
	switch key, value, _ := strings.Cut(line, "="); key {
	case "READY":
		r.ready = true
	case "STATUS":
		r.status = value
	case devmode.NotifyToken:
		r.token = value
	case devmode.NotifyAdmin:
		r.admin = value
	case devmode.NotifyGateway:
		r.gateway = value
	case devmode.NotifyListen:
		r.listeners = append(r.listeners, value)
	}
}

// addresses returns a line for each listener.
func addresses(r report) []string {
	lines := []string{"dashboard  http://" + r.admin + "/", "gateway    http://" + r.gateway + "/"}

	for _, addr := range r.listeners {
		if addr != r.admin && addr != r.gateway && !strings.HasSuffix(addr, ":0") {
			lines = append(lines, "listening  "+addr)
		}
	}

	return lines
}

func (n *node) report() report {
	n.mu.Lock()
	defer n.mu.Unlock()

	return n.reported
}

// client returns a client of the admin port. Each build inherits that port, so any running node may answer.
func (n *node) client() (*admin.Client, error) {
	return admin.NewClient(admin.ClientConfig{Addr: n.report().admin, Token: n.report().token, Actor: actor})
}

// members lists the members with a short timeout, because a node accepts no connections before it is ready.
func (n *node) members(ctx context.Context) ([]admin.Member, error) {
	c, err := n.client()
	if err != nil {
		return nil, err
	}
	defer c.Close()

	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	return c.Members(ctx)
}

// problems returns the reasons for which state is lost or not served.
func (n *node) problems(ctx context.Context) []string {
	c, err := n.client()
	if err != nil {
		return []string{err.Error()}
	}
	defer c.Close()

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stepTimeout)
	defer cancel()

	switch status, err := c.Status(ctx); {
	case err != nil:
		return []string{err.Error()}
	case status.Unread > 0 || status.Shards.Lost > 0:
		return status.Reasons
	}

	return nil
}

func (n *node) running() bool {
	select {
	case <-n.exited:
		return false
	default:
		return true
	}
}

// exitError describes how the process has exited.
func (n *node) exitError() error {
	return fmt.Errorf("exited (%w)", cmp.Or(n.exit, errors.New("exit status 0")))
}

func (n *node) terminate() {
	if n.running() {
		_ = n.process.Signal(syscall.SIGTERM) // fails only if the process has just exited
	}
}

// awaitExit waits for a node that was told to stop, and kills it if it does not.
func (n *node) awaitExit() error {
	select {
	case <-n.exited:
		return nil
	case <-time.After(exitTimeout):
	}

	err := child.Kill(n.process.Pid)
	<-n.exited

	return errors.Join(fmt.Errorf("build %d was killed, because it did not stop within %v", n.build, exitTimeout), err)
}
