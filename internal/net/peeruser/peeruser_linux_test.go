package peeruser_test

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/segue-cluster/segue/internal/net/peeruser"
)

func TestOnlyTheGivenUserAndRootPass(t *testing.T) {
	t.Parallel()

	user := cmp.Or(os.Geteuid(), 65534) // root passes always, so it opens the socket for another user
	dial := func(addr string) (net.Conn, error) {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()

		if err := unix.Setfsuid(user); err != nil {
			return nil, err
		}
		defer unix.Setfsuid(os.Geteuid())

		return new(net.Dialer).DialContext(t.Context(), "tcp", addr)
	}

	for _, addr := range loopbacks(t) {
		_, server := connect(t, addr, dial)
		if err := peeruser.Check(server, user); err != nil {
			t.Errorf("%s: %v", addr, err)
		}

		if err := peeruser.Check(server, user-1); err == nil || !strings.HasSuffix(err.Error(), fmt.Sprint("belongs to user ", user)) {
			t.Errorf("%s, for another user: %v", addr, err)
		}

		_, server = connect(t, addr, func(addr string) (net.Conn, error) { return new(net.Dialer).DialContext(t.Context(), "tcp", addr) })
		if err := peeruser.Check(server, user-1); (err == nil) != (os.Geteuid() == 0) {
			t.Errorf("%s, for user %d: %v", addr, os.Geteuid(), err)
		}
	}
}
