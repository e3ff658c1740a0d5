//go:build !linux

package peeruser

import (
	"context"
	"fmt"
	"net/netip"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

const lsofTimeout = 10 * time.Second

// owner returns the user of the socket that is connected from one address to another. It asks lsof, because macOS has no
// stable interface for that outside its C library. Unless it runs as root, lsof lists only the sockets of its own user.
func owner(from, to netip.AddrPort) (int, error) {
	// The result is kept for all requests of the connection, so the end of the first one must not cancel the lookup.
	ctx, cancel := context.WithTimeout(context.Background(), lsofTimeout) //nolint:forbidigo // no request owns the lookup
	defer cancel()

	out, err := exec.CommandContext(ctx, "/usr/sbin/lsof", "-nPw", "-Fun", fmt.Sprint("-iTCP:", from.Port())).Output()
	if err != nil {
		return 0, fmt.Errorf("lsof: %w", err)
	}

	var uid string

	for line := range strings.SplitSeq(string(out), "\n") { // the user of each process precedes the names of its sockets
		if field, ok := strings.CutPrefix(line, "u"); ok {
			uid = field
		} else if line == fmt.Sprintf("n%s->%s", from, to) {
			return strconv.Atoi(uid)
		}
	}

	return 0, errNoSocket
}
