package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

const (
	surveyTimeout = 2 * time.Second
	askTimeout    = 10 * time.Second
	readsAtOnce   = 2
	// Each read for a copy waits for copyRest, which limits it to 25 MiB/s, unless a draining node may be waiting for copies.
	copyRest = 20 * time.Millisecond
)

// The bodies of [OpArchive]. They are part of the wire format.
type (
	// A Request has at most one field set. Without any, it asks for the node's holdings.
	Request struct {
		Read   *Read  `msgpack:"r,omitempty"`
		Verify string `msgpack:"v,omitempty"` // the ID of a backup that the node deletes if it is damaged
		Take   *Order `msgpack:"t,omitempty"`
		Yield  bool   `msgpack:"y,omitempty"` // give up any scheduled or early backup
	}
	// A Read asks for a part of a backup.
	Read struct {
		ID     string `msgpack:"i"`
		Offset int64  `msgpack:"o"`
		Pin    bool   `msgpack:"p"` // an operator reads it
	}
	// A Response answers a [Request].
	Response struct {
		Holdings Holdings `msgpack:"h"`
		Bytes    []byte   `msgpack:"b"`
		Progress Progress `msgpack:"p"`
	}
)

// OpArchive is answered by [Keeper.Serve].
const OpArchive = peer.Op[Request, Response](peer.MethodArchive)

// Serve answers another node, or this one.
func (k *Keeper) Serve(ctx context.Context, q *Request) (a *Response, err error) {
	select {
	case <-k.opened:
	case <-ctx.Done():
		return nil, fmt.Errorf("the node has not listed its backups yet: %w", segue.ErrRetry)
	}

	a = &Response{}

	switch {
	case q.Take != nil:
		a.Progress, err = k.serveTake(ctx, q.Take)
	case q.Yield:
		if cancel := k.yielding.Load(); cancel != nil {
			(*cancel)(errYielded)
		}
	case q.Read != nil:
		a.Bytes, err = k.serveRead(ctx, q.Read)
	case q.Verify != "":
		if f, missing := k.dir.find(q.Verify); missing == nil {
			err = k.dir.discardIfDamaged(ctx, &f)
		}
	default:
		a.Holdings = Holdings{Keeps: k.Keep > 0, Every: k.Every, Keep: k.Keep, MaxAge: k.MaxAge, Pinned: k.dir.pins()}
		a.Holdings.Scheduled = k.yielding.Load() != nil
		a.Holdings.Files, a.Holdings.Room = k.dir.holdings()
	}

	return a, err
}

func (k *Keeper) serveRead(ctx context.Context, q *Read) ([]byte, error) {
	f, err := k.dir.find(q.ID)
	if err != nil {
		return nil, err
	}

	if q.Pin {
		k.dir.pin(f.ID)
	}

	k.partsRead.Add(1)

	return offload(ctx, func() ([]byte, error) { return bulk.ReadPart(k.dir.path(f.name()), q.Offset) })
}

func (k *Keeper) ask(ctx context.Context, node segue.NodeID, q *Request) (*Response, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	if node == k.Cluster.ID() { // the scope of an order may exceed the limits of a peer request
		return k.Serve(ctx, q)
	}

	return OpArchive.Ask(ctx, k.Peers, node, q)
}

// survey asks all hosts for their holdings.
func (k *Keeper) survey(ctx context.Context) *survey {
	members := k.hosts()

	limited, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()

	answers, _ := peer.All(limited, members, func(ctx context.Context, _ int, m ownership.Member) (*Response, error) {
		return k.ask(ctx, m.Node, &Request{})
	})

	s := &survey{}

	for i, a := range answers {
		if a == nil {
			s.unreachable = append(s.unreachable, members[i])
		} else {
			s.holders = append(s.holders, holder{members[i], a.Holdings})
		}
	}

	if ctx.Err() == nil {
		k.latest.Store(s)
	}

	return s
}

// hosts returns the unfenced hosts, sorted by ID.
func (k *Keeper) hosts() (members []ownership.Member) {
	k.Cluster.Table(func(t *ownership.Table) {
		for _, m := range t.Members {
			if m.Hosting && !m.Fenced {
				members = append(members, m)
			}
		}
	})

	slices.SortFunc(members, func(a, b ownership.Member) int { return strings.Compare(a.Node.String(), b.Node.String()) })

	return members
}

// A source is a backup with the nodes that hold it. All copies have the same bytes.
type source struct {
	File

	holders []*holder
	pin     bool
}

// sourceOf prefers this node's own copy.
func (k *Keeper) sourceOf(s *survey, f *File, pin bool) *source {
	from := &source{File: *f, holders: s.holdersOf(f.ID), pin: pin}
	if i := slices.IndexFunc(from.holders, func(h *holder) bool { return h.Node == k.Cluster.ID() }); i > 0 {
		from.holders[0], from.holders[i] = from.holders[i], from.holders[0]
	}

	return from
}

// read passes a backup to use. If a node fails, the rest comes from the next one. If a copy is damaged, use is called again with another.
func (k *Keeper) read(ctx context.Context, from *source, use func(*bulk.RemoteFile) error) error {
	for {
		in := k.open(ctx, from)
		err := use(in)

		in.Close()

		if !errors.Is(err, backupfile.ErrDamaged) {
			return err
		}

		_, _ = k.ask(ctx, from.holders[0].Node, &Request{Verify: from.ID}) // otherwise the next reader asks again

		if len(from.holders) == 1 {
			return fmt.Errorf("backup %s on %s: %s; use another one: %w", from.ID, from.holders[0].Name, err.Error(), segue.ErrRefused)
		}

		from.holders = from.holders[1:]
	}
}

func (k *Keeper) open(ctx context.Context, from *source) *bulk.RemoteFile {
	var failed atomic.Int32 // how many of the holders

	holders := from.holders

	return bulk.OpenRemote(ctx, readsAtOnce, func(ctx context.Context, offset int64) ([]byte, error) {
		if !from.pin && !slices.ContainsFunc(k.hosts(), func(m ownership.Member) bool { return m.Draining }) {
			clock.Pause(ctx, copyRest)
		}

		for {
			i := failed.Load()

			a, err := k.ask(ctx, holders[i].Node, &Request{Read: &Read{ID: from.ID, Offset: offset, Pin: from.pin}})
			if err == nil {
				return a.Bytes, nil
			}

			if int(i) == len(holders)-1 || ctx.Err() != nil {
				return nil, fmt.Errorf("failed to read backup %s: %w", from.ID, err)
			}

			failed.CompareAndSwap(i, i+1)
		}
	})
}
