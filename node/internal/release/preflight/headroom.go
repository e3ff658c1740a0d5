package preflight

import (
	"context"
	"fmt"
	"os"
	"runtime"
	runtimemetrics "runtime/metrics"
	"strings"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// A rollout moves all state to nodes that may have less memory, and during the bake both releases hold it. A node
// that runs out of memory is killed, so the operator is warned if the state seems not to fit.

// The bodies of [OpHeadroom]. They are part of the wire format.
type (
	// HeadroomRequest asks a node for its memory usage.
	HeadroomRequest struct{}
	// A HeadroomResponse describes a node's resources. Memory is in bytes.
	HeadroomResponse struct {
		Used uint64 `msgpack:"u"` // mostly state; without a limit, the live heap
		Free uint64 `msgpack:"f"` // available memory; 1 for none, 0 if unknown
		Own  bool   `msgpack:"o"` // Free is not shared with other nodes on the machine
		CPUs int    `msgpack:"c"` // GOMAXPROCS
	}
)

// OpHeadroom is answered by [Checker.ServeHeadroom].
const OpHeadroom = peer.Op[HeadroomRequest, HeadroomResponse](peer.MethodHeadroom)

// ServeHeadroom answers how much memory this node has.
func (pf *Checker) ServeHeadroom(context.Context, *HeadroomRequest) (*HeadroomResponse, error) {
	live := []runtimemetrics.Sample{{Name: "/gc/heap/live:bytes"}}
	runtimemetrics.Read(live)

	a := &HeadroomResponse{Used: live[0].Value.Uint64(), Free: machineMemory("/proc/meminfo"), CPUs: runtime.GOMAXPROCS(0)}

	u := pf.Memory.Usage()
	if u.Limit > 0 {
		a.Used = u.Used
	}

	if u.Limit > 0 && (a.Free == 0 || u.Free() < a.Free) {
		a.Free, a.Own = max(u.Free(), 1), true
	}

	return a, nil
}

// machineMemory returns the bytes that programs can still get without swapping, 0 if the
// system does not say.
func machineMemory(meminfo string) uint64 {
	b, err := os.ReadFile(meminfo)
	if err != nil {
		return 0
	}

	for line := range strings.Lines(string(b)) {
		var kib uint64
		if _, err := fmt.Sscanf(line, "MemAvailable: %d kB", &kib); err == nil {
			return kib << 10
		}
	}

	return 0
}

// Fits reports whether nothing suggests that the nodes of a release lack the memory for all shards.
func (pf *Checker) Fits(ctx context.Context, release string) bool {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	from, to := pf.Peers.SplitByRelease(release)

	return len(to) > 0 && pf.headroomWarning(ctx, from, to) == ""
}

// headroomWarning returns a warning if the sources use more memory than the targets have free, or would have
// after the loss of one. It returns "" if the state fits or a figure is unknown.
func (pf *Checker) headroomWarning(ctx context.Context, from, to []ownership.Member) string {
	ask := func(ctx context.Context, _ int, m ownership.Member) (*HeadroomResponse, error) {
		return OpHeadroom.Ask(ctx, pf.Peers, m.Node, &HeadroomRequest{})
	}

	old, err := peer.All(ctx, from, ask)
	if err != nil {
		return ""
	}

	next, err := peer.All(ctx, to, ask)
	if err != nil {
		return ""
	}

	hosts := make([]string, len(to))
	for i := range to {
		hosts[i] = to[i].Host
	}

	need, free, known := sumHeadroom(old, next, hosts)
	spare := free - largestOwn(next)

	switch {
	case !known, need <= spare, need <= free && len(next) == 1:
		return ""
	case need <= free:
		return fmt.Sprintf("release %s may not absorb the loss of a node: the source nodes use %d MiB of memory, and its other nodes "+
			"have %d MiB free; start one more, or give them more memory", to[0].Release, need/mebibyte, spare/mebibyte)
	}

	return fmt.Sprintf("the source nodes use %d MiB of memory, but the nodes of release %s have only %d MiB free: give them more "+
		"memory, or start more of them", need/mebibyte, to[0].Release, free/mebibyte)
}

// largestOwn returns the most free memory that would be lost with one node.
func largestOwn(nodes []*HeadroomResponse) (most uint64) {
	for _, a := range nodes {
		if a.Own {
			most = max(most, a.Free)
		}
	}

	return most
}

// sumHeadroom returns the memory that the old nodes use and that the next nodes have free. Each hosts[i] names the
// machine of next[i], so that the free memory of a machine with several nodes counts once.
func sumHeadroom(old, next []*HeadroomResponse, hosts []string) (need, free uint64, known bool) {
	shared := map[string]uint64{}

	for _, a := range old {
		need += a.Used
	}

	for i, a := range next {
		switch {
		case a.Free == 0:
			return 0, 0, false
		case a.Own:
			free += a.Free
		default:
			shared[hosts[i]] = max(shared[hosts[i]], a.Free)
		}
	}

	for _, f := range shared {
		free += f
	}

	return need, free, true
}
