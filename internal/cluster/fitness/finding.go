package fitness

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// Part says what is slow. The values are part of the wire format, and labels of a metric.
type Part string

// The parts.
const (
	CPU     Part = "cpu"     // the processors of one node
	Disk    Part = "disk"    // the disk of one node
	Disks   Part = "disks"   // most disks, of which Node has the slowest
	Network Part = "network" // most links of one node
	Link    Part = "link"    // the link between Node and Peer
)

// A Finding names a slow part. It is part of the wire format.
type Finding struct {
	Part  Part          `msgpack:"p"`
	Node  segue.NodeID  `msgpack:"n"`
	Peer  segue.NodeID  `msgpack:"o"`
	Time  time.Duration `msgpack:"t"`
	Usual time.Duration `msgpack:"u"` // the time that it was compared with
	// For [Disks], Slow of Measured disks are slow.
	Slow     int `msgpack:"s"`
	Measured int `msgpack:"m"`
}

// Describe returns the finding with its remedy, and the operator's next command or "". It takes the names of f.Node and
// f.Peer, and whether the former is draining or cannot own shards.
func (f Finding) Describe(node, peer string, drained bool) (text, command string) {
	times := rounded(f.Time) + " instead of " + rounded(f.Usual)

	relief, command := ", and drain the node if that lasts", "segue drain "+phrase.Argument(node)
	if drained {
		relief, command = " (the node already takes no shards)", ""
	}

	switch f.Part {
	case CPU:
		return fmt.Sprintf("%s is short of CPU: goroutines wait %s; look for busy processes, then raise its CPU limit or add nodes",
			node, times), "segue top"
	case Disk:
		return fmt.Sprintf("the disk of %s is slow: syncs take %s; check its volume%s", node, times, relief), command
	case Disks:
		return fmt.Sprintf("disks are slow on %d of %s: syncs take %s on %s; give the volumes more IOPS, because a drain would not help",
			f.Slow, phrase.Plural(f.Measured, "measured node", "measured nodes"), rounded(f.Time), node), ""
	case Network:
		return fmt.Sprintf("the network of %s is slow: round trips take %s; check its machine's link%s", node, times, relief), command
	case Link:
		return fmt.Sprintf("the link between %s and %s is slow: round trips take %s; check the route, or drain one of the two",
			node, peer, times), ""
	}

	return fmt.Sprintf("%s is slow (%s): %s", node, f.Part, times), "" // a part that only a later version knows
}

func rounded(d time.Duration) string {
	return max(d.Round(time.Millisecond), time.Millisecond).String()
}
