//go:build browser

package browser_test

import (
	"fmt"
)

const welcome = "host: welcome"

func loginScenarios() map[string]clubScenario {
	return map[string]clubScenario{
		"renewed cookie":     renewCookie,
		"other member":       changeMember,
		"logout":             func(c *club) { logOut(c, false) },
		"logout, middleware": func(c *club) { logOut(c, true) },
		"guest logs in":      guestLogsIn,
		"real refusal":       realRefusal,
	}
}

// Each renewal revokes the cookie of the open socket, while calls are in flight.
func renewCookie(c *club) {
	const rounds, calls = 3, 10

	c.open(c.server.URL, "ada")
	c.run(`follow("members")`)

	want := []string{welcome}
	c.expectList("texts", want...)

	for round := range rounds {
		for i := range calls {
			want = append(want, fmt.Sprintf("ada: %d.%d", round, i))
		}

		c.expectResult(fmt.Sprintf(`const renewal = login("ada")
			const outcomes = await Promise.all(Array.from({length: %d}, (_, i) => say("%d." + i)))
			await renewal
			return [...new Set(outcomes)]`, calls, round), "ok")
		c.announce("members", "next")
		want = append(want, "host: next")
		c.expectList("texts", want...)
	}

	c.expectResult(`return say("last")`, "ok")
	c.expectList("texts", append(want, "ada: last")...)
	c.expectList("errors")
	c.expectList("states", "open")
}

// A call that was sent for one member does not run as the next.
func changeMember(c *club) {
	c.open(c.server.URL, "ada")
	c.expectResult(`return say("first")`, "ok")
	c.expectResult(`await login("bob"); return say("meant for ada").then(x => x === "ok")`, "false")
	c.expectResult(`return say("second")`, "ok")
	c.run(`follow("members")`)
	c.expectList("texts", welcome, "ada: first", "bob: second")
}

func logOut(c *club, guarded bool) {
	c.open(c.server.URL, "ada")
	c.guarded.Store(guarded)
	c.run(`follow("members")`)
	c.expectList("texts", welcome)

	c.run(`login("")`)
	c.expectList("errors", "forbidden final")
	c.expectHandshakes(5)
	c.announce("members", "later")
	c.expectResult(`return say("logged out")`, "forbidden")
	c.expectList("texts", welcome)

	c.await(`await login("bob"); seen.texts = []; follow("members")`)
	c.expectResult(`return say("back")`, "ok")
	c.expectList("texts", welcome, "host: later", "bob: back")
	c.expectList("states", "open")
}

// The socket's cookie is still good for what the page has.
func guestLogsIn(c *club) {
	c.open(c.server.URL, "")
	c.run(`follow("public")`)
	c.expectList("texts", welcome)
	c.await(`await login("ada"); follow("members")`)
	c.expectList("texts", welcome, welcome)
	c.announce("public", "later")
	c.expectList("texts", welcome, welcome, "host: later")
	c.expectList("errors")
}

// A watch repeats its answer on each new socket, so it shows whether the page has kept its first one.
func realRefusal(c *club) {
	c.open(c.server.URL, "ada")
	c.run(`live.watch("club/members", "archive", {onAnswer: a => seen.answers.push(a.Posts[0].Text)}); follow("staff")`)
	c.expectList("errors", "forbidden final")
	c.expectHandshakes(3)
	c.expectResult(`return [...new Set(await Promise.all(Array.from({length: 10}, () => say("hi", "staff"))))]`, "forbidden")
	c.expectList("answers", "welcome")
	c.expectList("states", "open")
}
