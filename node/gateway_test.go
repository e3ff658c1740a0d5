package node_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// A wall has posts. Release 1.1.0 calls their text a body, and they get a language.
type (
	wall struct{ Posts int64 }

	oldPost  struct{ Text string }
	newPost  struct{ Body, Lang string }
	oldReply struct {
		Posts int64
		Text  string
	}
	newReply struct {
		Posts      int64
		Body, Lang string
	}
)

func oldWallKind() node.Kind {
	return node.NewKind(schema.MustDefine[wall]("wall", 1),
		node.On("post", func(_ *node.Turn, w *wall, m oldPost) (oldReply, error) {
			w.Posts++

			return oldReply{w.Posts, m.Text}, nil
		}),
		node.Query("count", func(_ *node.Turn, w *wall, _ struct{}) (wall, error) { return *w, nil }),
	)
}

func newWallKind() node.Kind {
	step := schema.Lens(1, "A text is a body, in a language.", schema.Rename("Text", "Body"), schema.Add("Lang", "en"))

	return node.NewKind(schema.MustDefine[wall]("wall", 1),
		node.On("post", func(_ *node.Turn, w *wall, m newPost) (newReply, error) {
			w.Posts++
			if m.Lang == "" {
				return newReply{}, errors.New("the post has no language")
			}

			return newReply{w.Posts, m.Body, m.Lang}, nil
		}, node.MessageSteps(step), node.ReplySteps(step)),
		node.Query("count", func(_ *node.Turn, w *wall, _ struct{}) (wall, error) { return *w, nil }),
		node.On("clear", func(_ *node.Turn, w *wall, _ struct{}) (wall, error) { w.Posts = 0; return *w, nil }),
	)
}

// send calls through a gateway, with an id and more headers, and returns the status and
// the answer.
func send(ctx context.Context, t *testing.T, n *testcluster.Node, path, id, body string, headers ...string) (status int, answer string) {
	t.Helper()

	if id != "" {
		headers = append([]string{"Segue-Request-Id", id}, headers...)
	}

	resp, err := n.Request(ctx, http.MethodPost, n.Addrs().Gateway+"/v1/call/"+path, body, headers...)
	if err != nil {
		t.Errorf("%s: %v", path, err)
	}

	return resp.Status, resp.Body
}

// A speaker is a client of gateways, in the words of one release.
type speaker struct {
	name         string
	through      []*testcluster.Node // in turn
	headers      []string
	body, answer string // formats, of the text and of the number of posts and the text
	walls        map[string]int64
	posts        int
}

// speak writes to the next of its walls.
func (s *speaker) speak(ctx context.Context, t *testing.T) {
	t.Helper()

	n := s.through[s.posts%len(s.through)]
	w, text := fmt.Sprintf("wall/%s-%d", s.name, s.posts%41), fmt.Sprint("t", s.posts)
	s.posts++
	s.walls[w]++

	status, got := send(ctx, t, n, w+"/post", text, fmt.Sprintf(s.body, text), s.headers...)
	if want := fmt.Sprintf(s.answer, s.walls[w], text); status != http.StatusOK || got != want {
		t.Errorf("post to %s through %s = %d %s, want %s", w, n.Name(), status, got, want)
	}
}

// moving starts a rollout to release 1.1.0 and waits until it bakes.
func moving(c *nodes) admin.Rollout {
	c.tb.Helper()

	r := c.bake(c.Node(0).Admin(), "1.1.0")

	return until(c, r, func(r admin.Rollout) bool { return r.Phase == admin.Baking })
}

// until follows a rollout, until every node knows that it is as far: calls through one
// that does not would go where the processes were.
func until(c *nodes, r admin.Rollout, reached func(admin.Rollout) bool) admin.Rollout {
	c.tb.Helper()

	for _, n := range c.Nodes() {
		r = c.awaitRollout(n.Admin(), r, reached)
	}

	return r
}

// Clients of old gateways go on to use the old form of a message, and those of new
// ones the new form, wherever the process is: in a rollout, its undo and its abort. One
// that names its version may use both.
func TestJSONOfTwoReleases(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Kinds: []node.Kind{oldWallKind()}, Shards: 16},
			node.Config{Release: "1.1.0", Kinds: []node.Kind{newWallKind()}})
		operator := c.Node(0).Admin()

		older := &speaker{
			name: "older", through: c.Nodes()[:1], body: `{"Text":%q}`, answer: `{"Posts":%d,"Text":%q}`, walls: map[string]int64{},
		}
		newer := &speaker{
			name: "newer", through: c.Nodes()[1:], body: `{"Body":%q,"Lang":"en"}`, answer: `{"Posts":%d,"Body":%q,"Lang":"en"}`,
			walls: map[string]int64{},
		}
		balanced := &speaker{
			name: "balanced", through: c.Nodes(), headers: []string{"Segue-Message-Version", "1", "Segue-Reply-Version", "1"},
			body: older.body, answer: older.answer, walls: map[string]int64{},
		}

		var r admin.Rollout

		for _, phase := range []struct {
			name string
			run  func() (admin.Rollout, error)
			want admin.Phase
		}{
			{"rollout", func() (admin.Rollout, error) { return moving(c), nil }, admin.Baking},
			{"undo", func() (admin.Rollout, error) {
				return operator.UndoRollout(c.ctx, admin.UndoRequest{})
			}, admin.Completed},
			{"rollout again", func() (admin.Rollout, error) { return moving(c), nil }, admin.Baking},
			{"abort", func() (admin.Rollout, error) {
				return operator.AbortRollout(c.ctx, r.Revision, admin.AbortRequest{})
			}, admin.RolledBack},
		} {
			before, speakers := older.posts, []*speaker{older, newer, balanced}
			stop := c.repeat(len(speakers), thinkTime, func(i int) { speakers[i%len(speakers)].speak(c.ctx, t) })

			var err error
			r, err = phase.run()
			if err != nil {
				t.Errorf("%s: %v", phase.name, err)
			}

			r = until(c, r, func(r admin.Rollout) bool { return r.Phase == admin.Baking || r.Phase.Ended() })
			stop()

			if r.Phase != phase.want || r.Ledger.Lost != 0 || older.posts == before {
				t.Errorf("%s: it is %+v after %d posts, want it %s", phase.name, r, older.posts-before, phase.want)
			}
		}

		t.Logf("%d posts in the old form, %d in the new one, %d in the old form through both", older.posts, newer.posts, balanced.posts)
	})
}

// A retry is recognized through the gateway of another release, which answers in its
// own words.
func TestJSONRetriesThroughAnotherRelease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Kinds: []node.Kind{oldWallKind()}, Shards: 16},
			node.Config{Release: "1.1.0", Kinds: []node.Kind{newWallKind()}})
		older, newer := c.Node(0), c.Node(1)

		type try struct {
			n              *testcluster.Node
			path, id, body string
			status         int
			answer         string // a part of it
		}

		check := func(when string, tries ...try) {
			t.Helper()

			for _, x := range tries {
				if status, got := send(c.ctx, t, x.n, x.path, x.id, x.body); status != x.status || !strings.Contains(got, x.answer) {
					t.Errorf("%s, %s %s through %s = %d %s, want %d %s", when, x.path, x.body, x.n.Name(), status, got, x.status, x.answer)
				}
			}
		}

		check("before",
			try{older, "wall/1/post", "a", `{"Text":"a"}`, 200, `{"Posts":1,"Text":"a"}`},
			try{newer, "wall/1/post", "a", `{"Body":"a"}`, 200, `{"Posts":1,"Body":"a","Lang":"en"}`},
			try{newer, "wall/1/clear", "b", "", 503, "not_yet_served"},
		)

		r := moving(c)

		check("in the new release",
			try{older, "wall/1/post", "a", `{"Text":"a"}`, 200, `{"Posts":1,"Text":"a"}`},
			try{newer, "wall/1/post", "c", `{"Body":"c","Lang":"de"}`, 200, `{"Posts":2,"Body":"c","Lang":"de"}`},
			try{older, "wall/1/post", "c", `{"Text":"c"}`, 200, `{"Posts":2,"Text":"c"}`},
			try{newer, "wall/1/post", "", `{"Text":"c"}`, 400, `unknown field \"Text\"`},
			try{older, "wall/1/post", "", `{"Body":"c"}`, 400, `unknown field \"Body\"`},
			try{older, "wall/2/clear", "d", "", 200, `{"Posts":0}`}, // known to its owner only
			try{newer, "wall/2/clear", "d", "", 200, `{"Posts":0}`},
		)

		c.abort(older.Admin(), r)
		until(c, r, ended)

		check("back in the old release", // which has no room for the language
			try{newer, "wall/1/post", "c", `{"Body":"c","Lang":"de"}`, 200, `{"Posts":2,"Body":"c","Lang":"en"}`},
			try{older, "wall/1/post", "c", `{"Text":"c"}`, 200, `{"Posts":2,"Text":"c"}`},
			try{older, "wall/1/post", "e", `{"Text":"e"}`, 200, `{"Posts":3,"Text":"e"}`},
		)
	})
}

type (
	shout  string // has a JSON form of its own
	spread struct {
		Big   int64
		Count uint64 `json:"count" msgpack:"c"`
		At    time.Time
		Raw   []byte
		Shout shout
		Tags  map[string]int
		List  []string
		Next  *spread
	}
)

// MarshalJSON implements [json.Marshaler].
func (s shout) MarshalJSON() ([]byte, error) { return json.Marshal(strings.ToUpper(string(s))) }

// UnmarshalJSON implements [json.Unmarshaler].
func (s *shout) UnmarshalJSON(b []byte) error {
	var text string
	err := json.Unmarshal(b, &text)
	*s = shout(strings.ToLower(text))

	return err
}

// JSON values reach local and remote processes unchanged.
func TestJSONValues(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := []node.Kind{node.NewKind(schema.MustDefine[wall]("echo", 1),
			node.On("keep", func(_ *node.Turn, _ *wall, m spread) (spread, error) { return m, nil }),
			node.Query("text", func(_ *node.Turn, _ *wall, m string) (string, error) { return m, nil }),
			node.On("nothing", func(*node.Turn, *wall, struct{}) (struct{}, error) { return struct{}{}, nil }),
		)}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 2}, node.Config{Kinds: kinds})

		const zero = `{"Big":0,"count":0,"At":"0001-01-01T00:00:00Z","Raw":null,"Shout":"","Tags":null,"List":null,"Next":null}`

		for _, tt := range []struct {
			message, body string
			status        int
			want          string // the answer, or a part of the problem
		}{
			{
				"keep", `{"Big":9007199254740993,"count":18446744073709551615,"At":"2026-11-22T10:00:00.000000001Z","Raw":"AAH/",` +
					`"Shout":"HEY","Tags":{"a":1},"List":[],"Next":` + zero + `}`, 200, "",
			},
			{"keep", "", 200, zero},
			{"keep", "null", 200, zero},
			{"keep", `{"Bgi":1}`, 400, `message \"keep\": bad request: echo.keep schema 1: decode: unknown field \"Bgi\"`},
			{"keep", `{"Big":9223372036854775808}`, 400, "Big"},
			{"text", `"<é>"`, 200, ""},
			{"nothing", `{"any":"thing"}`, 200, "null"},
		} {
			want := tt.want
			if want == "" {
				want = tt.body
			}

			for i := range 8 { // some here, some there
				path := fmt.Sprintf("echo/%d/%s", i, tt.message)
				send(c.ctx, t, c.Node(1), fmt.Sprintf("echo/%d/nothing", i), "", "") // it exists

				status, got := send(c.ctx, t, c.Node(0), path, "", tt.body)
				if status != tt.status || (status == 200 && got != want) || !strings.Contains(got, want) {
					t.Errorf("%s %s = %d %s, want %d %s", path, tt.body, status, got, tt.status, want)
				}
			}
		}
	})
}
