package image

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
)

// ErrExited means that a function of a schema has ended its goroutine, as FailNow of a test does.
var ErrExited = errors.New("a schema function called runtime.Goexit")

// Isolate runs f, whose schema functions may panic or end their goroutine.
func Isolate(f func() error) error {
	var wg sync.WaitGroup

	err := ErrExited

	wg.Go(func() {
		defer func() {
			if r := recover(); r != nil {
				err = fmt.Errorf("a function of its schema panicked: %v", r)
			}
		}()

		GrowStack()

		err = f()
	})
	wg.Wait()

	return err
}

// A Sample is a copy of a process for a rehearsal. Of a large state it has only some entries.
type Sample struct {
	Sealed handoff.Sealed
	Record handoff.Record // decoded from Sealed
	Took   time.Duration  // time to encode the sample
}

// Sample copies a process in this release's version.
func (x *Codec) Sample(c *Content, env Envelope) (s Sample, err error) {
	var p *part

	began := time.Now()

	if c.Divides(Local()) && c.isLarge() {
		l := c.kind.Layout
		p = &part{root: l.Root(c.State)}
		l.Adopt(p.root, l.Sample(c.State, sampleEntries).State)
	}

	s.Sealed, err = x.seal(c, Local(), &env, p)
	s.Took = time.Since(began)

	if err == nil {
		s.Record, err = s.Sealed.Record(x.Now())
	}

	return s, err
}

// Transcoded is a record that was decoded and encoded again.
type Transcoded struct {
	Record             handoff.Record
	Bytes              []byte // the encoding of Record
	Decoding, Encoding time.Duration
	Rewriting          time.Duration // to encode it again after a small write
}

// Transcode decodes a record as a node that takes it over would, and encodes it for an audience.
func (x *Codec) Transcode(addr segue.Address, r handoff.Record, to Audience) (t Transcoded, err error) {
	err = Isolate(func() error {
		began := time.Now()

		c, env, err := x.decodeCopy(addr, r, nil)
		if err != nil {
			return err
		}

		t.Decoding = time.Since(began)

		if size := len(r.State); size >= handoff.MinPatched && size <= wire.MaxRecord && !c.HasContainers() {
			env.memo = &schema.Memo{}
		}

		sealed, err := x.EncodeRecord(c, to, env)
		if err != nil {
			return err
		}

		t.Bytes, t.Encoding = sealed.Bytes, time.Since(began)-t.Decoding
		t.Rewriting = x.timeRewrite(c, to, env, t.Encoding)
		t.Record, err = sealed.Record(x.Now())

		return err
	})

	return t, err
}

// timeRewrite returns how long the delta of a small write takes, given the time for a whole record.
func (x *Codec) timeRewrite(c *Content, to Audience, env Envelope, whole time.Duration) time.Duration {
	var p *part

	switch {
	case c.Divides(to):
		p = &part{root: c.kind.Layout.Root(c.State)}
	case env.memo == nil:
		return whole
	}

	began := time.Now()
	env.unhashed = true
	sealed, _ := x.seal(c, to, &env, p) // only the time matters, and the caller has already encoded the whole state
	handoff.FreeRecord(sealed.Bytes)

	return time.Since(began)
}

// Check returns why this release could not serve a record of a kind that it defines.
func (x *Codec) Check(addr segue.Address, r handoff.Record) error {
	return Isolate(func() error {
		c, env, err := x.decodeCopy(addr, r, nil)
		if err != nil {
			return fmt.Errorf("state version %d: %w", r.Schema, err)
		}

		for _, t := range env.Timers { // an unknown message is no error: its timer waits for a release that handles it
			if err := c.kind.CheckTimer(t); err != nil && !errors.Is(err, segue.ErrUnknownMessage) {
				return err
			}
		}

		return nil
	})
}
