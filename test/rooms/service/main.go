// Command service is the chat service of package rooms. ROOMS_RELEASE, ROOMS_FAULT and ROOMS_FEATURE select its release.
package main

import (
	"bytes"
	"encoding/json"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/stream"
	"github.com/segue-cluster/segue/test/rooms"
)

type (
	none = struct{}
	line struct{ ID string }

	room struct {
		Lines  []string
		Points int64
		Chat   node.EventLog[line]
	}

	transcript struct {
		Lines  []string
		Points int64
	}
)

var (
	release = os.Getenv("ROOMS_RELEASE")
	fault   = rooms.Fault(os.Getenv("ROOMS_FAULT"))

	state = define()
	chat  = node.DeclareStream[line](state, "chat")
	say   = node.Declare[line, none](state, "say")
	vote  = node.Declare[none, none](state, "vote")
	read  = node.DeclareQuery[none, transcript](state, "read")

	retained = make(chan []byte, 2000) // bounds the leak
	ballot   sync.RWMutex
	poller   sync.Once
)

func define() *schema.Kind[room] {
	if fault != rooms.WrongConversion {
		return schema.MustDefine[room]("room", 1)
	}

	type scaled struct{ Points int64 }

	return schema.MustDefine[room]("room", 2, schema.Lens(1, "Rescale the points.", schema.Split("Points",
		func(points int64) (scaled, error) { return scaled{points * 10}, nil },
		func(s scaled) (int64, error) { return s.Points / 10, nil })))
}

func main() {
	// The kind is not Pure, so that the answers gate leaves its writes to the later gates.
	options := []node.KindOption{
		node.Mirrors(1), say.On(onSay), vote.On(onVote),
		chat.In(func(r *room) *node.EventLog[line] { return &r.Chat }, node.Retention{Count: 20}),
		read.On(func(_ *node.Turn, r *room, _ none) (transcript, error) {
			return transcript{Lines: slices.Clone(r.Lines), Points: r.Points}, nil
		}),
	}

	if hasFeature {
		options = append(options, shout.On(onShout))
	}

	node.Main(node.Service{App: "rooms", Release: release, Kinds: []node.Kind{node.NewKind(state, options...)}, Routes: routes})
}

func onSay(t *node.Turn, r *room, l line) (none, error) {
	if fault == rooms.MemoryLeak {
		select {
		case retained <- bytes.Repeat([]byte{1}, 256<<10):
		default:
		}
	}

	if fault == rooms.GoroutineLeak {
		for range 10 {
			go func() { <-time.After(10 * time.Minute) }()
		}
	}

	if fault == rooms.DescriptorLeak {
		for range 4 {
			if f, err := os.Open(os.DevNull); err == nil {
				time.AfterFunc(10*time.Minute, func() { _ = f.Close() })
			}
		}
	}

	r.Lines = append(r.Lines, l.ID)
	r.Points++

	return none{}, chat.Append(t, r, l)
}

func onVote(_ *node.Turn, r *room, _ none) (none, error) {
	ballot.Lock()
	defer ballot.Unlock()

	if fault == rooms.RarePanic {
		panic("no ballot is open")
	}

	if fault == rooms.Deadlock {
		ballot.RLock()
		defer ballot.RUnlock()
	}

	r.Points++

	return none{}, nil
}

func routes(n *node.Node, mux *http.ServeMux) {
	mux.HandleFunc("POST /rooms/{room}/lines", func(w http.ResponseWriter, r *http.Request) {
		if fault == rooms.BrokenRoute {
			http.Error(w, "a template is missing", http.StatusInternalServerError)

			return
		}

		_, err := say.Call(r.Context(), n, r.PathValue("room"), line{r.FormValue("id")})
		respond(w, nil, err)
	})
	mux.HandleFunc("POST /rooms/{room}/votes", func(w http.ResponseWriter, r *http.Request) {
		_, err := vote.Call(r.Context(), n, r.PathValue("room"), none{})
		respond(w, nil, err)
	})
	mux.HandleFunc("GET /rooms/{room}", func(w http.ResponseWriter, r *http.Request) {
		all, err := read.Call(r.Context(), n, r.PathValue("room"), none{})
		respond(w, all.Lines, err)
	})
	mux.HandleFunc("GET /rooms/{room}/live", func(w http.ResponseWriter, r *http.Request) { serveSocket(n, w, r) })
	website(n, mux)

	if hasFeature {
		mux.HandleFunc("POST /rooms/{room}/shouts", func(w http.ResponseWriter, r *http.Request) { serveShout(n, w, r) })
	}
}

func respond(w http.ResponseWriter, lines []string, err error) {
	if err == nil {
		err = json.NewEncoder(w).Encode(lines)
	}

	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

func serveSocket(n *node.Node, w http.ResponseWriter, r *http.Request) {
	if fault == rooms.BrokenUpgrade {
		w = struct{ http.ResponseWriter }{w}
	}

	w.Header().Set("Release", release)

	conn, err := websocket.Accept(w, r, nil)
	if err != nil {
		return
	}

	defer func() { _ = conn.Close(websocket.StatusServiceRestart, "") }()

	if fault == rooms.SocketPanic {
		time.AfterFunc(3*time.Second, func() { panic("in the connection's heartbeat") })
	}

	if fault == rooms.BusyLoop {
		poller.Do(func() { go spin() })
	}

	ctx := conn.CloseRead(r.Context())

	for item, err := range chat.Follow(ctx, n, r.PathValue("room"), stream.Cursor(r.FormValue("after"))) {
		if err != nil || wsjson.Write(ctx, conn, item.Cursor) != nil {
			return
		}
	}
}

func spin() {
	for began := time.Now(); time.Since(began) < 5*time.Minute; {
	}
}
