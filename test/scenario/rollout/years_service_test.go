//go:build scenarios || simulation

package rollout_test

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store/memstore"
)

// A state counts its writes. Each step adjusts Version, so a skipped or repeated one shows, and
// clears Note, which leaves residue.
type (
	head struct {
		Writes, Version int
	}
	plainState struct {
		Head head
		Note string
	}
	sectioned struct {
		Head    head
		Note    string
		Entries section.Map[int, string]
	}

	write struct {
		Size  int           // of the new entry
		After time.Duration // write again by a timer
		Fail  string        // send this process a message that fails
	}
	fail     struct{}
	readHead struct{}
)

const maxEntries = 8

func (p *plainState) write(int) *head {
	p.Note = "written"

	return &p.Head
}

func (p *plainState) read() (head, bool) { return p.Head, true }

func (s *sectioned) write(size int) *head {
	s.Note = "written"
	s.Entries.Set(s.Head.Writes%maxEntries, strings.Repeat("e", size))

	return &s.Head
}

func (s *sectioned) read() (head, bool) {
	return s.Head, s.Entries.Len() == min(s.Head.Writes, maxEntries)
}

// A history is the range of a kind's versions. The step from version restart is a Restart.
type history struct{ oldest, head, restart int }

var (
	first  = history{oldest: 1, head: 1}
	second = history{oldest: 1, head: 2}
	major  = history{oldest: 1, head: 2, restart: 1}
)

func kindOf[S any, P interface {
	*S
	write(size int) *head
	read() (head, bool)
}](name string, h history, mirrors int) node.Kind {
	shift := func(d int) func(head) (head, error) {
		return func(h head) (head, error) { return head{h.Writes, h.Version + d}, nil }
	}

	var steps []schema.Part

	for from := schema.Version(h.oldest); int(from) < h.head; from++ {
		if int(from) == h.restart {
			steps = append(steps, schema.Was[S](from), schema.Restart(from, "The rules have changed."))
		} else {
			steps = append(steps, schema.Lens(from, "Count the step.",
				schema.Convert("Head", shift(1), shift(-1)), schema.Drop("Note", ""), schema.Add("Note", fmt.Sprint("step ", from%10))))
		}
	}

	return node.NewKind(schema.MustDefine[S](name, schema.Version(h.head), steps...), node.Mirrors(mirrors),
		node.On("write", func(t *node.Turn, s *S, m write) (struct{}, error) {
			state := P(s).write(m.Size)
			if state.Writes == 0 {
				state.Version = h.head
			}

			state.Writes++

			switch {
			case m.After > 0:
				return struct{}{}, t.After("again", m.After, write{})
			case m.Fail != "":
				return struct{}{}, t.Send(m.Fail, fail{})
			}

			return struct{}{}, nil
		}),
		node.On("fail", func(*node.Turn, *S, fail) (struct{}, error) { return struct{}{}, errors.New("as requested") },
			node.Retry(node.RetryPolicy{Delay: time.Hour})),
		node.Query("read", func(_ *node.Turn, s *S, _ readHead) (head, error) {
			state, whole := P(s).read()
			if !whole || state.Version != h.head {
				return state, fmt.Errorf("state %+v in version %d; entries are complete: %t", state, h.head, whole)
			}

			return state, nil
		}))
}

// The plain and the sectioned kind that have a major version, and those that have none.
var (
	games    = []string{"game", "board"}
	accounts = []string{"account", "ledger"}
)

func kindsOf(ofGames, ofAccounts history, mirrors int) []node.Kind {
	return []node.Kind{
		kindOf[plainState]("game", ofGames, mirrors), kindOf[sectioned]("board", ofGames, mirrors),
		kindOf[plainState]("account", ofAccounts, mirrors), kindOf[sectioned]("ledger", ofAccounts, mirrors),
	}
}

// keys is enough for blocks in each of two shards.
const keys = 14

func addresses(kinds []string) (list []string) {
	for _, kind := range kinds {
		for i := range keys {
			list = append(list, fmt.Sprint(kind, "/", i))
		}
	}

	return list
}

// writesOf returns 0 for a process that does not exist.
func writesOf(t *testing.T, n *node.Node, address string) (int, error) {
	t.Helper()

	got, err := node.Call[head](t.Context(), n, address, readHead{})
	if errors.Is(err, segue.ErrNotFound) {
		return 0, nil
	}

	return got.Writes, err
}

func must(t *testing.T, err error) {
	t.Helper()

	if err != nil {
		t.Fatal(err)
	}
}

func refused(t *testing.T, err error, text string) {
	t.Helper()

	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got error %v, want one with %q", err, text)
	}
}

// A setup says where a service keeps its processes.
type setup struct {
	durable, shared, passive bool
	production               bool // with --production --durability async
	mirrors                  int
}

type service struct {
	*seguetest.Cluster
	setup

	t     *testing.T
	dir   string
	disks map[string]*memstore.Disk
}

func newService(t *testing.T, s setup) *service {
	t.Helper()

	return &service{dir: t.TempDir(), Cluster: seguetest.New(t), setup: s, t: t, disks: map[string]*memstore.Disk{}}
}

func (s *service) config(name, release string, ofGames, ofAccounts history) node.Config {
	cfg := node.Config{Name: name, DataDir: filepath.Join(s.dir, name), Release: release, Shards: 2, Kinds: kindsOf(ofGames, ofAccounts, s.mirrors), Volatile: true, Checkpoint: !s.durable}

	if s.shared {
		name = "database"
	}

	if s.disks[name] == nil {
		s.disks[name] = memstore.New(memstore.Config{Shared: s.shared})
	}

	if s.durable {
		cfg.Durability, cfg.Store = node.DurabilitySync, s.disks[name].Open()
	}

	if s.production {
		flags, err := node.LoadConfig([]string{"--production", "--auto-rollout", "--durability", "async", "--cookie-file", "unused"}, nil, io.Discard)
		must(s.t, err)

		flags.Name, flags.DataDir = cfg.Name, cfg.DataDir
		flags.Release, flags.Shards = cfg.Release, cfg.Shards
		flags.Kinds, flags.Store = cfg.Kinds, cfg.Store
		flags.CookieFile, flags.GatewayToken = "", "gateway-token"
		cfg = flags
	}

	if s.passive {
		cfg.PassivateAfter = time.Second
	}

	return cfg
}

func (s *service) write(m write, list ...string) {
	s.t.Helper()

	for _, address := range list {
		_, err := node.Call[struct{}](s.t.Context(), s.Nodes()[0].Node, address, m)
		must(s.t, err)
	}
}

func (s *service) expect(want int, list ...string) {
	s.t.Helper()

	for _, address := range list {
		if got, err := writesOf(s.t, s.Nodes()[0].Node, address); err != nil || got != want {
			s.t.Fatalf("%s has %d writes, want %d: %v", address, got, want, err)
		}
	}
}

// awaitStored compares the oldest version that a kind needs, and its counts.
func (s *service) awaitStored(kind, want string) {
	s.t.Helper()
	s.Eventually(func() error {
		report, err := s.Admin().StoredVersions(s.t.Context())

		for _, k := range report.Kinds {
			if k.Kind == kind && fmt.Sprint(k.Needed, k.Versions) == want {
				return nil
			}
		}

		return errors.Join(err, fmt.Errorf("stored versions are %+v, want %s for %s", report, want, kind))
	})
}

func (s *service) awaitKeys(kind string, want int) {
	s.t.Helper()
	s.Eventually(func() error {
		got := 0

		for _, err := range s.Nodes()[0].Keys(s.t.Context(), kind, "") {
			if err != nil {
				return err
			}

			got++
		}

		if got != want {
			return fmt.Errorf("kind %s has %d keys, want %d", kind, got, want)
		}

		return nil
	})
}

// bake takes a rollout as far as its bake period.
func (s *service) bake(to string, restart ...string) admin.Rollout {
	s.t.Helper()

	ro, err := s.Admin().StartRollout(s.t.Context(), admin.StartRequest{To: to, BakeMS: time.Hour.Milliseconds(), AcceptRestart: restart})
	must(s.t, err)

	ro = s.WaitRollout(ro.Revision)
	if ro.Phase != admin.Baking || ro.Ledger.Lost+ro.Ledger.Quarantined > 0 || len(ro.Ledger.Held) > 0 {
		s.t.Fatalf("the rollout is %+v", ro)
	}

	return ro
}

func (s *service) finalize(ro admin.Rollout) {
	s.t.Helper()

	_, err := s.Admin().FinalizeRollout(s.t.Context(), ro.Revision)
	must(s.t, err)
	s.WaitRollout(ro.Revision)
}
