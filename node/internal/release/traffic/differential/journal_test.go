package differential_test

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	tick = time.Second
	// Times are compared in slots, which are long enough to hide the link's latency.
	slot = tick / 4
)

// A topic says what an event is about.
type topic string

const (
	// The handler's topics.
	topicRequest topic = "request"
	topicRead    topic = "read"
	topicCorrupt topic = "corrupt" // a read has returned what the client has not sent; no exception hides that
	topicWrite   topic = "write"
	topicContext topic = "context"
	topicControl topic = "control"
	topicPush    topic = "push"
	topicKeys    topic = "keys"
	topicType    topic = "type"

	// The client's topics.
	topicHeader topic = "header"
	topicBytes  topic = "bytes" // how much of the body has arrived
	topicEnd    topic = "end"
	topicReuse  topic = "reuse" // whether the connection serves another request
)

// An event is something that the client or the handler has observed.
type event struct {
	At    time.Duration
	Topic topic
	Text  string
}

// String implements [fmt.Stringer].
func (e event) String() string { return fmt.Sprintf("%v %s: %s", e.At, e.Topic, e.Text) }

// A journal collects the events of one party. It is safe for concurrent use.
type journal struct {
	began time.Time

	mu     sync.Mutex
	events []event
}

func (j *journal) now() time.Duration { return time.Since(j.began) }

func (j *journal) sleepUntil(at time.Duration) { time.Sleep(at - j.now()) }

// note adds an event. Of the counts of bytes in one slot, it keeps the last.
func (j *journal) note(t topic, text string) {
	j.mu.Lock()
	defer j.mu.Unlock()

	e := event{j.now().Truncate(slot), t, text}

	if last := len(j.events) - 1; t == topicBytes && last >= 0 && j.events[last].Topic == t && j.events[last].At == e.At {
		j.events = j.events[:last]
	}

	j.events = append(j.events, e)
}

func (j *journal) all() []event {
	j.mu.Lock()
	defer j.mu.Unlock()

	return slices.Clone(j.events)
}

// An outcome is all that was observed in one run of a scenario.
type outcome struct {
	Client  []event
	Handler []event
	Socket  []event // the failures on the server's socket, which are not compared
	Runs    int     // how often the handler ran; Handler has the events of the first run
}
