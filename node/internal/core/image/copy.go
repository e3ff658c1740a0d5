package image

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/wire"
)

const (
	largeState    = 128 << 10 // bytes of entries above which a state travels in chunks
	chunkBytes    = 256 << 10 // intended size of a chunk
	lastChunk     = 64 << 10  // bytes that may be left for the cutover at first
	steadyRounds  = 4         // rounds after which that allowance doubles with each round
	maxLastChunk  = 4 << 20   // its maximum, which leaves room in a record for the other fields
	maxRounds     = 12        // rounds after which the process is throttled
	sampleEntries = 16        // entries from which the size of a container is estimated
)

// Divides reports whether the state, which it loads, can reach the audience as chunks and deltas.
func (c *Content) Divides(to Audience) bool {
	return to.AcceptsChunks(c.kind) && c.Load() == nil && c.State != nil
}

// needsChunks reports whether a loaded state must travel in chunks: if it is large, or if its entries are or have
// been converted between schema versions. Only chunks can carry a residue for each entry.
func (c *Content) needsChunks(to Audience) bool { return c.convertsEntries(to) || c.isLarge() }

func (c *Content) convertsEntries(to Audience) bool {
	plan, l := to.Plan(c.kind.Name), c.kind.Layout

	return (plan.LocalHead != plan.PeerHead && l.Entries(c.State) > 0) || len(c.foreign()) > 0 || l.Lefts(section.Piece{State: c.State})
}

// isLarge estimates the size of a state from some of its entries.
func (c *Content) isLarge() bool {
	all := c.kind.Layout.Entries(c.State)
	if all == 0 {
		return false
	}

	some := c.kind.Layout.Sample(c.State, sampleEntries)
	b, err := c.kind.State.EncodeAs(&schema.Ctx{Share: schema.Entries}, some.State, c.kind.State.Head())

	return err != nil || len(b)/some.Entries*all > largeState
}

// A Copy encodes a large state in chunks. Turns may run between its calls, and during Write. It
// works in rounds, each of which sends the entries that changed during the one before.
type Copy struct {
	Throttled bool // the process changes faster than it is sent, so its turns must wait for chunks
	Stopped   bool // even that does not suffice, so they must wait until all is sent

	writer  chunkWriter
	limit   int // maximum size of a chunk, in bytes
	session segue.SessionID
	began   time.Time
	state   any
	foreign map[string][]byte // entries of unknown containers that are not written yet

	hash           segue.Digest // hash of the chunks so far
	entries, bytes int          // written so far
	round          int
	left, of       int // entries until the end of the round, and at its start
	waiting        int // changed entries that remained after the last call of Next
}

func newCopy(w chunkWriter, state any, foreign map[string][]byte) *Copy {
	w.kind.Layout.Follow(state, true)

	return &Copy{writer: w, limit: maxLastChunk, began: time.Now(), state: state, foreign: foreign}
}

// Copy returns the copy of a process for a session, and starts one if there is none or the state
// was replaced. It returns nil if the process travels as one record.
func (x *Codec) Copy(c *Content, to Audience, session segue.SessionID) *Copy {
	if !c.Divides(to) {
		return nil
	}

	if l := c.large; l != nil && l.out != nil && l.out.session == session && l.out.state == c.State {
		return l.out
	}

	if !c.needsChunks(to) {
		return nil
	}

	o := newCopy(x.newChunkWriter(c.Addr, c.kind, to), c.State, c.foreign())
	o.session, o.limit = session, wire.MaxBulkFrame
	c.large = &large{out: o, foreign: c.foreign()}

	return o
}

// EndCopy stops tracking changes for a copy that is no longer needed.
func (c *Content) EndCopy() {
	if c.large == nil || c.large.in != nil {
		return
	}

	if c.large.out != nil && c.State != nil {
		c.kind.Layout.Unfollow(c.State)
	}

	c.large.out = nil
	if len(c.large.foreign) == 0 || c.State == nil {
		c.large = nil
	}
}

// Backlog returns the number of changed entries, and whether they are all that remains and few
// enough for the cutover.
func (o *Copy) Backlog() (changed int, small bool) {
	changed, all := o.writer.kind.Layout.Waiting(o.state)

	return changed, all && o.Fits(changed)
}

// Fits reports whether a number of changed entries is small enough for the cutover.
func (o *Copy) Fits(changed int) bool {
	allowance := min(lastChunk<<max(o.round-steadyRounds, 0), maxLastChunk)

	return changed == 0 || (o.entries > 0 && changed*(o.bytes/o.entries+1) <= allowance)
}

// Duration predicts how long a number of entries takes to send.
func (o *Copy) Duration(entries int) time.Duration {
	return time.Duration(float64(time.Since(o.began)) * float64(entries) / float64(max(o.entries, 1)))
}

// Next takes the entries for the next chunk, and reports whether it is the last chunk, which belongs in the
// record.
func (o *Copy) Next() (piece section.Piece, last bool, err error) {
	l := o.writer.kind.Layout
	changed, all := l.Waiting(o.state)

	if all && o.left <= 0 {
		o.round++
		if (o.round > 1 && !o.Fits(changed) && changed > o.of*7/10) || o.round == maxRounds {
			o.Throttled, o.Stopped = true, o.Throttled
		}

		o.left, o.of = changed, changed
	}

	if all && o.Fits(changed) {
		piece, err = l.Take(o.state, changed)

		return piece, true, err
	}

	n := o.batch()
	if o.Throttled { // twice the new changes, so that the backlog shrinks
		n = max(n, min(2*(changed-o.waiting), n*(maxLastChunk/chunkBytes)))
	}

	piece, err = l.Take(o.state, n)
	if all {
		o.left -= piece.Entries
	}

	o.waiting = changed - piece.Entries

	return piece, false, err
}

// Take takes the entries for a chunk outside the rounds, while the process is stopped.
func (o *Copy) Take() (section.Piece, error) { return o.writer.kind.Layout.Take(o.state, o.batch()) }

// batch returns the number of entries that fill a chunk.
func (o *Copy) batch() int {
	if o.entries == 0 {
		return sampleEntries
	}

	return max(chunkBytes/(o.bytes/o.entries+1), 1)
}

// Write encodes taken entries as one or more chunks.
func (o *Copy) Write(piece section.Piece) ([][]byte, error) {
	chunks, err := o.writer.encode(piece, o.bytes == 0, o.limit)
	if err == nil {
		o.count(piece.Entries, chunks)
	}

	return chunks, err
}

// WriteForeign encodes the entries that this release cannot read. They never change, so later
// calls return nothing.
func (o *Copy) WriteForeign() ([][]byte, error) {
	if len(o.foreign) == 0 {
		return nil, nil
	}

	chunks, err := o.writer.encodeForeign(o.foreign)
	if err == nil {
		o.foreign = nil
		o.count(0, chunks)
	}

	return chunks, err
}

func (o *Copy) count(entries int, chunks [][]byte) {
	o.entries += entries

	for _, b := range chunks {
		o.bytes += len(b)
		o.hash = handoff.ChainPiece(o.hash, b)
	}
}

// Finish returns the record with the last entries. If they are too large after all, the image has only their
// chunks, and the copy continues.
func (o *Copy) Finish(c *Content, last section.Piece, env Envelope) (Image, error) {
	return o.finish(c, last, env, nil)
}

func (o *Copy) finish(c *Content, last section.Piece, env Envelope, ahead [][]byte) (image Image, err error) {
	w := &o.writer

	chunks, err := w.encode(last, o.bytes == 0, maxLastChunk)
	if err != nil {
		return Image{}, err
	}

	if len(chunks) > 1 {
		o.count(last.Entries, chunks)

		return Image{Chunks: chunks}, nil
	}

	if w.to.reader == checkpoint {
		image.Chunks = ahead
	}

	image.Root, err = w.codec.seal(c, w.to, &env, &part{root: w.kind.Layout.Root(c.State), chunk: chunks[0], before: o.hash, ahead: ahead})

	return image, err
}

// writeAll returns all entries as chunks. No turn may run meanwhile, so last is empty.
func (o *Copy) writeAll() (all [][]byte, last section.Piece, _ error) {
	for {
		piece, done, err := o.Next()
		if err != nil {
			return nil, piece, err
		}

		if done {
			foreign, err := o.WriteForeign()

			return append(all, foreign...), piece, err
		}

		chunks, err := o.Write(piece)
		if err != nil {
			return nil, piece, err
		}

		all = append(all, chunks...)
	}
}
