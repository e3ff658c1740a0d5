// Program chat is a chat room whose pages miss nothing in a deploy.
package main

import (
	"crypto/rand"
	"crypto/sha256"
	_ "embed"
	"errors"
	"fmt"
	"html/template"
	"net/http"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/live"
)

type line struct{ From, To, Text string } // private if To is set

type room struct {
	Chat    node.EventLog[line]
	Members node.Members
}

var (
	state = schema.MustDefine[room]("room", 1)
	chat  = node.DeclareStream[line](state, "chat")
	say   = node.Declare[line, struct{}](state, "say")

	//go:embed page.html
	pageSource string
	page       = template.Must(template.New("").Parse(pageSource))
)

func onSay(t *node.Turn, r *room, l line) (struct{}, error) { return struct{}{}, chat.Append(t, r, l) }

func onPresence(t *node.Turn, r *room, c node.PresenceChange) error {
	if c.Left {
		return chat.Append(t, r, line{From: c.Member, Text: "left"})
	}

	return chat.Append(t, r, line{From: c.Member, Text: "joined"})
}

// authorize names a guest after its cookie. Look up your own session here.
func authorize(r *http.Request, a live.Access) (member string, err error) {
	session, err := r.Cookie("session")
	if err != nil || a.Key != "lobby" {
		return "", errors.New("not a guest of this room")
	}

	return fmt.Sprintf("%.12x", sha256.Sum256([]byte(session.Value))), nil
}

func routes(n *node.Node, mux *http.ServeMux) {
	sockets := live.MustNew(n, live.Config{Authorize: authorize, Expose: []live.Endpoint{
		live.Call(say).Bind(func(a live.Access, l *line) { l.From = a.Member }),
		live.Stream(chat).Filter(func(a live.Access, l line) (line, bool) {
			return l, l.To == "" || l.To == a.Member || l.From == a.Member
		}),
	}})

	mux.Handle("/live/", sockets)
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		if _, err := r.Cookie("session"); err != nil {
			w.Header().Set("Set-Cookie", "session="+rand.Text()+"; HttpOnly; SameSite=Lax")
		}

		_ = page.Execute(w, "/live/"+sockets.Module()) // fails only if the client has gone
	})
}

func main() {
	rooms := node.NewKind(state, say.On(onSay),
		chat.In(func(r *room) *node.EventLog[line] { return &r.Chat }, node.Retention{Count: 1000}),
		node.Presence(func(r *room) *node.Members { return &r.Members }, 30*time.Second, onPresence))

	node.Main(node.Service{App: "chat", Kinds: []node.Kind{rooms}, Routes: routes})
}
