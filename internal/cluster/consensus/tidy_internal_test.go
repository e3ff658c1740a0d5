package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// A leader forgets removed followers, because it iterates over all followers on every commit.
func TestHeraldForgetsRemovedServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Raft{fsm: &fsm{}}
		r.fsm.remember(1, raft.Configuration{Servers: []raft.Server{{ID: "stays", Address: "stays"}}})

		h := newCommitNotifier(nil, r)
		for _, id := range []raft.ServerID{"stays", "removed"} {
			h.appended(id, raft.ServerAddress(id), &raft.AppendEntriesRequest{Term: 1})
		}

		l := newLink(r.self, nil, nil)
		go r.tidy(l, h)

		<-time.After(tidyEvery)
		synctest.Wait()

		if _, ok := h.followers["stays"]; !ok || len(h.followers) != 1 {
			t.Errorf("the herald knows %d followers, want only the one that stays", len(h.followers))
		}

		close(l.stopped)
	})
}
