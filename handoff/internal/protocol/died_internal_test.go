package protocol

import (
	"errors"
	"fmt"
	"io"
	"syscall"
	"testing"

	"github.com/segue-cluster/segue/internal/shard/view"
)

// A host that continues a process is told whether the previous node died, since the process may have crashed it.
// The earliest evidence is a broken stream or, at a mirror, the log. Silence is no evidence: it points to the
// network or the machine.
func TestProcessesOfTheDead(t *testing.T) {
	t.Parallel()

	aborted := errors.New("a person said so")

	for _, tt := range []struct {
		broke error
		died  bool
	}{
		{fmt.Errorf("read: %w", io.EOF), true},
		{fmt.Errorf("read: %w", ErrSilent), false},
		{fmt.Errorf("read: %w", syscall.ETIMEDOUT), false},
		{fmt.Errorf("read: %w: it is late", ErrLeft), false},
		{aborted, false},
	} {
		p := newPair(t)
		p.request(1, 1)
		p.ranAtSource(Ran{Exists: true})
		p.open()
		p.flip()

		p.atSource(func(out *Effects) {
			if errors.Is(tt.broke, aborted) {
				p.source.Retreat(5, "a person said so", false, out)
			} else {
				p.source.Unlinked(5, tt.broke, out)
			}
		})

		p.atSource(func(out *Effects) {
			p.source.Applied(view.View{Index: 3, Owner: pairSource, Epoch: 3, Assigned: pairTarget, LastSession: 5}, p.at, out)
		})

		if e := p.take(&p.sent, EffectRestore); e.Died != tt.died {
			t.Errorf("taken back after %v: the target died: %t, want %t", tt.broke, e.Died, tt.died)
		}
	}

	for _, wrote := range []bool{true, false} {
		for _, broke := range []error{nil, io.EOF, ErrSilent} {
			p := matched(t)

			if wrote {
				p.request(1, 1)
				p.ranAtSource(Ran{Exists: true, Record: encode([]byte{1}, 4)})
				p.carry()
			}

			if broke != nil {
				p.atTarget(func(out *Effects) { p.target.Unlinked(5, broke, out) })
			}

			p.atTarget(func(out *Effects) {
				p.target.Applied(view.View{Index: 5, Owner: pairTarget, Epoch: 5, LastSession: 5}, p.at, out)
			})

			if e := p.take(&p.given, EffectActivate); e.Died == errors.Is(broke, ErrSilent) {
				t.Errorf("taken over by the mirror (written to: %t) after %v: the owner died: %t", wrote, broke, e.Died)
			}
		}
	}
}
