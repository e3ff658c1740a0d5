package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// check compares what the cluster holds and reports with what was acknowledged,
// after the load was closed and the cluster has settled:
//
//   - a process that answers holds every acknowledged write, once, and no other;
//   - one that does not answers that it is lost, and is reported as lost, by name
//     or with its whole shard and the right count;
//   - nothing else is reported;
//   - the owner that all tables name is the one that answers.
//
// It returns how each shard fared.
func (l *load) check(ctx context.Context, victim string) map[segue.ShardID]fate {
	l.t.Helper()

	fates := map[segue.ShardID]fate{}
	lost := map[segue.ShardID][]string{}
	owners := map[segue.ShardID]string{}

	for i := range segue.ShardID(l.f.shards) {
		o, err := row(ctx, l.f.alive()[0], i)
		if err != nil {
			l.t.Fatal(err)
		}

		owners[i] = o.Owner
	}

	for i, p := range l.ledgers {
		if l.holds(ctx, p, l.f.alive()[i%len(l.f.alive())], owners[p.shard]) {
			fates[p.shard] |= kept
		} else {
			lost[p.shard] = append(lost[p.shard], p.addr.String())
		}
	}

	var want []string

	for shard, names := range lost {
		slices.Sort(names)

		named := lossLine(shard, victim, uint64(len(names)), names)
		counted := lossLine(shard, victim, uint64(len(names)), nil)

		if l.reports(ctx, named) {
			fates[shard] |= lostByName
			want = append(want, named)
		} else {
			fates[shard] |= lostByShard
			want = append(want, counted)
		}
	}

	slices.Sort(want)

	for _, c := range l.f.alive() {
		got, err := lossesOf(ctx, c)
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			l.t.Errorf("losses as %s lists them: %v (-want +got)\n%s", c.Name, err, diff)
		}
	}

	return fates
}

// wantKept requires that no shard lost a process.
func wantKept(t *testing.T, fates map[segue.ShardID]fate) {
	t.Helper()

	for shard, got := range fates {
		if got != kept {
			t.Errorf("the processes of shard %d were %v, want %v", shard, got, kept)
		}
	}
}

// fate says what became of the processes of a shard.
type fate uint8

const (
	kept fate = 1 << iota
	lostByName
	lostByShard
)

func (f fate) String() string {
	var words []string

	for i, w := range []string{"kept", "lost by name", "lost by shard"} {
		if f&(1<<i) != 0 {
			words = append(words, w)
		}
	}

	return strings.Join(words, " and ")
}

// reports waits a little for a loss to be listed: the report follows the entry
// that made the new owner.
func (l *load) reports(ctx context.Context, line string) bool {
	l.t.Helper()

	found, shard := false, strings.SplitN(line, ":", 2)[0]

	l.f.until(ctx, "the loss of "+shard+" is reported", func() error {
		var mine []string

		for _, c := range l.f.alive() {
			lines, err := lossesOf(ctx, c)
			if err != nil {
				return err
			}

			of := slices.DeleteFunc(lines, func(s string) bool { return !strings.HasPrefix(s, shard+":") })
			if len(of) == 0 || (mine != nil && !slices.Equal(mine, of)) {
				return fmt.Errorf("%s lists %q", c.Name, of)
			}

			mine = of
		}

		found = slices.Contains(mine, line)

		return nil
	})

	return found
}

// holds reads a process. It reports false if the process is lost.
func (l *load) holds(ctx context.Context, p *ledger, through *child, owner string) bool {
	l.t.Helper()

	var a answer

	l.f.until(ctx, p.addr.String()+" answers", func() error {
		var err error

		a, err = l.call(ctx, through, p.addr, "content", nil, "")
		if err == nil && again(a.code) {
			err = fmt.Errorf("through %s: %s", through.Name, a.body)
		}

		return err
	})

	if a.code == segue.ErrProcessLost.Code() {
		return false
	}

	var got content

	if err := json.Unmarshal(a.body, &got); err != nil || a.status != http.StatusOK {
		l.t.Errorf("%s in shard %d, of which %d writes were acknowledged: %d %s", p.addr, p.shard, p.acked.Load(), a.status, a.body)

		return true
	}

	if a.owner != owner {
		l.t.Errorf("%s is answered by %s, the owner of shard %d is %s", p.addr, a.owner, p.shard, owner)
	}

	var want content
	for id := range p.acked.Load() {
		want.Written = append(want.Written, id+1)
	}

	want.Count = int64(len(want.Written))
	if diff := cmp.Diff(want, got); diff != "" {
		l.t.Errorf("%s in shard %d holds something else than was acknowledged (-want +got):\n%s", p.addr, p.shard, diff)
	}

	if p.lost.Load() {
		l.t.Errorf("%s in shard %d was said to be lost and answers", p.addr, p.shard)
	}

	return true
}

// ended waits for the end of the newest rollout and returns it, as all nodes see
// it.
func (f *fixture) ended(ctx context.Context) admin.Rollout {
	f.t.Helper()

	var r admin.Rollout

	f.until(ctx, "the rollout has ended for every node", func() error {
		for _, c := range f.alive() {
			var err error
			r, err = c.admin.Rollout(ctx, 0)
			if err != nil {
				return err
			}

			if !r.Phase.Ended() {
				return fmt.Errorf("%s: it is %s at stage %d, %+v: %s", c.Name, r.Phase, r.Stage, r.Share, r.Message)
			}
		}

		return nil
	})

	return r
}

// counted returns nil if every node knows how many processes there are.
func (f *fixture) counted(ctx context.Context, processes int) error {
	for _, c := range f.alive() {
		members, err := c.admin.Members(ctx)
		if err != nil {
			return err
		}

		n := uint64(0)
		for _, m := range members {
			n += m.Processes
		}

		if n != uint64(processes) {
			return fmt.Errorf("%s knows of %d processes", c.Name, n)
		}
	}

	return nil
}
