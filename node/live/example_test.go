package live_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/coder/websocket"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/live"
)

type (
	note  struct{ From, Text string }
	board struct{ Notes node.EventLog[note] }
)

var (
	Board = schema.MustDefine[board]("board", 1)
	Notes = node.DeclareStream[note](Board, "notes")
	Post  = node.Declare[note, note](Board, "post")

	Boards = node.NewKind(Board,
		Notes.In(func(b *board) *node.EventLog[note] { return &b.Notes }, node.Retention{Count: 100}),
		Post.On(func(t *node.Turn, b *board, m note) (note, error) { return m, Notes.Append(t, b, m) }))
)

// boardRoutes is what a service passes as node.Service.Routes.
func boardRoutes(n *node.Node, mux *http.ServeMux) {
	mux.Handle("/live/", live.MustNew(n, live.Config{
		Authorize: func(_ *http.Request, a live.Access) (member string, err error) {
			if a.Key != "public" {
				return "", errors.New("the board is private")
			}

			return "ada", nil // look up the request's session here
		},
		Expose: []live.Endpoint{
			live.Stream(Notes),
			live.Call(Post).Bind(func(a live.Access, m *note) { m.From = a.Member }),
		},
	}))
}

// A page posts under the name that Authorize gives it, and only to the boards that Authorize allows.
func Example() {
	n, err := node.New(node.Config{
		App: "boards", Release: "1.0.0", Cookie: rand.Text(), Bind: "127.0.0.1:0", Shards: 8, Kinds: []node.Kind{Boards}, Volatile: true,
	})
	if err != nil {
		panic(err)
	}

	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error)

	go func() { done <- n.Run(ctx) }()

	mux := http.NewServeMux()
	boardRoutes(n, mux)

	server := httptest.NewServer(mux)

	fmt.Println(postAsPage(ctx, server.URL, "public", `{"From":"bob","Text":"hello"}`))
	fmt.Println(postAsPage(ctx, server.URL, "staff", `{"Text":"hello"}`))

	server.Close()
	stop()
	<-done
	// Output:
	// {"From":"ada","Text":"hello"}
	// {"code":"forbidden","message":"access denied"}
}

// postAsPage returns the outcome of what a page writes as call("board/KEY", "post", message) with the JavaScript module.
func postAsPage(ctx context.Context, url, key, message string) string {
	conn, _, err := websocket.Dial(ctx, url+"/live/socket", nil)
	if err != nil {
		panic(err)
	}
	defer conn.CloseNow()

	request := fmt.Appendf(nil, `{"op":"call","id":1,"requestId":"1","kind":"board","key":%q,"name":"post","message":%s}`, key, message)
	if err := conn.Write(ctx, websocket.MessageText, request); err != nil {
		panic(err)
	}

	for {
		_, text, err := conn.Read(ctx)
		if err != nil {
			panic(err)
		}

		if event, ours := strings.CutPrefix(string(text), "1\n"); ours {
			_, data, _ := strings.Cut(event, "data: ")

			return strings.TrimSpace(data)
		}
	}
}
