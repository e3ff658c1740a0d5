package bench

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/node"
)

const (
	pollInterval = 2 * time.Millisecond // interval between polls of a node
	pollTimeout  = 5 * time.Second      // timeout of one poll
	settleWithin = 60 * time.Second     // timeout of any wait for a cluster
)

// A group is a set of nodes in child processes. Only its requests to the nodes are safe for concurrent use.
type group struct {
	cookie, program string
	processes       *fleet.Group
	http            *http.Client
	workload        workload
	all             []*process
}

// A process is a node in a child process.
type process struct {
	*fleet.Process

	name    string // node name
	release string
	addrs   admin.Addrs

	mu     sync.Mutex // serializes requests on standard input
	stdout *json.Decoder
}

// started is the line of JSON that a node writes to standard output once it has its addresses.
type started struct {
	Name  string      `json:"name"`
	Addrs admin.Addrs `json:"addrs"`
}

// resourceUsage is a node's resource usage, with which it answers each line on its standard input.
type resourceUsage struct {
	CPU  time.Duration `json:"cpu"`  // CPU time since the start
	Peak uint64        `json:"peak"` // largest resident set so far, in bytes

	Error string `json:"error,omitempty"` // why the command failed
}

// Commands that a node reads from standard input and executes before it reports its usage.
const (
	collect      = "collect"  // collect garbage
	startProfile = "profile " // write a CPU profile to the file whose quoted name follows
	stopProfile  = "stop"
)

// RunNode runs a benchmark node until standard input closes, which means that the parent has exited. It writes its
// addresses to out. The first argument is RELEASE or RELEASE/WORKLOAD; the rest are the node's flags.
func RunNode(ctx context.Context, args []string, out io.Writer) error {
	if len(args) == 0 {
		return errors.New("missing release")
	}

	cfg, err := node.LoadConfig(args[1:], []string{"SEGUE_PACK_IDLE=true"}, io.Discard) // out is reserved for replies to the parent
	if err != nil {
		return err
	}

	release, features, _ := strings.Cut(args[0], "/")
	cfg.App = "bench"
	cfg.Release = release
	cfg.Kinds = workload(features).kinds(release)

	n, err := node.New(cfg)
	if err != nil {
		return err
	}

	a := n.Addrs()
	s := started{
		Name: n.Name().String(), Addrs: admin.Addrs{Gossip: a.Gossip, Data: a.Data, Ops: a.Ops, Gateway: a.Gateway, Admin: a.Admin},
	}

	ctx, cancel, err := serveParent(ctx, out, &s)
	if err != nil {
		return err
	}
	defer cancel()

	ctx, stop := node.Signals(ctx)
	defer stop()
	defer pprof.StopCPUProfile() // completes a profile of the drain

	return n.Run(ctx)
}

// serveParent writes this process's addresses to out, and then answers the parent's commands in the background. The
// returned context is canceled when standard input closes.
func serveParent(ctx context.Context, out io.Writer, s *started) (context.Context, context.CancelFunc, error) {
	if err := json.NewEncoder(out).Encode(s); err != nil {
		return nil, nil, fmt.Errorf("report the node's addresses: %w", err)
	}

	// Make standard input non-blocking. A goroutine in a blocking read holds one of the GOMAXPROCS scheduler slots
	// for up to 10 ms, which would delay the goroutines that are being measured.
	if err := syscall.SetNonblock(syscall.Stdin, true); err != nil {
		return nil, nil, fmt.Errorf("standard input: %w", err)
	}

	ctx, cancel := context.WithCancel(ctx)

	go func() { // runs until standard input closes
		defer cancel()

		answer(os.NewFile(uintptr(syscall.Stdin), "standard input"), json.NewEncoder(out))
	}()

	return ctx, cancel, nil
}

// answer executes each line of in as a command, and replies with this process's resource usage.
func answer(in io.Reader, out *json.Encoder) {
	var profile profiler

	for lines := bufio.NewScanner(in); lines.Scan(); {
		var err error

		switch line := lines.Text(); {
		case line == collect:
			runtime.GC()
		case line == stopProfile:
			err = profile.stop()
		case strings.HasPrefix(line, startProfile):
			err = profile.start(line[len(startProfile):])
		}

		t := resourceUsage{CPU: cpuTime(), Peak: peakMemory()}
		if err != nil {
			t.Error = err.Error()
		}

		if out.Encode(t) != nil {
			return
		}
	}
}

// inGroup calls f with an empty group, and stops its processes afterwards. The context of f is canceled if a
// process exits unexpectedly.
func (b *bench) inGroup(ctx context.Context, f func(ctx context.Context, g *group) error) error {
	return fleet.Supervise(ctx, b.dir, func(ctx context.Context, processes *fleet.Group) error {
		g := &group{
			workload:  plainCarts,
			cookie:    b.cookie,
			program:   b.Program,
			processes: processes,
			http:      &http.Client{Timeout: pollTimeout},
		}
		defer g.http.CloseIdleConnections()

		return f(ctx, g)
	})
}

// start starts a node with the additional flags in more, and waits for its addresses. Later nodes join the first.
// Without --production, it has only the protection that those flags name.
func (g *group) start(ctx context.Context, release string, expect int, more ...string) (*process, error) {
	args := []string{
		"node", release + "/" + string(g.workload), "--cookie-file", g.cookie, "--name", "n" + strconv.Itoa(len(g.all)), "--bind", anyPort,
		"--data", anyPort, "--ops", anyPort, "--admin", anyPort, "--gateway", anyPort,
	}
	args = append(args, more...)

	if !slices.Contains(more, "--production") {
		args = append(args, "--volatile")
	}

	if expect > 0 {
		args = append(args, "--expect", strconv.Itoa(expect))
	}

	if len(g.all) > 0 {
		args = append(args, "--join", g.all[0].addrs.Gossip)
	}

	p, err := g.launch(ctx, args...)
	if err == nil {
		p.release = release
	}

	return p, err
}

// launch runs a subcommand of "bench" in a child process, and waits for its addresses.
func (g *group) launch(ctx context.Context, args ...string) (*process, error) {
	launched, err := g.processes.Start("n"+strconv.Itoa(len(g.all)), fleet.Command{
		Path: g.program, Args: append([]string{os.Args[0], "bench"}, args...), // keep argv[0], on which the program may dispatch
		Env: []string{"TMPDIR=" + os.TempDir()}, CleanEnv: true,
		Pipes: true, Stderr: os.Stderr,
	})
	if err != nil {
		return nil, err
	}

	p := &process{Process: launched, stdout: json.NewDecoder(launched.Stdout)}
	g.all = append(g.all, p)

	var s started
	if err := p.readReply(ctx, &s); err != nil {
		return nil, fmt.Errorf("a process did not report its addresses: %w", err)
	}

	p.name, p.addrs = s.Name, s.Addrs

	return p, nil
}

// readReply decodes the child's next line of output into v. It kills the child if none arrives in time.
func (p *process) readReply(ctx context.Context, v any) error {
	ctx, cancel := context.WithTimeout(ctx, settleWithin)
	defer cancel()

	release := context.AfterFunc(ctx, p.Kill)
	defer release()

	if err := p.stdout.Decode(v); err != nil {
		return errors.Join(fmt.Errorf("read from a node: %w", err), ctx.Err())
	}

	return nil
}

// resourceUsage sends a command such as [collect], or an empty line, and returns the child's resource usage.
func (p *process) resourceUsage(ctx context.Context, line string) (t resourceUsage, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if _, err := io.WriteString(p.Stdin, line+"\n"); err != nil {
		return t, fmt.Errorf("query node %s: %w", p.name, err)
	}

	err = p.readReply(ctx, &t)
	if err == nil && t.Error != "" {
		err = fmt.Errorf("node %s: %s", p.name, t.Error)
	}

	return t, err
}

// ready waits until a node reports that it is ready.
func (g *group) ready(ctx context.Context, p *process) error {
	return until(ctx, p.name+" is ready", func(ctx context.Context) error {
		_, err := fleet.Get(ctx, g.http, "http://"+p.addrs.Ops+"/readyz")

		return err
	})
}

// until calls check until it returns nil.
func until(ctx context.Context, condition string, check func(context.Context) error) error {
	return fleet.Poller{Timeout: settleWithin, Interval: pollInterval}.Until(ctx, condition, check)
}
