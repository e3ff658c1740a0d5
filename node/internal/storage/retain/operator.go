package retain

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

const readsAtOnce = 4

// The bodies of [OpRetained]. They are part of the wire format.
type (
	// A Request reads or discards a file. Without a path, it lists the files.
	Request struct {
		Path    string `msgpack:"p"`
		Offset  int64  `msgpack:"o"`
		Discard bool   `msgpack:"d"`
	}
	// A Response has the list, or the next bytes of the file.
	Response struct {
		Files   []File            `msgpack:"f"`
		Bytes   []byte            `msgpack:"b"`
		Shelved map[string]uint64 `msgpack:"s,omitempty"` // set together with Files; see [Config].Shelved
	}
)

// OpRetained is answered by [Service.Serve].
const OpRetained = peer.Op[Request, Response](peer.MethodRetained)

// Serve answers a node that acts for an operator.
func (s *Service) Serve(_ context.Context, q *Request) (*Response, error) {
	var a Response
	if q.Path == "" {
		a.Shelved = s.Shelved()
	}

	here := s.origin()

	for _, f := range s.list() {
		switch {
		case q.Path == "":
			a.Files = append(a.Files, f.listed(&here))
		case q.Path != f.Path:
		case q.Discard:
			return &a, s.remove(&f, disposal.Judge(disposal.Evidence{Consented: true}))
		default:
			b, err := bulk.ReadPart(f.Path, q.Offset)

			return &Response{Bytes: b}, err
		}
	}

	if q.Path != "" && !q.Discard {
		return nil, fmt.Errorf("%s was deleted meanwhile: %w", q.Path, segue.ErrRetry)
	}

	return &a, nil
}

func (s *Service) ask(ctx context.Context, node segue.NodeID, q *Request) (*Response, error) {
	ctx, cancel := context.WithTimeout(ctx, peer.Timeout)
	defer cancel()

	return OpRetained.Ask(ctx, s.Peers, node, q)
}

// Copies implements [httpapi.Copies].
func (s *Service) Copies(ctx context.Context) admin.Copies {
	copies, all := s.survey(ctx)
	for i := range copies {
		all.Copies = append(all.Copies, copies[i].Copy)
	}

	return all
}

// survey returns the copies of all members, newest first, and the other fields of their list.
func (s *Service) survey(ctx context.Context) (copies []listing, all admin.Copies) {
	var members []ownership.Member

	s.Cluster.Table(func(t *ownership.Table) {
		for _, m := range t.Members {
			if m.Durable || (m.Hosting && !m.Fenced) {
				members = append(members, m)
			}
		}
	})

	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	answers, _ := peer.All(ctx, members, func(ctx context.Context, _ int, m ownership.Member) (*Response, error) {
		if m.Fenced {
			return nil, segue.ErrFenced
		}

		return s.ask(ctx, m.Node, &Request{})
	})

	for i, a := range answers {
		if a == nil {
			all.Unreachable = append(all.Unreachable, members[i].Name)
		} else {
			copies = append(copies, group(&members[i], a.Files)...)
			all.Shelved = append(all.Shelved, shelvedOn(&members[i], a.Shelved)...)
		}
	}

	slices.SortFunc(all.Shelved, func(a, b admin.Shelved) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Node, b.Node)) })
	slices.Sort(all.Unreachable)
	rank(copies)

	// Sort by position. The time of writing decides only between copies that their positions do not order.
	slices.SortFunc(copies, func(a, b listing) int { return cmp.Or(b.Written.Compare(a.Written), cmp.Compare(a.ID, b.ID)) })
	newestFirst(copies, func(c *listing) positions { return c.positions })

	return copies, all
}

func shelvedOn(m *ownership.Member, kinds map[string]uint64) (list []admin.Shelved) {
	for kind, n := range kinds {
		list = append(list, admin.Shelved{Kind: kind, Node: m.Name, Processes: n})
	}

	return list
}

// group returns the copies that the files of a member form.
func group(m *ownership.Member, files []File) (copies []listing) {
	slices.SortFunc(files, func(a, b File) int { return cmp.Or(cmp.Compare(a.copyID(), b.copyID()), b.Written.Compare(a.Written)) })

	for _, f := range files {
		if len(copies) == 0 || f.copyID() != copies[len(copies)-1].ID {
			copies = append(copies, listing{ID: f.copyID(), Node: m.Name, NodeID: m.Node, Written: f.Written})
		}

		c := &copies[len(copies)-1]
		c.files = append(c.files, f)
	}

	for i := range copies {
		c := &copies[i]
		c.positions = positions{}
		newestFirst(c.files, (*File).positions)

		for _, f := range c.files {
			c.Files = append(c.Files, f.Path)
			c.Bytes += uint64(f.Bytes)

			for id, p := range f.positions() {
				c.positions[id] = c.positions[id].Latest(p)
			}
		}
	}

	return copies
}

func (s *Service) find(ctx context.Context, id string) (listing, error) {
	copies, all := s.survey(ctx)
	if i := slices.IndexFunc(copies, func(c listing) bool { return c.ID == id }); i >= 0 {
		return copies[i], nil
	}

	advice := `see "segue losses copies"`
	if len(all.Unreachable) > 0 {
		advice = "no answer came from " + strings.Join(all.Unreachable, ", ")
	}

	return listing{}, fmt.Errorf("no running node has the copy %q; %s: %w", id, advice, segue.ErrRefused)
}

// DiscardCopy implements [httpapi.Copies].
func (s *Service) DiscardCopy(ctx context.Context, id string) (admin.Copy, error) {
	c, err := s.find(ctx, id)
	for i := 0; i < len(c.Files) && err == nil; i++ {
		_, err = s.ask(ctx, c.NodeID, &Request{Path: c.Files[i], Discard: true})
	}

	return c.Copy, err
}

// FetchCopy implements [httpapi.Copies]. A process in several files comes from the one with the newest position.
func (s *Service) FetchCopy(ctx context.Context, id string, open func(backupfile.Header) (*backupfile.Writer, error)) error {
	c, err := s.find(ctx, id)
	if err != nil {
		return err
	}

	header := backupfile.Header{ID: rand.Text(), Started: c.Written}

	s.Cluster.Table(func(t *ownership.Table) { header.Cluster = t.Cluster })

	out, err := open(header)
	if err != nil {
		return err
	}

	seen := map[segue.Address]bool{}

	for _, next := range passes(c.files) {
		in := bulk.OpenRemote(ctx, readsAtOnce, func(ctx context.Context, offset int64) ([]byte, error) {
			a, err := s.ask(ctx, c.NodeID, &Request{Path: next.path, Offset: offset})
			if err != nil {
				return nil, err
			}

			return a.Bytes, nil
		})

		err := backupfile.Each(in, func(p backupfile.Process) error {
			if seen[p.Address] || slices.Contains(next.later, segue.ShardOf(p.Address, s.Cluster.Shards())) {
				return nil
			}

			seen[p.Address] = true

			return out.Add(p)
		})

		in.Close()

		if err != nil {
			return fmt.Errorf("%s on %s: %w", next.path, c.Node, err)
		}
	}

	return out.Close()
}
