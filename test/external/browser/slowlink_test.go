//go:build browser

package browser_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"
)

const (
	largeText = 20_000 // characters
	// A transfer that takes this many seconds outlasts the time for which either end waits for a sign of life.
	longTransfer = 22
	fastRate     = 1 << 20 // bytes a second
)

func linkScenarios() map[string]clubScenario {
	return map[string]clubScenario{"slow answer": slowAnswer, "slow call": slowCall, "dead link": deadLink}
}

// slowLink returns the URL of a proxy to the club with the given bytes a second. Its sockets buffer what it has not
// carried yet. The function cut makes it drop all further bytes of its open connections.
func (c *club) slowLink(up, down int) (url string, cut func()) {
	ln, err := new(net.ListenConfig).Listen(c.t.Context(), "tcp", "127.0.0.1:0")
	must(c.t, err)
	c.t.Cleanup(func() { ln.Close() })

	var cuts atomic.Int32

	carry := func(from, to net.Conn, rate int, generation int32) {
		context.AfterFunc(c.t.Context(), func() { from.Close() })

		buffer := make([]byte, rate/10)

		for {
			n, err := from.Read(buffer)
			time.Sleep(time.Duration(n) * time.Second / time.Duration(rate))

			switch {
			case cuts.Load() != generation:
				return
			case err != nil:
				to.Close()

				return
			}

			to.Write(buffer[:n])
		}
	}

	go func() {
		for {
			near, err := ln.Accept()
			if err != nil {
				return
			}

			far, err := new(net.Dialer).DialContext(c.t.Context(), "tcp", c.server.Listener.Addr().String())
			if err != nil {
				near.Close()

				return
			}

			go carry(near, far, up, cuts.Load())
			go carry(far, near, down, cuts.Load())
		}
	}()

	return "http://" + ln.Addr().String(), func() { cuts.Add(1) }
}

func slowAnswer(c *club) {
	const count = 10

	text := strings.Repeat("€", largeText)
	for range count {
		c.announce("members", text)
	}

	url, _ := c.slowLink(fastRate, count*len(text)/longTransfer)
	c.open(url, "ada")
	c.run(`live.follow("club/members", "posts", {query: "archive", onError, onEvent: post => seen.texts.push(post.Text),
		onAnswer: ({Posts}) => seen.answers.push(Posts.map(post => post.Text).join("").replace(/€+$/, x => x.length))})`)
	c.expectList("answers", fmt.Sprint("welcome", count*largeText))
	c.expectResult(`return say("after")`, "ok")
	c.expectList("texts", "after")
	c.expectList("states", "open")
}

// The call also outlasts its minute for resending, whose timer the page shortens.
func slowCall(c *club) {
	url, _ := c.slowLink(3*largeText/longTransfer, fastRate)
	c.open(url, "ada")
	c.expectResult(`return say("first")`, "ok")
	c.run(`const original = setTimeout; window.setTimeout = (f, delay) => original(f, delay === 60000 ? 1000 : delay)`)
	c.expectResult(fmt.Sprintf(`return say("€".repeat(%d))`, largeText), "ok")
	c.expectList("states", "open")
}

// The link dies in the middle of an event.
func deadLink(c *club) {
	url, cut := c.slowLink(fastRate, largeText)
	c.announce("members", strings.Repeat("€", largeText))
	c.open(url, "ada")
	c.run(`follow("members")`)
	expect(c.page, c.t, "seen.pieces > 0", true)
	cut()
	c.expectList("states", "open", "reconnecting", "open")
	c.expectList("texts.map(x => x.replace(/€+$/, x => x.length))", welcome, fmt.Sprint("host: ", largeText))
}
