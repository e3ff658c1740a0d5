package kube

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"time"
)

// pipeDelay bounds the wait for the output of a credential plugin that outlives kubectl.
const pipeDelay = time.Second

var listening = regexp.MustCompile(`^Forwarding from (127\.0\.0\.1:\d+) `)

// Kubectl runs kubectl commands.
type Kubectl struct {
	Namespace string // "" selects the namespace of the current context
}

// Output returns the standard output of a command.
func (k Kubectl) Output(ctx context.Context, args ...string) ([]byte, error) {
	cmd, stderr := k.command(ctx, args...)

	out, err := cmd.Output()
	if err != nil {
		return nil, failure(ctx, cmd, stderr, err)
	}

	return out, nil
}

// Forward calls use with a local address that leads to a port of a pod. Unlike the API server's proxy, a forwarded
// port works where a firewall separates the control plane from the pods.
func (k Kubectl) Forward(ctx context.Context, pod string, port int, use func(addr string)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	cmd, stderr := k.command(ctx, "port-forward", "--address=127.0.0.1", "pod/"+pod, fmt.Sprintf(":%d", port))

	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}

	if err != nil {
		return failure(ctx, cmd, stderr, err)
	}

	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		if m := listening.FindStringSubmatch(lines.Text()); m != nil {
			use(m[1])
			cancel()

			_ = cmd.Wait() // it was killed

			return nil
		}
	}

	return failure(ctx, cmd, stderr, cmd.Wait())
}

func (k Kubectl) command(ctx context.Context, args ...string) (*exec.Cmd, *bytes.Buffer) {
	stderr := new(bytes.Buffer)

	cmd := exec.CommandContext(ctx, "kubectl", args...)
	cmd.Stderr, cmd.WaitDelay = stderr, pipeDelay

	if k.Namespace != "" {
		cmd.Args = append(cmd.Args, "--namespace="+k.Namespace)
	}

	return cmd, stderr
}

func failure(ctx context.Context, cmd *exec.Cmd, stderr *bytes.Buffer, err error) error {
	err = cmp.Or(ctx.Err(), err)

	return fmt.Errorf("kubectl %s: %s", cmd.Args[1], cmp.Or(strings.TrimSpace(stderr.String()), fmt.Sprint(err)))
}
