package handoff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
)

// maxBusy limits the turns that [BusyText] lists.
const maxBusy = 3

// BusyText formats the longest-running turns for display.
func BusyText(list []Busy) string {
	words := make([]string, 0, maxBusy+1)
	for _, b := range list[:min(len(list), maxBusy)] {
		words = append(words, b.String())
	}

	if more := len(list) - maxBusy; more > 0 {
		words = append(words, fmt.Sprintf("%d more running", more))
	}

	return strings.Join(words, ", ")
}

func longestFirst(a, b Busy) int {
	return cmp.Or(cmp.Compare(b.For, a.For), strings.Compare(a.Process.String(), b.Process.String()))
}

// Busy returns the turns that are running on this node, longest first.
func (d *Driver) Busy() []Busy {
	var list []Busy

	for i := range d.slots {
		list = append(list, d.BusyIn(segue.ShardID(i), 0)...)
	}

	slices.SortFunc(list, longestFirst)

	return list
}

// BusyIn returns, in no order, the turns of a shard and its quarantined processes that have been running for the
// duration least or longer.
func (d *Driver) BusyIn(shard segue.ShardID, least time.Duration) []Busy {
	s, now := d.slots[shard], d.cfg.Moment().Now
	defer s.lock().Unlock()

	list := s.replica.RunningTurns(now, least)
	for _, x := range s.apart {
		list = append(list, x.replica.RunningTurns(now, least)...)
	}

	return list
}
