package live_test

import (
	"errors"
	"regexp"
	"testing"
	"testing/synctest"
	"time"
)

const (
	adasLogin = `"login":"911e4c8d6ad45a90388f8728c0f573a7"` // the hash for the member ada; all releases must agree on it
	refused   = `^end{"code":"forbidden","message":"access denied"}`
)

func (s *site) expireLogins() { s.refusal.Store(new(errors.New("the cookie has expired"))) }

func TestARefusalDoesNotInterruptAWorkingPage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		ada := s.open("ada")
		ada.send("follow", theChat).expect("not_found")
		s.Advance(time.Minute)
		ada.send("follow", theChat+`,"key":"bob"`).send("call", saying("hi")+`,"key":"bob","login":"?"`).expect(refused, refused)
	})
}

func TestACallOfAnotherMemberIsNotRepeated(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		newSite(t).open("bob").send("call", saying("hi")+","+adasLogin).expect(`"the login has changed","login"`)
	})
}

func TestARefusalNamesItsSource(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.ban("eve", "hi")
		s.open("eve").send("follow", theChat).expect(`"forbidden".*"final":true`)

		ada := s.open("ada")
		ada.send("call", saying("hi")+`,"messageVersion":3,"login":"?"`).expect(`"not_yet_served".*"elsewhere":true`)
		ada.send("follow", theChat).expect("hi")
		s.expireLogins()
		s.Advance(30 * time.Second)
		ada.expect(refused)
	})
}

func TestAQuietSubscriptionIsAcknowledged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.say("lobby", line{Text: "hi"})
		cursor := s.open("bob").send("follow", theChat).expect("hi")

		for _, protocols := range [][]string{{"segue.2"}, nil} {
			p := s.openSlow(protocols...)
			p.send("follow", theChat+`,"after":"`+cursor+`"`)

			for _, want := range []string{`^0\nevent: hello\n.*"release":"[0-9a-f]{32}"`, `^1\n$`} {
				_, got, err := p.conn.Read(t.Context())
				if err != nil || !regexp.MustCompile(want).Match(got) {
					t.Fatalf("got %q, %v, want %q", got, err, want)
				}
			}
		}
	})
}
