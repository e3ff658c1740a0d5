package live_test

import (
	"testing"
	"testing/synctest"
)

func TestADepartureEvictsAnotherMember(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.say("lobby", line{Text: "hi"})

		host, visitor := s.open("host").send("follow", theChat), s.open("visitor").send("follow", theChat)
		visitor.expect("hi")
		host.conn.CloseNow()
		s.Advance(2 * grace)
		visitor.expect(forbidden)
		s.expectRoom("lobby", 1)
	})
}

func TestPagesGetTheLastEvent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.say("lobby", line{Text: "hi"})

		bob := s.open("bob").send("follow", theChat)
		bob.expect("hi")
		s.say("lobby", line{Text: "bye"})
		bob.expect("bye", "not_found")
	})
}

func TestTheLastTurnEvictsAMember(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.say("lobby", line{Text: "hi"})

		founder := s.open("founder").send("follow", theChat)
		founder.expect("hi")
		s.ban("founder", secret)
		founder.expect("not_found")
	})
}

// A browser closes a socket on invalid UTF-8, and would meet the same event after each reconnect.
func TestPagesGetOnlyValidUTF8(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.say("lobby", line{Extra: []byte("\"a\xffb\"")})
		s.open("bob").send("follow", theChat).expect("a.b")
	})
}

func TestAnOlderVersionHidesARenamedField(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.say("lobby", line{Text: "hi", Account: secret})
		s.open("bob").send("follow", theChat+`,"eventVersion":1`).expect(`"Body":"hi"`)
	})
}

func TestACallIsTiedToItsLogin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, call := newSite(t), saying("hi")+`,"requestId":"r",`
		ada := s.open("ada")
		ada.send("call", call+`"login":"?"`).expect("^end.*" + adasLogin)
		ada.send("call", call+adasLogin).expect("^answer")
		s.open("bob").send("call", call+adasLogin).expect(forbidden)
		s.open("ada").send("call", call+adasLogin).expect("^answer")
		s.expectRoom("lobby", 1)
	})
}
