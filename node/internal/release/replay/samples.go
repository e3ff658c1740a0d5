package replay

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// Limits of the sample of one handler.
const (
	maxSamples     = 16
	MaxSampleBytes = 16 << 10 // size of one message
	sampleBurst    = 64       // messages that are looked at before the interval applies
	sampleInterval = time.Second
)

// A Sample is a message that a process has received, in this release's version.
type Sample struct {
	Key     string // the key of the receiving process
	Message handoff.Body
}

// samples holds recent distinct messages of one handler, in memory only. The zero value is empty.
type samples struct {
	resting atomic.Bool // sampling is paused; the only field that most turns read

	mu   sync.Mutex // guards the fields below
	seen int
	list []Sample // oldest first
}

// offer samples the message of a turn, unless sampling is paused. It runs before the handler can modify the
// message.
func (s *samples) offer(m *kind.Handler, key string, body *handoff.Body, message any) {
	if !s.resting.Load() {
		s.take(m, key, body, message)
	}
}

func (s *samples) take(m *kind.Handler, key string, body *handoff.Body, message any) {
	if s.resting.Swap(true) || m.Message == nil { // a message without content needs no sample
		return
	}

	var (
		encoded handoff.Body
		usable  bool
	)

	if len(body.Bytes) <= MaxSampleBytes {
		b, err := codec.EncodeBody(m.Name, m.Message, message)
		encoded, usable = b, err == nil && len(b.Bytes) <= MaxSampleBytes
		encoded.Value = nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if usable {
		s.list = slices.DeleteFunc(s.list, func(x Sample) bool { return bytes.Equal(x.Message.Bytes, encoded.Bytes) })
		s.list = append(slices.Delete(s.list, 0, max(len(s.list)+1-maxSamples, 0)), Sample{Key: key, Message: encoded})
	}

	s.seen++
	if s.seen < sampleBurst {
		s.resting.Store(false)
	} else {
		time.AfterFunc(sampleInterval, func() { s.resting.Store(false) })
	}
}

// Samples returns recent messages of a handler of this node, oldest first. For a message without
// content it returns that message.
func (r *Runner) Samples(m *kind.Handler) []Sample {
	if m.Message == nil {
		return []Sample{{Message: handoff.Body{Name: m.Name}}}
	}

	s := &r.samples[m.ID]

	s.mu.Lock()
	defer s.mu.Unlock()

	return slices.Clone(s.list)
}
