package api

import (
	"context"
	"errors"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/calls/outbox"
	"github.com/segue-cluster/segue/node/internal/core/deadletter"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// DeadSendersResponse is the wire format of the response to [OpDeadSenders].
type DeadSendersResponse struct {
	Processes []string         `msgpack:"p"`
	Waiting   []outbox.Waiting `msgpack:"w,omitempty"` // messages that their receiver keeps refusing
}

// narrow removes the senders and the waiting messages that a filter excludes.
func (a *DeadSendersResponse) narrow(f *deadletter.Filter) {
	a.Processes = slices.DeleteFunc(a.Processes, func(name string) bool { return !f.Sender(name) })
	a.Waiting = slices.DeleteFunc(a.Waiting, func(w outbox.Waiting) bool {
		return !f.Sender(w.Sender) || !f.Failure(w.Receiver, w.Message, w.Reason)
	})
}

// OpDeadSenders is answered by [Backend.ServeDeadSenders].
const OpDeadSenders = peer.Op[deadletter.Filter, DeadSendersResponse](peer.MethodDeadSenders)

// ServeDeadSenders returns one page, ordered by address, of the local processes with dead letters or waiting
// messages that match f.
func (b *Backend) ServeDeadSenders(_ context.Context, f *deadletter.Filter) (*DeadSendersResponse, error) {
	held, all := b.Host.DeadLetters.All(), DeadSendersResponse{Waiting: b.Outbox.Waiting()}
	for addr := range held {
		all.Processes = append(all.Processes, addr.String())
	}

	all.narrow(f)
	slices.Sort(all.Processes)

	a := &DeadSendersResponse{Waiting: all.Waiting[:min(len(all.Waiting), admin.MaxDeadLetters+1)]}

	for i := 0; i < len(all.Processes) && len(a.Processes) <= admin.MaxDeadLetters; i++ {
		addr, _ := segue.ParseAddress(all.Processes[i]) // the string was formatted from an address
		if letters, err := f.Select(held[addr]); err != nil || len(letters) > 0 {
			a.Processes = append(a.Processes, all.Processes[i])
		}
	}

	return a, nil
}

// A deadSearch finds dead letters in the cluster.
type deadSearch struct {
	deadletter.Filter

	b    *Backend
	only string // the one sender, if the request names it
}

// searchDeadLetters returns the search for a validated filter. Kinds and messages may have been renamed, so it
// translates their names to the original ones, which records use.
func (b *Backend) searchDeadLetters(f admin.DeadLetterFilter) *deadSearch {
	s := &deadSearch{b: b}
	s.Reason, s.Withhold = f.Error, f.Error != "" && b.Masks()

	if sender, err := segue.ParseAddress(f.Process); err == nil {
		sender, _ = b.Names.Canonical(sender)
		s.only, s.Prefix = sender.String(), sender.String()
	} else if f.Kind != "" {
		first, _ := b.Names.Canonical(segue.Address{Kind: f.Kind})
		s.Prefix = first.Kind + "/" + f.Prefix
	}

	if f.Handler == "" {
		return s
	}

	s.Messages = []string{f.Handler}

	for _, k := range b.Kinds {
		if h := k.Lookup(f.Handler); h != nil && h.Name != f.Handler {
			s.Messages = append(s.Messages, k.Name+"/"+h.Name)
		}
	}

	return s
}

// nodes returns the nodes that may hold selected letters.
func (s *deadSearch) nodes() (nodes []segue.NodeID) {
	if sender, err := segue.ParseAddress(s.only); err == nil {
		route, _ := s.b.Cluster.Route(segue.ShardOf(sender, s.b.Cluster.Shards()), sender)

		return []segue.NodeID{route.Owner}
	}

	s.b.Cluster.Table(func(t *ownership.Table) {
		for id, m := range t.Members {
			if m.Hosting && !m.Fenced {
				nodes = append(nodes, id)
			}
		}
	})

	return nodes
}

// page returns the first senders in order, and the sender with which the next page begins, if any. With
// an error they are those of the nodes that answered.
func (s *deadSearch) page(ctx context.Context) (page DeadSendersResponse, next string, err error) {
	answers, err := peer.All(ctx, s.nodes(), func(ctx context.Context, _ int, node segue.NodeID) (*DeadSendersResponse, error) {
		return OpDeadSenders.Ask(ctx, s.b.Peers, node, &s.Filter)
	})

	for _, a := range answers {
		if a != nil {
			page.Processes, page.Waiting = append(page.Processes, a.Processes...), append(page.Waiting, a.Waiting...)
		}
	}

	if s.only != "" {
		page.Processes = []string{s.only}
		page.Waiting = slices.DeleteFunc(page.Waiting, func(w outbox.Waiting) bool { return w.Sender != s.only })
	}

	slices.SortFunc(page.Waiting, func(a, b outbox.Waiting) int { return a.Compare(&b) })
	slices.Sort(page.Processes)

	page.Processes = slices.Compact(page.Processes)
	if len(page.Processes) > admin.MaxDeadLetters {
		page.Processes, next = page.Processes[:admin.MaxDeadLetters], page.Processes[admin.MaxDeadLetters]
	}

	return page, next, err
}

// letters reads the selected letters of a sender from its owner.
func (s *deadSearch) letters(ctx context.Context, process string) ([]image.DeadLetter, error) {
	sender, err := segue.ParseAddress(process)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, peer.Timeout)
	defer cancel()

	encoded, err := s.b.Outbox.DeadLetters(ctx, sender)
	if err != nil && (s.only != "" || !errors.Is(err, segue.ErrNotFound)) { // a listed sender may have ended since
		return nil, err
	}

	return s.Select(encoded)
}
