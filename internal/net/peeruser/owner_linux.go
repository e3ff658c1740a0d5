package peeruser

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// The messages of sock_diag(7): inet_diag_sockid, inet_diag_req_v2 and inet_diag_msg.
type (
	socketID struct {
		FromPort, ToPort [2]byte
		From, To         [16]byte
		Interface        uint32
		Cookie           uint64
	}

	request struct {
		Header           unix.NlMsghdr
		Family, Protocol uint8
		_                [6]byte
		ID               socketID
	}

	response struct {
		Header     unix.NlMsghdr
		Errno      int32 // negated; only if the header's type is NLMSG_ERROR
		ID         socketID
		_          [12]byte
		UID, Inode uint32
	}
)

const (
	loopback  = 1 // the device's index in every network namespace; it also matches sockets that are bound to no device
	anyCookie = ^uint64(0)
)

// owner returns the user of the socket that is connected from one address to another. It costs one hash lookup in the
// kernel, whereas /proc/net/tcp would list all sockets.
func owner(from, to netip.AddrPort) (int, error) {
	q := request{Family: unix.AF_INET6, Protocol: unix.IPPROTO_TCP, ID: socketID{Interface: loopback, Cookie: anyCookie}}
	q.Header = unix.NlMsghdr{Len: uint32(binary.Size(q)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}

	if from.Addr().Is4() {
		q.Family = unix.AF_INET
	}

	binary.BigEndian.PutUint16(q.ID.FromPort[:], from.Port())
	binary.BigEndian.PutUint16(q.ID.ToPort[:], to.Port())
	copy(q.ID.From[:], from.Addr().AsSlice())
	copy(q.ID.To[:], to.Addr().AsSlice())

	switch a, err := ask(&q); {
	case err != nil:
		return 0, fmt.Errorf("sock_diag: %w", err)
	case a.Header.Type != unix.SOCK_DIAG_BY_FAMILY:
		return 0, fmt.Errorf("%w (sock_diag: %w)", errNoSocket, unix.Errno(-a.Errno))
	case a.Inode == 0 || a.ID.ToPort != q.ID.ToPort: // a closed socket is reported as root's, and a listener matches if nothing else does
		return 0, errNoSocket
	case a.UID == overflowUser && !mapsAllUsers():
		return 0, fmt.Errorf("user %d stands for every user outside this user namespace", a.UID)
	default:
		return int(a.UID), nil
	}
}

// overflowUser is the ID that the kernel reports for a user that has none in the reader's user namespace.
const overflowUser = 65534

// mapsAllUsers reports whether every user has an ID in this process's user namespace, as on a kernel without those.
func mapsAllUsers() bool {
	ranges, err := os.ReadFile("/proc/self/uid_map")

	return errors.Is(err, fs.ErrNotExist) || slices.Equal(strings.Fields(string(ranges)), []string{"0", "0", "4294967295"})
}

func ask(q *request) (a response, err error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return a, err
	}

	defer func() { _ = unix.Close(fd) }() // nothing is buffered

	b, _ := binary.Append(nil, binary.NativeEndian, q) // cannot fail: the size is fixed
	if _, err := unix.Write(fd, b); err != nil {
		return a, err
	}

	b = make([]byte, binary.Size(a))

	n, err := unix.Read(fd, b) // the kernel has answered during the write
	if err == nil {
		_, err = binary.Decode(b[:n], binary.NativeEndian, &a)
	}

	return a, err
}
