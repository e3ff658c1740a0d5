package memlimit

import "fmt"

// A Level is the memory in use, in percent of the limit. It is 0 without a limit.
type Level uint32

// The levels at which the node acts. Each includes the actions of those below.
const (
	Sparing    Level = 10  // arriving states stay packed, which no handler can notice
	Reclaiming Level = 50  // idle states are packed, and the least recently used are passivated
	Urgent     Level = 60  // states are packed after their turns, and all idle processes are passivated
	Recovered  Level = 70  // a node that was Low stays so until it is below this
	Low        Level = 75  // shards and mirrors are declined, and long outboxes push back
	Crowded    Level = 80  // new watchers and followers are refused
	Full       Level = 85  // new processes are refused, and all outboxes push back
	Congested  Level = 90  // mailboxes shrink, and one state is decoded at a time
	Strained   Level = 94  // states that would stay decoded are not decoded, so that the others can still be written
	Exhausted  Level = 95  // calls that write or decode are refused; the remaining memory is a reserve
	Critical   Level = 98  // messages that lengthen a long outbox are delayed
	Spent      Level = 100 // mirrors are given up at their next write
)

// Usage is a memory reading in bytes. A Limit of 0 means no limit.
type Usage struct{ Used, Limit uint64 }

// Level returns the level of the reading, at most 100.
func (u Usage) Level() Level { return Level(min(u.percent(), 100)) }

func (u Usage) percent() float64 {
	if u.Limit == 0 {
		return 0
	}

	return float64(u.Used) * 100 / float64(u.Limit)
}

func (u Usage) plus(bytes uint64) Usage { return Usage{Used: u.Used + bytes, Limit: u.Limit} }

// Free returns how many more bytes of shards a node with this reading accepts.
func (u Usage) Free() uint64 {
	most := u.Limit / 100 * uint64(Low)

	return most - min(most, u.Used)
}

// Capacity returns the usage at which a node with this reading stops creating processes, or 0 without a limit.
func (u Usage) Capacity() uint64 { return u.Limit / 100 * uint64(Full) }

// String formats u for operators.
func (u Usage) String() string { return fmt.Sprintf("%d of %d MiB", u.Used>>20, u.Limit>>20) }
