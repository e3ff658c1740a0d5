package replay

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

type sampledMessage struct {
	N    int
	Text string
}

func sampledHandler() (*host.Host, *Runner, *kind.Handler) {
	k := kind.New(schema.MustDefine[sampledMessage]("sampled", 1))
	k.Pure = true
	kind.AddHandler(&k, &kind.Handler{Name: "put"}, func(*host.Turn, *sampledMessage, sampledMessage) (struct{}, error) { return struct{}{}, nil }, nil, nil)

	cfg := host.Standalone([]*kind.Kind{&k}, nil, clock.Boot(), slog.New(slog.DiscardHandler))
	h := host.New(cfg)
	r := NewRunner(h, cfg.Kinds, cfg.Images)
	h.InReplay = r.Intercept

	return h, r, cfg.Kinds.Kinds["sampled"].Handlers["put"]
}

func entryOf(r *Runner, state sampledMessage) *host.Entry {
	p := &host.Entry{Content: r.images.NewContent(segue.Address{Kind: "sampled", Key: "key"})}
	p.State = &state

	return p
}

func TestTurnsAreBoundedAndKeepRareErrors(t *testing.T) {
	t.Parallel()

	for size, want := range map[int]int{10: 64 + 1, 100 << 10: 9 + 1, MaxStateBytes: 1} {
		synctest.Test(t, func(t *testing.T) {
			_, r, m := sampledHandler()
			o, p := r.Observer(), entryOf(r, sampledMessage{Text: strings.Repeat("x", size)})
			o.Declined(entryOf(r, sampledMessage{}), m, &handoff.Body{}, "rare")

			for range 100 {
				o.Received(p, m, "", &handoff.Body{}, sampledMessage{})
				time.Sleep(2 * sampleInterval) // simulated
			}

			list := r.Turns(func(segue.Address) bool { return true })[p.Addr]
			if len(list) != want || list[0].stratum < failing || r.turns[m.ID].bytes > maxHandlerBytes {
				t.Errorf("states of %d bytes: %d turns in %d bytes, want %d with the error", size, len(list), r.turns[m.ID].bytes, want)
			}
		})
	}
}

func TestErrorsGetClassesOfTheirOwn(t *testing.T) {
	t.Parallel()

	var ts turns

	// The hashes of these two are equal modulo errorClasses.
	if ts.failingWith("no B") == ts.failingWith("no a") || ts.failingWith("offer 7 exists") != ts.failingWith("offer 123 exists") {
		t.Error("want one class for each text, whatever its numbers")
	}
}

func TestSamplingKeepsToItsBudget(t *testing.T) {
	t.Parallel()

	const took = 20 * time.Millisecond

	var (
		b     budget
		spent time.Duration
	)

	for elapsed := time.Duration(0); elapsed < time.Hour; spent += took {
		elapsed += took + max(b.spend(time.Unix(0, 0).Add(elapsed), took), 0)
	}

	if share := spent.Hours(); share < 0.004 || share > 0.006 {
		t.Errorf("sampling took %v of an hour, want 0.5%%", spent)
	}
}

func TestSamplesAreRecentDistinctAndBounded(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		_, r, m := sampledHandler()
		offer := func(message sampledMessage) { r.samples[m.ID].offer(m, "key", &handoff.Body{}, message) }
		newest := func() int {
			list := r.Samples(m)
			v, _ := codec.DecodeBody(m.Message, &list[len(list)-1].Message)

			return v.(*sampledMessage).N
		}

		offer(sampledMessage{})
		offer(sampledMessage{})
		offer(sampledMessage{Text: strings.Repeat("x", MaxSampleBytes)})

		if n := len(r.Samples(m)); n != 1 {
			t.Errorf("%d samples after a duplicate and an oversized message, want 1", n)
		}

		for n := range 1000 {
			offer(sampledMessage{N: n})
		}

		if n := len(r.Samples(m)); n != maxSamples || newest() >= sampleBurst {
			t.Errorf("%d samples up to message %d after a burst", n, newest())
		}

		synctest.Wait()
		time.Sleep(2 * sampleInterval) // simulated
		offer(sampledMessage{N: 5000})
		offer(sampledMessage{N: 5001})

		if newest() != 5000 {
			t.Errorf("the newest sample is %d, want the first message after the interval", newest())
		}
	})
}

// BenchmarkSampling measures all that the gate "answers" adds to a turn. Compare it with
// BenchmarkNonBlocking of package node, the cheapest call.
func BenchmarkSampling(b *testing.B) {
	h, r, m := sampledHandler()

	var message any = sampledMessage{N: 1, Text: "a message"}

	body, received := &handoff.Body{}, r.Observer().Received
	p := entryOf(r, sampledMessage{Text: strings.Repeat("x", 1024)})

	for b.Loop() {
		if h.InReplay() || h.AnswersWrongly("sampled") {
			b.Fatal("the turn was refused")
		}

		received(p, m, "", body, message)
	}
}
