package outbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// undefinedGrace is how long a message that no member defines is retried before it becomes a dead letter. The only
// node whose release defines the message may be restarting.
const undefinedGrace = 30 * time.Second

// Waiting describes the messages from one sender to one receiver that are blocked because the receiver keeps
// refusing the first of them. It is part of the wire format.
type Waiting struct {
	Sender   string `msgpack:"s"`
	Receiver string `msgpack:"t"`
	Message  string `msgpack:"m"` // name of the first message
	Count    int    `msgpack:"n"`
	Since    int64  `msgpack:"a"` // the first attempt on this node, in Unix milliseconds
	Reason   string `msgpack:"r"`

	full bool // the receiver has no room
}

// Compare orders by sender and receiver.
func (w *Waiting) Compare(o *Waiting) int {
	return cmp.Or(cmp.Compare(w.Sender, o.Sender), cmp.Compare(w.Receiver, o.Receiver))
}

// A route is a sender and a receiver.
type route struct {
	from segue.Address
	to   string
}

// A waitList holds the routes of this node that are blocked. The zero value is empty.
type waitList struct {
	mu     sync.Mutex // guards routes
	routes map[route]Waiting
}

func (l *waitList) set(r route, w *Waiting) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.routes == nil {
		l.routes = map[route]Waiting{}
	}

	l.routes[r] = *w
}

func (l *waitList) remove(r route) {
	l.mu.Lock()
	defer l.mu.Unlock()

	delete(l.routes, r)
}

// Waiting lists the blocked messages of local processes, ordered by sender and receiver.
func (ob *Service) Waiting() []Waiting {
	ob.waiting.mu.Lock()

	list := make([]Waiting, 0, len(ob.waiting.routes))
	for _, w := range ob.waiting.routes {
		list = append(list, w)
	}

	ob.waiting.mu.Unlock()
	slices.SortFunc(list, func(a, b Waiting) int { return a.Compare(&b) })

	return list
}

// Stalled implements health.Source: it reports the senders that a full receiver holds up.
func (ob *Service) Stalled(context.Context, time.Duration) string {
	list := slices.DeleteFunc(ob.Waiting(), func(w Waiting) bool { return !w.full })
	if len(list) == 0 {
		return ""
	}

	to, _ := segue.ParseAddress(list[0].Receiver) // valid, because the message has reached an owner

	return fmt.Sprintf(`sent messages are waiting for a full process of kind %s; "segue trouble" shows why`, to.Kind)
}

// undefined reports whether a delivery failed for lack of a handler that no other member has either.
func (ob *Service) undefined(o *handoff.Outgoing, err error) bool {
	unserved := errors.Is(err, segue.ErrUnknownMessage) || errors.Is(err, segue.ErrUnknownKind) ||
		errors.Is(err, segue.ErrNotYetServed) || errors.Is(err, segue.ErrKindNotServed)
	if !unserved {
		return false
	}

	to, _ := segue.ParseAddress(o.To) // valid, because the message has reached an owner

	return ob.Catalogs.Nowhere(peer.MessageName(to.Kind, o.Request.Body.Name), schema.Version(o.Request.Body.Version))
}
