package api

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/deadletter"
	"github.com/segue-cluster/segue/node/internal/image"
	"github.com/segue-cluster/segue/node/internal/outbox"
	"github.com/segue-cluster/segue/node/internal/peer"
)

// DeadSendersResponse answers [peer.MethodDeadSenders]. It is wire.
type DeadSendersResponse struct {
	Processes []string         `msgpack:"p"`
	Waiting   []outbox.Waiting `msgpack:"w,omitempty"` // not from Segue 0.2.0
}

// ServeDeadSenders lists the local processes that hold dead letters or waiting messages.
func (b *Backend) ServeDeadSenders(context.Context, *struct{}) (*DeadSendersResponse, error) {
	var names []string
	for addr := range b.Host.DeadLetters.All() {
		names = append(names, addr.String())
	}

	slices.Sort(names)

	waiting := b.Outbox.Waiting()

	return &DeadSendersResponse{
		Processes: names[:min(len(names), admin.MaxDeadLetters+1)], Waiting: waiting[:min(len(waiting), admin.MaxDeadLetters+1)],
	}, nil
}

// listDeadLetters adds the dead letters of one process to a listing.
func (b *Backend) listDeadLetters(ctx context.Context, process string, to *admin.DeadLetters) error {
	sender, err := segue.ParseAddress(process)
	if err != nil {
		return err
	}

	sender, _ = b.Names.Canonical(sender)

	ctx, cancel := context.WithTimeout(ctx, peer.Timeout)
	defer cancel()

	raw, err := b.Outbox.DeadLetters(ctx, sender)
	if err != nil {
		return err
	}

	letters, err := image.DecodeDeadLetters(raw)
	if space := admin.MaxDeadLetters - len(to.Letters); len(letters) > space {
		letters, to.More = letters[:space], true
	}

	for _, d := range letters {
		to.Letters = append(to.Letters, admin.DeadLetter{
			ID: hex.EncodeToString(d.ID[:]), Process: sender.String(), To: d.To, Message: d.Body.Name, Bytes: len(d.Body.Bytes),
			At: time.UnixMilli(d.At).UTC(), Reason: d.Reason,
		})
	}

	return err
}

// deadLetterSenders returns the processes that may hold dead letters, and the waiting messages. With
// an error they are those of the nodes that answered.
func (b *Backend) deadLetterSenders(ctx context.Context) (names []string, waiting []outbox.Waiting, err error) {
	var nodes []segue.NodeID

	b.Cluster.Table(func(t *ownership.Table) {
		for id, m := range t.Members {
			if m.Hosting && !m.Fenced {
				nodes = append(nodes, id)
			}
		}
	})

	answers, err := peer.All(ctx, nodes, func(ctx context.Context, _ int, id segue.NodeID) (*DeadSendersResponse, error) {
		return peer.Ask[DeadSendersResponse](ctx, b.Peers, id, peer.MethodDeadSenders, &struct{}{})
	})

	for _, a := range answers {
		if a != nil {
			names, waiting = append(names, a.Processes...), append(waiting, a.Waiting...)
		}
	}

	slices.Sort(names)
	slices.SortFunc(waiting, func(a, b outbox.Waiting) int { return a.Compare(&b) })

	return slices.Compact(names), waiting, err
}

// listWaiting adds waiting messages to a listing.
func listWaiting(waiting []outbox.Waiting, to *admin.DeadLetters) {
	if len(waiting) > admin.MaxDeadLetters {
		waiting, to.More = waiting[:admin.MaxDeadLetters], true
	}

	for _, w := range waiting {
		to.Waiting = append(to.Waiting, admin.WaitingMessages{
			Process: w.Sender, To: w.Receiver, Message: w.Message, Count: w.Count, Since: time.UnixMilli(w.Since).UTC(), Reason: w.Reason,
		})
	}
}

// DeadLetters implements [httpapi.DeadLetterQueue].
func (b *Backend) DeadLetters(ctx context.Context, process string) (list admin.DeadLetters, err error) {
	if process != "" {
		return b.deadLettersOf(ctx, process)
	}

	senders, waiting, err := b.deadLetterSenders(ctx)
	if err != nil {
		list.Errors = append(list.Errors, err.Error())
	}

	for i, sender := range senders {
		if list.More = list.More || i == admin.MaxDeadLetters || ctx.Err() != nil; list.More {
			break
		}

		if err := b.listDeadLetters(ctx, sender, &list); err != nil && !errors.Is(err, segue.ErrNotFound) {
			list.Errors = append(list.Errors, err.Error())
		}
	}

	listWaiting(waiting, &list)

	return list, nil
}

// deadLettersOf lists the dead letters and waiting messages of one sender.
func (b *Backend) deadLettersOf(ctx context.Context, process string) (list admin.DeadLetters, err error) {
	if err := b.listDeadLetters(ctx, process, &list); err != nil {
		return list, err
	}

	sender, _ := segue.ParseAddress(process) // it was just listed
	sender, _ = b.Names.Canonical(sender)
	route, _ := b.Cluster.Route(segue.ShardOf(sender, b.Cluster.Shards()), sender)

	ctx, cancel := context.WithTimeout(ctx, peer.Timeout)
	defer cancel()

	if a, err := peer.Ask[DeadSendersResponse](ctx, b.Peers, route.Owner, peer.MethodDeadSenders, &struct{}{}); err != nil {
		list.Errors = append(list.Errors, err.Error())
	} else {
		list.More = list.More || len(a.Waiting) > admin.MaxDeadLetters
		listWaiting(slices.DeleteFunc(a.Waiting, func(w outbox.Waiting) bool { return w.Sender != sender.String() }), &list)
	}

	return list, nil
}

// ResolveDeadLetters implements [httpapi.DeadLetterQueue].
func (b *Backend) ResolveDeadLetters(
	ctx context.Context, action admin.DeadLetterAction, r admin.DeadLetterRequest,
) (admin.DeadLetterResult, error) {
	sender, err := segue.ParseAddress(r.Process)
	if err != nil {
		return admin.DeadLetterResult{}, err
	}

	sender, _ = b.Names.Canonical(sender)
	edit := deadletter.Edit{All: r.All, Discard: action == admin.DiscardDeadLetters}

	for _, text := range r.IDs {
		id, err := hex.DecodeString(text)
		if err != nil || len(id) != len(handoff.ClientID{}) {
			return admin.DeadLetterResult{}, fmt.Errorf("dead letter ID %q: want 32 hexadecimal digits: %w", text, segue.ErrBadRequest)
		}

		edit.IDs = append(edit.IDs, handoff.ClientID(id))
	}

	// Unlike a write, a read fails for a process that does not exist.
	if _, err := b.Outbox.DeadLetters(ctx, sender); err != nil {
		return admin.DeadLetterResult{}, err
	}

	done, err := b.Outbox.EditDeadLetters(ctx, sender, &edit)

	return admin.DeadLetterResult{Count: done.Changed, Left: done.Left}, err
}
