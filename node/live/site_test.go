package live_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/coder/websocket"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/live"
	"github.com/segue-cluster/segue/seguetest"
)

const (
	grace  = 20 * time.Second
	secret = "SECRET" // no page may ever receive it
)

type (
	line struct {
		From, Text string
		To         string          `json:",omitempty"`
		Cards      []string        `json:",omitempty"` // only for the sender
		Extra      json.RawMessage `json:",omitempty"`
		Account    string          `json:"-"`
	}
	room struct {
		Said    int64
		Banned  []string
		Chat    node.EventLog[line]
		Audit   node.EventLog[line]
		Members node.Members
	}
	summary struct {
		Said    int64
		Members []string
		Notes   string
	}
)

var (
	errRude = errors.New("be polite")
	renamed = schema.Lens(1, "Rename fields.", schema.Rename("Body", "Text"), schema.Rename("User", "Account"))

	state      = schema.MustDefine[room]("room", 1)
	chat       = node.DeclareStream[line](state, "chat", node.MessageSteps(renamed))
	audit      = node.DeclareStream[line](state, "audit")
	public     = node.DeclareStream[line](state, "public")
	say        = node.Declare[line, line](state, "say", node.Internal(), node.MessageSteps(renamed), node.ReplySteps(renamed))
	ban        = node.Declare[line, struct{}](state, "ban")
	summarize  = node.DeclareQuery[struct{}, summary](state, "summary")
	moderation = node.DeclareQuery[struct{}, summary](state, "moderation")
	bans       = node.DeclareQuery[struct{}, summary](state, "bans")
	publicBans = node.DeclareQuery[struct{}, summary](state, "public-bans")
	unlisted   = node.DeclareQuery[struct{}, summary](state, "unlisted")
)

func rooms() node.Kind {
	read := func(_ *node.Turn, r *room, _ struct{}) (summary, error) {
		return summary{r.Said, slices.Collect(r.Members.All()), secret}, nil
	}

	readBans := func(_ *node.Turn, r *room, _ struct{}) (summary, error) { return summary{Members: r.Banned}, nil }

	return node.NewKind(state, node.Errors(segue.DeclareError("rude", http.StatusTooManyRequests, errRude)),
		chat.In(func(r *room) *node.EventLog[line] { return &r.Chat }, node.Retention{Count: 100}),
		public.In(func(r *room) *node.EventLog[line] { return &r.Chat }, node.Retention{Count: 100}),
		audit.In(func(r *room) *node.EventLog[line] { return &r.Audit }, node.Retention{Count: 100}),
		summarize.On(read), moderation.On(read), unlisted.On(read), bans.On(readBans), publicBans.On(readBans),
		node.Presence(func(r *room) *node.Members { return &r.Members }, grace, func(t *node.Turn, r *room, c node.PresenceChange) error {
			if c.Left && c.Member == "host" {
				r.Banned = append(r.Banned, "visitor")
				r.Members.Evict(t, "visitor")

				return chat.Append(t, r, line{Text: secret})
			}

			if !c.Left && slices.Contains(r.Banned, c.Member) {
				return errors.New(secret)
			}

			return nil
		}),
		ban.On(func(t *node.Turn, r *room, l line) (struct{}, error) {
			r.Banned = append(r.Banned, l.To)
			r.Members.Evict(t, l.To)

			if l.To == "founder" {
				t.End()
			}

			return struct{}{}, chat.Append(t, r, line{Text: l.Text})
		}),
		say.On(func(t *node.Turn, r *room, l line) (line, error) {
			switch l.Text {
			case "rude":
				return l, fmt.Errorf("%w: %s", errRude, secret)
			case "fail":
				return l, errors.New(secret)
			case "panic":
				panic(secret)
			case "slow":
				time.Sleep(2 * time.Second)
			case "bye":
				t.End()
			}

			r.Said++

			return l, chat.Append(t, r, l)
		}))
}

// A site serves the handler on a node that owns no process. Its users may use only the room "lobby".
type site struct {
	*seguetest.Cluster

	t       *testing.T
	edge    *seguetest.Node
	url     string
	refusal atomic.Pointer[error]
	memory  atomic.Uint64 // MiB that the edge uses, of 100

	protocols []string // that further pages offer
}

func (s *site) authorize(r *http.Request, a live.Access) (string, error) {
	switch err := s.refusal.Load(); {
	case err != nil:
		return "", *err
	case a.Key == "panic":
		panic(secret)
	case a.Key != "lobby" || a.Name == "moderation":
		return "", errors.New(secret)
	}

	return r.Header.Get("Cookie"), nil
}

func newSite(t *testing.T) *site {
	t.Helper()

	s := &site{Cluster: seguetest.New(t), t: t}
	s.Start(node.Config{Release: "1.0.0", Shards: 1, Kinds: []node.Kind{rooms()}})
	s.edge = s.Start(node.Config{Release: "1.0.1", Shards: 1, Kinds: []node.Kind{rooms()}, Memory: func() (used, limit uint64) {
		return s.memory.Load() << 20, 100 << 20
	}})

	server := &http.Server{Handler: live.MustNew(s.edge.Node, live.Config{
		Authorize: s.authorize, Origins: []string{"https://friend.example"}, MaxSockets: 3, MaxSubscriptions: 2, Rate: 40,
		Expose: []live.Endpoint{
			live.Stream(chat).Filter(func(a live.Access, l line) (line, bool) {
				if l.From != a.Member {
					clear(l.Cards)
				}

				return l, l.To == "" || l.To == a.Member
			}),
			live.Call(say).Bind(func(a live.Access, l *line) { l.From = a.Member }),
			live.Stream(public).WithoutPresence(),
			live.Query(moderation), live.Query(bans), live.Query(publicBans).WithoutPresence(),
			live.Query(summarize).Filter(func(a live.Access, x summary) (summary, bool) {
				return summary{Said: x.Said}, a.Member != "guest"
			}),
		},
	})}

	ln, err := s.edge.Listen(t.Context(), ":9000")
	s.must(err)
	s.url = "http://" + ln.Addr().String() + "/live/"

	go server.Serve(ln)

	t.Cleanup(func() { server.Close() })

	return s
}

func (s *site) must(err error) {
	s.t.Helper()

	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) say(key string, l line) {
	s.t.Helper()

	_, err := say.Call(s.t.Context(), s.edge.Node, key, l)
	s.must(err)
}

func (s *site) ban(member, text string) {
	s.t.Helper()

	_, err := ban.Call(s.t.Context(), s.edge.Node, "lobby", line{To: member, Text: text})
	s.must(err)
}

func (s *site) expectRoom(key string, said int64, members ...string) {
	s.t.Helper()

	got, err := summarize.Call(s.t.Context(), s.edge.Node, key, struct{}{})
	if err != nil || got.Said != said || !slices.Equal(got.Members, members) {
		s.t.Fatalf("room %s = %+v, %v, want %d lines and the members %q", key, got, err, said, members)
	}
}

func (s *site) dial(user, origin string) (*websocket.Conn, int) {
	s.t.Helper()

	conn, resp, err := websocket.Dial(s.t.Context(), s.url+"socket", &websocket.DialOptions{
		HTTPClient: s.edge.HTTPClient(), HTTPHeader: http.Header{"Cookie": {user}, "Origin": {origin}}, Subprotocols: s.protocols,
	})
	if resp == nil {
		s.t.Fatal(err)
	}

	if conn != nil {
		s.t.Cleanup(func() { conn.CloseNow() })
	}

	return conn, resp.StatusCode
}

// A page speaks the protocol without the module.
type page struct {
	*site

	conn   *websocket.Conn
	lastID int
	mute   atomic.Bool
	pieces []byte // of an unfinished event

	mu     sync.Mutex
	events []string
	cursor string
}

func (s *site) open(user string) *page {
	p := &page{site: s}
	p.conn, _ = s.dial(user, "")

	go func() {
		for p.receive() {
		}
	}()

	return p
}

func (p *page) receive() bool {
	_, text, err := p.conn.Read(p.t.Context())
	id, rest, _ := bytes.Cut(text, []byte("\n"))

	if string(id) == "0" {
		return p.mute.Load() || p.conn.Write(p.t.Context(), websocket.MessageText, []byte(`{"op":"pong"}`)) == nil
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	p.pieces = append(p.pieces, rest...)
	if err == nil && !bytes.HasSuffix(p.pieces, []byte("\n\n")) {
		return true
	}

	rest, p.pieces = p.pieces, nil

	for f := range apiwire.ReadFrames(bytes.NewReader(rest), 1<<20) {
		if f.Data != nil {
			p.events = append(p.events, f.Event+string(f.Data))
		}

		p.cursor = f.ID
	}

	if err != nil {
		p.events = append(p.events, fmt.Sprintf("closed %d", websocket.CloseStatus(err)))
	}

	return err == nil
}

// send sends a request to the lobby. The fields override those of the frame.
func (p *page) send(op, fields string) *page {
	p.lastID++
	p.conn.Write(p.t.Context(), websocket.MessageText,
		fmt.Appendf(nil, `{"op":%q,"id":%d,"requestId":"%[2]d","kind":"room","key":"lobby","message":{},%s}`, op, p.lastID, fields))

	return p
}

// expect matches all events since its last call against patterns, and returns the latest cursor.
func (p *page) expect(patterns ...string) string {
	p.t.Helper()
	p.Advance(time.Second)
	p.mu.Lock()
	defer p.mu.Unlock()

	matches := func(event, pattern string) bool {
		return regexp.MustCompile(pattern).MatchString(event) && !strings.Contains(event, secret) && utf8.ValidString(event)
	}
	if !slices.EqualFunc(p.events, patterns, matches) {
		p.t.Fatalf("the page got %q, want %q", p.events, patterns)
	}

	p.events = nil

	return p.cursor
}
