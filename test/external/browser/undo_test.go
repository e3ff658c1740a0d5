//go:build browser

package browser_test

import (
	"errors"
	"net/http"
	"slices"

	"github.com/segue-cluster/segue/node/live"
)

func refuseAll(cfg *live.Config) {
	cfg.Authorize = func(*http.Request, live.Access) (string, error) { return "", errors.New("a bug") }
}

func releaseScenarios() map[string]clubScenario {
	return map[string]clubScenario{
		"undo of a lockout": undo("forbidden", refuseAll),
		"undo of a removal": undo("unknown_message", func(cfg *live.Config) { cfg.Expose = cfg.Expose[1:] }),
		"undo of a panic": undo("internal", func(cfg *live.Config) {
			cfg.Expose[0] = live.Stream(posts).Filter(func(live.Access, clubPost) (clubPost, bool) { panic("a bug") })
		}),
		"logout during a lockout": logoutDuringLockout,
		"logout after a deploy":   logoutAfterDeploy,
		"partial refusal":         partialRefusal,
		"opposite refusals":       oppositeRefusals,
	}
}

// deploy moves the page to a new release, whose configuration has been edited.
func (c *club) deploy(edit func(*live.Config)) {
	cfg := c.config()
	edit(&cfg)
	c.serve(c.start("1.0.1"), cfg).stop()
}

func (c *club) openAndFollow() {
	c.open(c.server.URL, "ada")
	c.run(`follow("members")`)
	c.expectList("texts", welcome)
}

// The faulty release keeps its socket after the undo, so the page must find the good one.
func undo(code string, fault func(*live.Config)) clubScenario {
	return func(c *club) {
		c.openAndFollow()
		c.deploy(fault)
		c.expectList("states.slice(0, 3)", "open", "reconnecting", "open")
		c.announce("members", "meanwhile")
		c.expectList("errors", code)
		expect(c.page, c.t, "live.state", "mismatched")

		c.serve(c.node, c.config())
		c.expectList("texts", welcome, "host: meanwhile")
		c.expectResult(`return say("cured")`, "ok")
		c.expectList("texts", welcome, "host: meanwhile", "ada: cured")
		c.expectList("errors", code)
		c.expectList("states", "open", "reconnecting", "open", "mismatched", "open")
	}
}

func logoutDuringLockout(c *club) {
	c.openAndFollow()
	c.deploy(refuseAll)
	c.expectList("errors", "forbidden")
	c.expectResult(`await login(""); return say("refused")`, "forbidden")
	c.serve(c.node, c.config()).stop()
	c.expectList("errors", "forbidden", "forbidden final")
	expect(c.page, c.t, "live.state", "open")
}

func logoutAfterDeploy(c *club) {
	c.openAndFollow()
	c.deploy(func(*live.Config) {})
	c.expectList("states", "open", "reconnecting", "open")
	c.announce("members", "deployed")
	c.expectList("texts", welcome, "host: deployed")
	c.run(`login("")`)
	c.expectList("errors", "forbidden final")
}

// The search for a node with the stream leaves the page's watch on its socket.
func partialRefusal(c *club) {
	c.openAndFollow()
	c.deploy(func(cfg *live.Config) { cfg.Expose = cfg.Expose[1:] })
	c.expectList("errors", "unknown_message")
	c.run(`live.watch("club/members", "archive", {onAnswer: a => seen.answers.push(a.Posts[0].Text)})`)
	c.awaitProbes()
	c.expectList("answers", "welcome")
	c.expectList("states", "open", "reconnecting", "open", "mismatched")
}

// Each of two releases lacks one subscription of the page, which moves only once.
func oppositeRefusals(c *club) {
	withoutArchive, withoutPosts := c.config(), c.config()
	withoutArchive.Expose, withoutPosts.Expose = slices.Delete(withoutArchive.Expose, 1, 2), withoutPosts.Expose[1:]
	other := c.start("1.0.1")

	c.openAndFollow()
	c.serve(c.node, withoutArchive).stop()
	c.expectList("states", "open", "reconnecting", "open")
	c.serve(other, withoutPosts)
	c.run(`live.watch("club/members", "archive", {onAnswer: a => seen.answers.push(a.Posts[0].Text), onError})`)
	c.expectList("errors", "unknown_message", "unknown_message")

	c.serve(c.node, withoutArchive)
	c.awaitProbes()
	c.expectList("answers", "welcome")
	c.expectList("errors", "unknown_message", "unknown_message")
}

// awaitProbes waits until the page has opened and closed a further socket.
func (c *club) awaitProbes() {
	before := c.handshakes.Load()
	c.cluster.Await("the page has tried further nodes", func() bool { return c.handshakes.Load() >= before+2 })
}
