package stored_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/stream"
)

// The fixtures hold these types and values: do not change them.
type (
	room struct {
		Chat    node.EventLog[line]
		Members node.Members
		Resume  stream.Cursor // a follower's cursor after the first event
	}
	line     struct{ Text string }
	bookmark struct{ Cursor stream.Cursor }
	roomView struct {
		Members []string
		Resume  stream.Cursor
	}
)

const (
	rooms = 3
	grace = 2 * time.Minute
)

// A side is one of two releases with a Restart step between them.
type side struct {
	name, release string
	state         *schema.Kind[room]
	chat          node.Stream[room, line]
}

func newSide(name string, version schema.Version, steps ...schema.Part) side {
	state := schema.MustDefine[room]("room", version, steps...)

	return side{name, fmt.Sprint(version, ".0.0"), state, node.DeclareStream[line](state, "chat")}
}

var (
	older = newSide("old", 1)
	newer = newSide("new", 2, schema.Was[room](1), schema.Restart(1, "Rooms start anew."))
)

// config returns base with the name, release, shard count and kinds of this side.
func (s side) config(base node.Config) node.Config {
	base.Name, base.Release = s.name, s.release
	base.Shards = 2
	base.Kinds = []node.Kind{node.NewKind(s.state,
		s.chat.In(func(r *room) *node.EventLog[line] { return &r.Chat }, node.Retention{Count: 100}),
		node.On("say", func(t *node.Turn, r *room, m line) (struct{}, error) { return struct{}{}, s.chat.Append(t, r, m) }),
		node.On("bookmark", func(_ *node.Turn, r *room, m bookmark) (struct{}, error) {
			r.Resume = m.Cursor

			return struct{}{}, nil
		}),
		node.Presence(func(r *room) *node.Members { return &r.Members }, grace, func(t *node.Turn, r *room, c node.PresenceChange) error {
			return s.chat.Append(t, r, line{fmt.Sprint(c.Member, " left: ", c.Left)})
		}),
		node.Query("get", func(_ *node.Turn, r *room, _ get) (roomView, error) {
			return roomView{slices.Collect(r.Members.All()), r.Resume}, nil
		}))}

	return base
}

// follow returns the events of a room after a cursor, and the cursor of each.
func (s side) follow(t *testing.T, n *testcluster.Node, key int, after stream.Cursor) (texts []string, cursors []stream.Cursor) {
	t.Helper()

	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()

	for item, err := range s.chat.Follow(ctx, n.Node, fmt.Sprint(key), after) {
		if ctx.Err() != nil {
			break
		}

		if err != nil || item.Type != stream.Event {
			t.Fatalf("room/%d of %s yields %+v, %v; want an event", key, s.release, item, err)
		}

		texts = append(texts, item.Event.Text)
		cursors = append(cursors, item.Cursor)
	}

	return texts, cursors
}

// populate creates what verify expects. Its members detach at once, and so stay for the grace period.
func (s side) populate(t *testing.T, n *testcluster.Node) {
	t.Helper()

	attached, detach := context.WithCancel(t.Context())
	defer detach()

	for i := range rooms {
		address := fmt.Sprint("room/", i)
		tell(t, n, address, line{s.release})
		tell(t, n, address, line{address})
		fleettest.Must(t, n.Attach(attached, address, s.name))

		_, cursors := s.follow(t, n, i, stream.Oldest)
		tell(t, n, address, bookmark{cursors[0]})
	}
}

// verify requires this side's events and members, that a stored cursor resumes, and that the members then expire.
func (s side) verify(t *testing.T, c *testcluster.Cluster, n *testcluster.Node) {
	t.Helper()

	require := func(members []string, changes ...string) {
		t.Helper()

		for i := range rooms {
			address := fmt.Sprint("room/", i)
			want := append([]string{s.release, address}, changes...)

			got, err := node.Call[roomView](t.Context(), n.Node, address, get{})
			if err != nil || !slices.Equal(got.Members, members) {
				t.Fatalf("%s of %s = %+v, %v; want the members %q", address, s.release, got, err, members)
			}

			all, _ := s.follow(t, n, i, stream.Oldest)
			if rest, _ := s.follow(t, n, i, got.Resume); !slices.Equal(all, want) || !slices.Equal(rest, want[1:]) {
				t.Errorf("%s has the events %q, and %q after the first; want %q", address, all, rest, want)
			}
		}
	}

	require([]string{s.name}, s.name+" left: false")
	c.Advance(2 * grace)
	require(nil, s.name+" left: false", s.name+" left: true")
}

// A majorFormat is a file that is written during the bake of a major version, so it holds the states of both sides.
type majorFormat struct{ base node.Config }

func majorFile(name string, base node.Config) format {
	f := majorFormat{base}

	return format{name, 4, f.write, f.check}
}

func (f majorFormat) isBackup() bool {
	return !f.base.Checkpoint && f.base.Durability != node.DurabilitySync
}

// config returns the settings of a node whose data directory is under root.
func (f majorFormat) config(s side, root string) node.Config {
	cfg := s.config(f.base)
	cfg.DataDir = filepath.Join(root, s.name)

	return cfg
}

func (f majorFormat) write(t *testing.T, c *testcluster.Cluster, path string) {
	t.Helper()

	root := t.TempDir()
	old := c.Start(f.config(older, root))
	older.populate(t, old)

	next := c.Launch(f.config(newer, root))
	bakeNewer(t, c, old)
	newer.populate(t, next)

	if !f.isBackup() {
		pack(t, stopAll(t, c, root, f.base.Checkpoint), path)

		return
	}

	_, err := next.Admin().BackupToFile(t.Context(), path, nil)
	fleettest.Must(t, err)
	c.Kill(old, next)
}

// bakeNewer waits until the newer release has all shards. It starts a rollout unless one is active.
func bakeNewer(t *testing.T, c *testcluster.Cluster, n *testcluster.Node) {
	t.Helper()

	c.Advance(3 * time.Second)
	c.Eventually(func() error {
		s, err := n.Admin().Status(t.Context())
		if err != nil || (s.Health == admin.Healthy && s.Rollout != nil && s.Rollout.Phase == admin.Baking) {
			return err
		}

		_, err = n.Admin().StartRollout(t.Context(), admin.StartRequest{
			To: newer.release, BakeMS: time.Hour.Milliseconds(), AcceptRestart: []string{"room"},
		})

		return errors.Join(err, fmt.Errorf("the status is %s: %q", s.Health, s.Reasons))
	})
}

func (f majorFormat) check(t *testing.T, path string) {
	t.Helper()

	for _, s := range []side{newer, older} {
		synctest.Test(t, func(t *testing.T) {
			c := testcluster.New(t, testcluster.Config{})
			c.Advance(openedAfter)

			n := f.open(t, c, path, s)
			s.verify(t, c, n)
			wantNoLosses(t, n)
			c.Kill(c.Nodes()...)
		})
	}
}

// open returns a node that serves one side of a file.
func (f majorFormat) open(t *testing.T, c *testcluster.Cluster, path string, s side) *testcluster.Node {
	t.Helper()

	if f.isBackup() {
		return restore(t, c.Start(s.config(f.base)), path)
	}

	root := unpack(t, path)
	old, next := c.Launch(f.config(older, root)), c.Launch(f.config(newer, root))
	bakeNewer(t, c, old)

	if s.name == newer.name {
		return next
	}

	_, err := old.Admin().UndoRollout(t.Context(), admin.UndoRequest{})
	fleettest.Must(t, err)
	c.Advance(3 * time.Second)

	return old
}
