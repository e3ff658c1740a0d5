package durable

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/store"
)

// A storedProcess collects the records of one process.
type storedProcess struct {
	addr    segue.Address // zero if the key is damaged
	keys    int
	size    int      // bytes of its values
	head    bool     // it has the first key of its snapshot
	entries [][]byte // the snapshot, then updates
	chunks  map[segue.SessionID][][]byte
	damage  error
}

// add takes the next key and value of the process. The suffix is the part of the key after [headKey], the prefix
// that all keys of the process share.
func (p *storedProcess) add(suffix, value []byte) {
	p.keys++
	p.size += len(value)

	const chunkSuffix = 1 + 8 + 8 + partSize

	switch continues := !bytes.HasSuffix(suffix, make([]byte, partSize)); {
	case len(suffix) == 0:
		p.entries, p.head = append(p.entries, value), true
	case suffix[0] == classPart:
		p.entries = appendPart(p.entries, value, true)
	case suffix[0] == classUpdate:
		p.entries = appendPart(p.entries, value, continues)
	case suffix[0] == classChunk && len(suffix) == chunkSuffix:
		if p.chunks == nil {
			p.chunks = map[segue.SessionID][][]byte{}
		}

		session := segue.SessionID(binary.BigEndian.Uint64(suffix[1:]))
		p.chunks[session] = appendPart(p.chunks[session], value, continues)
	default:
		p.damage = fmt.Errorf("%w: key suffix %q", handoff.ErrEntryFormat, suffix)
	}
}

func appendPart(values [][]byte, part []byte, continues bool) [][]byte {
	if last := len(values) - 1; continues && last >= 0 {
		values[last] = append(values[last], part...)

		return values
	}

	return append(values, part)
}

// replay returns the chain of the process, and the chunks of its snapshot.
func (p *storedProcess) replay(limits *handoff.Limits) (chain *handoff.Chain, chunks [][]byte, err error) {
	chain, err = &handoff.Chain{}, p.damage
	for i := 0; i < len(p.entries) && err == nil; i++ {
		err = chain.Add(p.entries[i], limits)
	}

	return chain, p.chunks[chain.Session], err
}

// read calls yield for each process of a shard, or only for one. It skips chunks that have no snapshot.
func (be *backend) read(ctx context.Context, home segue.ShardID, only segue.Address, yield func(*storedProcess) error) error {
	query := store.Query{Prefix: []byte(processPrefix)}
	if only != (segue.Address{}) {
		query.Prefix = headKey(only)

		be.beginRead()
		defer be.endRead()
	}

	return be.scan(ctx, home, query, yield)
}

// scan is like [backend.read], for the processes that a query selects.
func (be *backend) scan(ctx context.Context, home segue.ShardID, query store.Query, yield func(*storedProcess) error) error {
	var p storedProcess

	finish := func() error {
		if len(p.entries) == 0 && p.damage == nil {
			return nil
		}

		if err := be.checkHead(ctx, home, &p); err != nil {
			return err
		}

		return yield(&p)
	}

	for record, err := range store.All(ctx, boundedReader{be.Store}, home, query) {
		if _, damaged := errors.AsType[*store.DamagedError](err); err != nil && !damaged {
			return err
		}

		addr, suffix, ok := splitKey(record.Key)
		if addr != p.addr {
			if err := finish(); err != nil {
				return err
			}

			p = storedProcess{addr: addr}
		}

		switch {
		case err != nil:
			p.damage = err
		case !ok:
			p.damage = &store.DamagedError{Shard: home, Key: record.Key}
		default:
			p.add(suffix, record.Value)
		}
	}

	return finish()
}

// checkHead marks a process without a snapshot as damaged, if its updates may have been appended to a chain that a rebuild has lost.
func (be *backend) checkHead(ctx context.Context, home segue.ShardID, p *storedProcess) error {
	if headless := !p.head && p.damage == nil; !headless {
		return nil
	}

	holed, err := be.holed(ctx, home)
	if holed {
		p.damage = &store.DamagedError{Shard: home, Key: headKey(p.addr)}
	}

	return err
}

// readOne returns the chain of one process.
func (be *backend) readOne(ctx context.Context, home segue.ShardID, addr segue.Address) (chain *handoff.Chain, chunks [][]byte, err error) {
	err = be.read(ctx, home, addr, func(p *storedProcess) (err error) {
		chain, chunks, err = p.replay(be.Host.LimitsOf(addr.Kind))

		return err
	})
	if err == nil && (chain == nil || len(chain.Records) == 0) {
		err = fmt.Errorf("%s: %w", addr, store.ErrNotFound)
	}

	return chain, chunks, err
}

// A boundedReader gives each call of a scan its own deadline.
type boundedReader struct{ store.Reader }

// Get reads one key, within attemptTimeout.
func (r boundedReader) Get(ctx context.Context, shard segue.ShardID, key []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()

	return r.Reader.Get(ctx, shard, key)
}

// Scan reads one page, within attemptTimeout.
func (r boundedReader) Scan(ctx context.Context, shard segue.ShardID, q store.Query) (store.Page, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()

	return r.Reader.Scan(ctx, shard, q)
}

// marker reads the key that says whether the stored copy of a shard is complete. A damaged marker or a holed
// shard counts as incomplete, which is reported as a loss unless it is repaired.
func (be *backend) marker(ctx context.Context, shard segue.ShardID) (m handoff.Marker, damaged bool, err error) {
	value, err := boundedReader{be.Store}.Get(ctx, shard, []byte(markerKey))

	if holed, err := be.holed(ctx, shard); holed || err != nil {
		return handoff.MarkerIncomplete, holed, err
	}

	switch _, damaged := errors.AsType[*store.DamagedError](err); {
	case errors.Is(err, store.ErrNotFound):
		return handoff.MarkerAbsent, false, nil
	case damaged:
		return handoff.MarkerIncomplete, true, nil
	case err != nil:
		return handoff.MarkerAbsent, false, err
	case len(value) != 1 || handoff.Marker(value[0]) > handoff.MarkerComplete:
		return handoff.MarkerAbsent, false, fmt.Errorf("%w: marker %q", handoff.ErrEntryFormat, value)
	}

	return handoff.Marker(value[0]), false, nil
}
