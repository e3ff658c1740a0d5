package live_test

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/coder/websocket"
)

const (
	linkRate = 2000 // bytes a second
	pong     = `{"op":"pong"}`
)

// A slowPage reads as the module does on a slow link: it sees only whole messages, and gives up after 15 s without one.
type slowPage struct {
	*page

	buffered int // bytes that a proxy takes at once, before the link carries them
}

func (s *site) openSlow(protocols ...string) *slowPage {
	s.protocols = protocols
	p := &slowPage{page: &page{site: s}}
	p.conn, _ = s.dial("ada", "")
	p.conn.SetReadLimit(-1)

	return p
}

// readUntil returns the messages for request 1, up to that which contains a text.
func (p *slowPage) readUntil(last string) (bodies []string) {
	p.t.Helper()

	for range 1000 {
		for _, text := range p.readBuffer() {
			delay := time.Duration(len(text)) * time.Second / linkRate
			if delay > 15*time.Second || !utf8.Valid(text) {
				p.t.Fatalf("a message of %d bytes takes %v, or is invalid", len(text), delay)
			}

			time.Sleep(delay)
			p.must(p.conn.Write(p.t.Context(), websocket.MessageText, []byte(pong)))

			if body, ok := bytes.CutPrefix(text, []byte("1\n")); ok {
				bodies = append(bodies, string(body))
			}

			if bytes.Contains(text, []byte(last)) {
				return bodies
			}
		}
	}

	p.t.Fatalf("no message has %q", last)

	return nil
}

// readBuffer reads messages until the proxy's buffer is full, or one of them is not large.
func (p *slowPage) readBuffer() (messages [][]byte) {
	p.t.Helper()

	for size := 0; ; {
		_, text, err := p.conn.Read(p.t.Context())
		p.must(err)

		messages, size = append(messages, text), size+len(text)
		if size >= p.buffered || len(text) < 8<<10 {
			return messages
		}
	}
}

func TestALargeAnswerCrossesASlowLink(t *testing.T) {
	t.Parallel()

	for _, buffered := range []int{0, 100 << 10} {
		synctest.Test(t, func(t *testing.T) {
			s, name := newSite(t), strings.Repeat("aé€😀", 40<<10)
			s.ban(name, "")

			p := s.openSlow("segue.2")
			p.buffered = buffered
			p.send("call", `"name":"public-bans"`)
			s.Advance(time.Second)

			// The third subscription exceeds the limit, and its report waits behind the answer.
			p.send("follow", `"stream":"public"`).send("follow", `"stream":"public"`).send("follow", `"stream":"public"`)

			got := strings.Join(p.readUntil("MaxSubscriptions"), "")
			if !strings.HasPrefix(got, "event: answer\n") || !strings.Contains(got, name) || !strings.HasSuffix(got, "}\n\n") {
				t.Errorf("the pieces have %d bytes, and are not the answer", len(got))
			}
		})
	}
}

func TestABacklogCrossesASlowLink(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)

		for i := range 50 {
			s.say("lobby", line{Text: strings.Repeat("é", 250*i)})
		}

		s.say("lobby", line{Text: "last"})

		p := s.openSlow("segue.2")
		p.send("follow", `"stream":"public"`)

		if events := strings.Count(strings.Join(p.readUntil("last"), ""), "\ndata: "); events != 51 {
			t.Errorf("got %d events, want 51", events)
		}
	})
}

func TestALargeCallCrossesASlowLink(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newSite(t).open("ada")
		p.mute.Store(true) // its pongs wait behind the call
		p.conn.SetReadLimit(-1)

		w, err := p.conn.Writer(t.Context(), websocket.MessageText)
		p.must(err)
		fmt.Fprint(w, `{"op":"call","id":1,"requestId":"r","kind":"room","key":"lobby","name":"say","message":{"Text":"`)

		for range 60 {
			io.WriteString(w, strings.Repeat("x", 1000))
			time.Sleep(time.Second)
		}

		io.WriteString(w, `"}}`)
		p.must(w.Close())
		p.expect("^answer")
	})
}

func TestALateResendDoesNotRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		p := s.open("ada")
		p.send("call", saying("early")+`,"expires":60`).expect("^answer")
		s.Advance(time.Minute)
		p.send("call", saying("late")+`,"expires":60`).expect(`^end{"code":"deadline_exceeded",[^,]*,"retry":true}`)
		s.expectRoom("lobby", 1)
	})
}

func TestAPageThatDoesNotReadIsDisconnected(t *testing.T) {
	t.Parallel()

	for answers, limit := range map[bool]time.Duration{false: 25 * time.Second, true: 6 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t)
			s.ban(strings.Repeat("x", 600<<10), "")

			p := s.openSlow("segue.2")
			p.send("call", `"name":"public-bans"`)

			for range limit / time.Second {
				if answers {
					p.conn.Write(t.Context(), websocket.MessageText, []byte(pong))
				}

				s.Advance(time.Second)
			}

			for range 10 { // more messages than the network buffers
				if _, _, err := p.conn.Read(t.Context()); err != nil {
					return
				}
			}

			t.Errorf("the socket is open after %v", limit)
		})
	}
}
