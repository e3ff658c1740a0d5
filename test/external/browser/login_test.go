//go:build browser

package browser_test

import (
	"fmt"
)

const welcome = "host: welcome"

func loginScenarios() map[string]clubScenario {
	return map[string]clubScenario{
		"renewed cookie":        func(c *club) { renewCookie(c, currentModule) },
		"renewed cookie, 0.5.0": func(c *club) { renewCookie(c, releasedModule) },
		"other member":          func(c *club) { changeMember(c, currentModule) },
		"other member, 0.5.0":   func(c *club) { changeMember(c, releasedModule) },
		"logout":                func(c *club) { logOut(c, false) },
		"logout, middleware":    func(c *club) { logOut(c, true) },
		"guest logs in":         guestLogsIn,
		"real refusal":          realRefusal,
	}
}

// Each renewal revokes the cookie of the open socket, while calls are in flight.
func renewCookie(c *club, module string) {
	const rounds, calls = 3, 10

	renew := `login("ada")`
	if module == releasedModule { // it tries only one new socket, which must not overtake the new cookie
		renew = `await fetch("/login?name=ada&keep=1").then(() => fetch("/expire"))`
	}

	c.open(c.server.URL, "ada", module)
	c.run(`follow("members")`)

	want := []string{welcome}
	c.expectList("texts", want...)

	for round := range rounds {
		for i := range calls {
			want = append(want, fmt.Sprintf("ada: %d.%d", round, i))
		}

		c.expectResult(fmt.Sprintf(`const renewal = %s
			const outcomes = await Promise.all(Array.from({length: %d}, (_, i) => say("%d." + i)))
			await renewal
			return [...new Set(outcomes)]`, renew, calls, round), "ok")
		c.announce("members", "next")
		want = append(want, "host: next")
		c.expectList("texts", want...)
	}

	c.expectResult(`return say("last")`, "ok")
	c.expectList("texts", append(want, "ada: last")...)

	if module == currentModule {
		c.expectList("errors")
		c.expectList("states", "open")
	}
}

// A call that was sent for one member does not run as the next.
func changeMember(c *club, module string) {
	c.open(c.server.URL, "ada", module)
	c.expectResult(`return say("first")`, "ok")
	c.expectResult(`await login("bob"); return say("meant for ada").then(x => x === "ok")`, "false")
	c.expectResult(`return say("second")`, "ok")
	c.run(`follow("members")`)
	c.expectList("texts", welcome, "ada: first", "bob: second")
}

func logOut(c *club, guarded bool) {
	c.open(c.server.URL, "ada", currentModule)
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
	c.open(c.server.URL, "", currentModule)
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
	c.open(c.server.URL, "ada", currentModule)
	c.run(`live.watch("club/members", "archive", {onAnswer: a => seen.answers.push(a.Posts[0].Text)}); follow("staff")`)
	c.expectList("errors", "forbidden final")
	c.expectHandshakes(3)
	c.expectResult(`return [...new Set(await Promise.all(Array.from({length: 10}, () => say("hi", "staff"))))]`, "forbidden")
	c.expectList("answers", "welcome")
	c.expectList("states", "open")
}
