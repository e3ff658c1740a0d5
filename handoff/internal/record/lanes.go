package record

import "time"

// A lane is remembered for [Retention], even if its node has stopped or has abandoned it after a
// timeout. Evicting it could apply a write twice, so the table grows beyond [Limits].Lanes instead,
// at a bounded rate. See docs/internals/records.md.

const (
	// How long after its last request a lane counts against the limit.
	laneActive = time.Second
	// Each node may use 1/laneShare of the limit, however many lanes other nodes use.
	laneShare = 8
	// The bytes of a lane's ID that hold its type and the incarnation of its node.
	laneOrigin = 9
)

// room reports whether the reply table can take a new client.
func (t *Table) room(c ClientID, now int64, l *Limits) bool {
	if c.Once() {
		return t.roomForID(now, l)
	}

	if int(t.lanes.clients) < l.Lanes {
		return true
	}

	active, own := 0, 0

	for i := range t.entries {
		if e := &t.entries[i]; now-e.At < int64(laneActive) && !e.Client.Once() {
			active++

			if [laneOrigin]byte(e.Client[:]) == [laneOrigin]byte(c[:]) {
				own++
			}
		}
	}

	return active < l.Lanes || own < l.Lanes/laneShare
}

// Overflows reports whether c is a new lane that would take the table beyond its limit.
func (t *Table) Overflows(c ClientID, l *Limits) bool {
	return !c.Once() && int(t.lanes.clients) >= l.Lanes && t.find(c) < 0
}
