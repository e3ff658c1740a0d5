package live_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/live"
)

const (
	theChat    = `"stream":"chat"`
	theSummary = `"name":"summary"`
	forbidden  = `^end.*"forbidden"`
	notListed  = `^end.*"unknown_message"`
)

func saying(text string) string { return fmt.Sprintf(`"name":"say","message":{"Text":%q}`, text) }

// denials has a test for each row of the table in docs/reference/live.md.
var denials = map[string]func(s *site, ada *page){
	"Read another room": func(s *site, ada *page) {
		s.say("bob", line{Text: secret})
		ada.send("follow", theChat+`,"key":"bob"`).expect(forbidden)
		ada.send("watch", theSummary+`,"key":"bob"`).expect(forbidden)
		ada.send("call", theSummary+`,"key":"bob"`).expect(forbidden)
		s.expectRoom("bob", 1)
	},
	"Write to another room": func(s *site, ada *page) {
		s.say("bob", line{})
		ada.send("call", saying("hi")+`,"key":"bob"`).expect(forbidden)
		s.expectRoom("bob", 1)
	},
	"Appear as another member": func(s *site, ada *page) {
		ada.send("call", `"name":"say","member":"bob","message":{"From":"bob"}`).expect(`"From":"ada"`)
		ada.send("follow", theChat+`,"member":"bob"`).expect(`"From":"ada"`)
		s.expectRoom("lobby", 1, "ada")
		s.open("").send("call", saying("hi")).expect(forbidden)
	},
	"Run any query through a stream": func(s *site, ada *page) {
		s.say("lobby", line{})
		ada.send("follow", theChat+`,"name":"moderation"`).expect(forbidden)
		ada.send("follow", theChat+`,"name":"unlisted"`).expect(notListed)
		ada.send("follow", theChat+`,"name":"say"`).expect("bad_request")
		ada.send("watch", saying("hi")).expect("bad_request")
		s.expectRoom("lobby", 1)
	},
	"Follow although the presence handler refuses": func(s *site, ada *page) {
		ada.send("follow", theChat).expect("not_found")
		s.ban("ada", secret)
		ada.expect(forbidden)

		for _, more := range []string{"", `,"after":"0-0"`, "," + theSummary} {
			ada.send("follow", theChat+more).expect(forbidden)
		}
	},
	"Receive events after an eviction": func(s *site, ada *page) {
		s.say("lobby", line{Text: "before"})
		ada.send("follow", theChat).expect("before")
		bob := s.open("bob").send("follow", theChat)
		bob.expect("before")
		s.ban("ada", "after")
		ada.expect(forbidden)
		bob.expect("after")
		s.expectRoom("lobby", 1, "bob")
	},
	"Watch after an eviction or refusal": func(s *site, ada *page) {
		const theBans = `"name":"bans"`

		s.say("lobby", line{})
		ada.send("watch", theBans).expect("answer")
		bob := s.open("bob").send("watch", theBans)
		bob.expect("answer")
		s.ban("ada", "")
		ada.expect(forbidden)
		bob.expect("ada")
		ada.send("watch", theBans).expect(forbidden)
		ada.send("watch", `"name":"public-bans"`).expect("ada")
		s.expectRoom("lobby", 1, "bob")
	},
	"Stay subscribed after a logout": func(s *site, ada *page) {
		s.say("lobby", line{Text: "before"})
		ada.send("follow", theChat).expect("before")
		ada.send("watch", theSummary).expect("answer")
		s.Advance(time.Minute)
		s.refusal.Store(new(errors.New("logged out")))
		s.Advance(30 * time.Second)
		s.say("lobby", line{Text: secret})
		ada.send("call", saying("hi")).expect(forbidden, forbidden, forbidden)
	},
	"Reach what is not listed": func(_ *site, ada *page) {
		for _, name := range []string{"ban", "segue-attach", "$reset", "$events"} {
			ada.send("call", `"name":"`+name+`"`).expect(notListed)
		}

		ada.send("follow", `"stream":"audit"`).expect(notListed)
		ada.send("call", `"name":"chat"`).expect("bad_request")
	},
	"See another member's events or answers": func(s *site, ada *page) {
		s.say("lobby", line{To: "eve", Text: secret})
		bob := s.open("bob").send("follow", theChat)
		ada.send("follow", theChat).expect()
		s.say("lobby", line{From: "bob", Cards: []string{"ace"}})
		s.say("lobby", line{To: "bob", Text: "psst"})
		ada.expect(`"Cards":\[""\]`)
		bob.expect("ace", "psst")
		ada.send("follow", theChat+","+theSummary).expect(`"Said":3`)
		s.open("guest").send("call", theSummary).send("watch", theSummary).expect("answernull", "answernull")
	},
	"Use another member's request ID": func(s *site, ada *page) {
		ada.send("call", saying("hi")).expect(`"From":"ada"`)
		s.open("bob").send("call", saying("hi")).expect(`"From":"bob"`)
		s.open("ada").send("call", saying("hi")).expect(`"From":"ada"`)
		s.expectRoom("lobby", 2)
	},
	"Read internal errors": func(_ *site, ada *page) {
		ada.send("call", saying("fail")).expect(`"handler".*"ran":true`)
		ada.send("call", saying("panic")).expect("process_poisoned")
		ada.send("call", saying("hi")+`,"key":"panic"`).expect(`"internal"`)
		ada.send("follow", theChat+`,"key":"panic"`).expect(`"internal"`)
		ada.send("call", saying("rude")).expect(`{"code":"rude","message":"be polite","ran":true}`)
	},
	"Connect from a foreign page": func(s *site, _ *page) {
		for origin, want := range map[string]int{
			"https://evil.example": 403, "null": 403, "http://friend.example": 403, "https://friend.example": 101,
		} {
			if _, got := s.dial("ada", origin); got != want {
				s.t.Errorf("origin %s: status %d, want %d", origin, got, want)
			}
		}
	},
	"Send oversized or malformed frames": func(s *site, ada *page) {
		ada.send("call", saying("hi")+`,"key":""`).expect("bad_request")
		ada.send("call", `"name":"say","message":[1]`).expect("bad_request")
		ada.send("follow", theChat+`,"after":"x"`).expect("invalid cursor")
		ada.send("call", saying(strings.Repeat("x", 64<<10))).expect("closed 1009")
		s.open("ada").send("shout", theChat).expect("closed 1008")
	},
	"Flood a node with requests": func(s *site, ada *page) {
		for range 33 {
			ada.send("call", saying("slow"))
		}

		ada.expect(`"busy".*"retry":true`)

		bob := s.open("bob")
		for range 100 {
			bob.send("pong", theChat)
		}

		bob.send("call", `"name":"ban"`).expect()
		bob.expect(notListed)
	},
	"Open subscriptions or sockets without end": func(s *site, ada *page) {
		ada.send("follow", theChat).send("watch", theSummary).expect("not_found", "not_found")
		ada.send("follow", theChat).expect("MaxSubscriptions")
		ada.send("cancel", `"id":1`).expect()
		ada.send("follow", theChat).expect("not_found")
		s.open("ada")
		s.open("ada")

		if _, status := s.dial("ada", ""); status != http.StatusServiceUnavailable {
			s.t.Errorf("the fourth socket got status %d", status)
		}
	},
	"Stay present without answering": func(s *site, ada *page) {
		s.say("lobby", line{Text: "hi"})
		s.open("bob").send("follow", theChat)
		ada.send("follow", theChat).expect("hi")
		ada.mute.Store(true)
		s.Advance(20*time.Second + grace*3/2)
		ada.expect("closed")
		s.expectRoom("lobby", 1, "bob")
	},
}

func TestWhatAUserCannotDo(t *testing.T) {
	t.Parallel()

	manual, err := os.ReadFile("../../docs/reference/live.md")
	_, table, _ := strings.Cut(string(manual), "| A logged-in user cannot |")
	table, _, _ = strings.Cut(table, "\n\n")

	rows := regexp.MustCompile(`(?m)^\| ([^|]+) \|`).FindAllStringSubmatch(table, -1)
	if len(rows) != len(denials) || slices.ContainsFunc(rows, func(row []string) bool { return denials[row[1]] == nil }) {
		t.Errorf("the manual's rows are not those of the test: %q, %v", rows, err)
	}

	for name, attempt := range denials {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t)
				attempt(s, s.open("ada"))
			})
		})
	}
}

func TestVersionsOrderAndResumption(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		p := s.open("ada")

		p.send("call", `"name":"say","message":{"Body":"old"},"messageVersion":1,"replyVersion":1`).expect(`"Body":"old"`)
		p.send("call", saying("new")+`,"messageVersion":3`).expect(`"elsewhere":true`)
		p.send("follow", theChat+`,"eventVersion":3`).expect(`"elsewhere":true`)
		p.send("call", theSummary+`,"quoted":true`).expect(`"Said":"1"`)

		cursor := s.open("bob").send("follow", theChat).expect(`"Text":"old"`)

		var texts []string

		for i := range 20 {
			texts = append(texts, fmt.Sprint("line ", i))
			p.send("call", saying(texts[i]))
		}

		p.expect(texts...)
		s.say("lobby", line{Text: "dealt", Cards: []string{secret}})
		p.send("follow", theChat+`,"eventVersion":1,"after":"`+cursor+`"`).expect(append(texts, `"Body":"dealt"`)...)

		s.refusal.Store(new(fmt.Errorf("%s: %w", secret, segue.ErrRetry)))
		p.send("call", saying("hi")).expect(`"retry":true`)
		s.must(s.Stop(s.edge))
		p.expect("closed 1012")
	})
}

func TestAFullNodeKeepsItsPagesAndRefusesMore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		p := s.open("ada")
		p.send("follow", `"stream":"public"`).expect("not_found")
		s.memory.Store(93)
		s.Advance(time.Second)

		if _, status := s.dial("bob", ""); status != http.StatusServiceUnavailable {
			t.Errorf("a further socket got status %d", status)
		}

		p.send("follow", theChat).expect(`"memory_limit".*"retry":true`)
		p.send("call", saying("hi")).expect("hi", "hi")
		s.expectRoom("lobby", 1) // the public stream attaches no member
	})
}

func TestInvalidConfigs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, one := newSite(t), []live.Endpoint{live.Call(say)}

		for want, cfg := range map[string]live.Config{
			"Authorize is nil": {Expose: one},
			"Expose is empty":  {Authorize: s.authorize},
			"negative":         {Authorize: s.authorize, Expose: one, Rate: -1},
			"Origins":          {Authorize: s.authorize, Expose: one, Origins: []string{"*"}},
			"twice":            {Authorize: s.authorize, Expose: slices.Concat(one, one)},
			"room.typo is not": {Authorize: s.authorize, Expose: []live.Endpoint{live.Stream(node.DeclareStream[line](state, "typo"))}},
			"room.say is not":  {Authorize: s.authorize, Expose: []live.Endpoint{live.Query(node.DeclareQuery[line, line](state, "say"))}},
		} {
			if _, err := live.New(s.edge.Node, cfg); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want an error with %q", err, want)
			}
		}
	})
}
