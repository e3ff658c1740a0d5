package live_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestStalledPageHoldsMemory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.ban(strings.Repeat("x", 600<<10), "first")

		reader, stalled := s.open("ann"), &page{site: s}
		reader.conn.SetReadLimit(-1)
		reader.send("follow", `"stream":"public"`).expect("first")

		stalled.conn, _ = s.dial("bob", "")
		stalled.conn.Read(t.Context()) // the greeting
		stalled.send("watch", `"name":"public-bans"`)
		s.Advance(time.Second)
		s.memory.Store(99)
		s.ban("", strings.Repeat("y", 100<<10))

		reader.send("call", `"name":"public-bans"`)
		s.Advance(time.Second)
		reader.expect("memory_limit")

		stalled.conn.CloseNow()
		reader.expect("yyy")
		reader.send("call", `"name":"public-bans"`).expect("xxx")
		s.memory.Store(0)
	})
}
