package takeover

import "golang.org/x/sys/unix"

// peerUser returns the user ID of the process that connected or bound the other end of a socket.
func peerUser(fd int) (uint32, error) {
	c, err := unix.GetsockoptXucred(fd, unix.SOL_LOCAL, unix.LOCAL_PEERCRED)
	if err != nil {
		return 0, err
	}

	return c.Uid, nil
}
