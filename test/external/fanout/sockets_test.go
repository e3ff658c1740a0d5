//go:build peers

package fanout_test

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/coder/websocket"
)

// These are the frames with which a follower subscribes to a key in each system.
const (
	segueSubscribe      = `{"op":"follow","id":1,"kind":"topic","key":"%d","stream":"events","after":"CURSOR"}`
	centrifugeSubscribe = `{"id":1,"connect":{"token":"%d"}}`
)

// runSocket follows one stream over a WebSocket.
func (f *follower) runSocket(ctx context.Context, s system, key int) error {
	for {
		err := f.readSocket(ctx, s, strings.Replace(fmt.Sprintf(s.subscribe, key), "CURSOR", string(f.cursor), 1))
		if websocket.CloseStatus(err) != websocket.StatusServiceRestart {
			return err
		}

		f.reconnects.Add(1)
		time.Sleep(time.Second) // as a client pauses before it reconnects
	}
}

func (f *follower) readSocket(ctx context.Context, s system, subscribe string) error {
	f.dials <- struct{}{}
	conn, _, err := websocket.Dial(ctx, "ws://"+s.edge+"/socket", nil)
	<-f.dials

	if err != nil {
		return err
	}

	context.AfterFunc(ctx, func() { conn.CloseNow() })
	conn.SetReadLimit(-1)

	ctx = context.WithoutCancel(ctx)
	conn.Write(ctx, websocket.MessageText, []byte(subscribe))

	for message := new(bytes.Buffer); ; message.Reset() {
		_, r, err := conn.Reader(ctx)
		if err != nil {
			return err
		}

		message.ReadFrom(r)

		if bytes.Equal(message.Bytes(), []byte("0\n")) { // Segue's heartbeat; centrifuge is set to need no answer
			conn.Write(ctx, websocket.MessageText, []byte(`{"op":"pong"}`))
		} else if !bytes.HasPrefix(message.Bytes(), []byte("0\n")) { // Segue's greeting precedes the subscription
			for line := range bytes.Lines(message.Bytes()) {
				if id, ok := bytes.CutPrefix(line, []byte("id: ")); ok {
					f.cursor = append(f.cursor[:0], bytes.TrimSpace(id)...)
				}

				f.count(line)
			}
		}
	}
}
