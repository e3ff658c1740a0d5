package doctor

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
)

// healthySurvey describes three voters of release 1 and yields no findings.
func healthySurvey() *Survey {
	s := &Survey{
		status: admin.Status{
			Health: admin.Healthy, Leader: "a", Node: "a", Voters: 3, VotersHealthy: 3, Tolerates: 1,
			Releases: []admin.Release{{Release: "1", Nodes: 3, Shards: 8}},
		},
		raft: admin.Raft{Wanted: 3},
	}

	for _, name := range []string{"a", "b", "c"} {
		s.members = append(s.members, admin.Member{Node: name, Release: "1", Status: admin.StatusAlive, Hosting: true, Raft: admin.RaftVoter})
		s.scrapes = append(s.scrapes, scrape{node: name, segue: "0.1.0", durable: true, free: 1 << 30, most: time.Second})
	}

	return s
}

func useMemory(s *Survey, mibOf100 int) {
	for i := range s.scrapes {
		s.members[i].Shards = 1
		s.scrapes[i].text = fmt.Appendf(nil, "segue_memory_limit_bytes 1.048576e+08\nsegue_memory_used_bytes %d\n", mibOf100<<20)
	}
}

// Each problem yields its own finding, with a remedy.
func TestDiagnose(t *testing.T) {
	t.Parallel()

	if got := Diagnose(healthySurvey()); len(got) > 0 {
		t.Errorf("diagnose() = %+v of a cluster that is well", got)
	}

	rollout := func(s *Survey, p admin.Phase) {
		s.status.Rollout = &admin.RolloutSummary{Revision: 7, From: "1", To: "2", Phase: p}
	}

	for _, tt := range []struct {
		want, next string
		Severity   Severity
		spoil      func(s *Survey)
	}{
		{"2 shards are without an owner", "segue owners", wrong, func(s *Survey) {
			s.status.Reasons, s.status.Next = []string{"2 shards are without an owner"}, []string{"segue owners"}
		}},
		{"b is unreachable: dead", "segue members", wrong, func(s *Survey) {
			s.status.Reasons = []string{"b is failed"} // must be reported only once
			s.members[1].Status, s.members[1].Flags = admin.StatusFailed, []admin.Flag{{Code: "unreachable", Text: "dead"}}
		}},
		{"syncs take 400ms", "segue drain b", wrong, func(s *Survey) {
			s.status.Reasons, s.status.Next = []string{"syncs take 400ms"}, []string{"segue drain b"}
			s.members[1].Flags = []admin.Flag{{Code: "slow", Text: "syncs take 401ms"}}
		}},
		{"rollout 7 to 2 needs an operator", "segue rollout resume 7", wrong, func(s *Survey) {
			rollout(s, admin.Paused)
			s.status.Releases = append(s.status.Releases, admin.Release{Release: "2", Nodes: 3})
		}},
		{"rollout 7 to 2 could neither finish nor roll back", "segue rollout status 7", wrong, func(s *Survey) { rollout(s, admin.Failed) }},
		{"the disk of c is full (1.0MiB free)", "free disk space", wrong, func(s *Survey) { s.scrapes[2].free = 1 << 20 }},
		{"if one more voter fails", "segue raft list", risky, func(s *Survey) { s.status.VotersHealthy, s.status.Tolerates = 2, 0 }},
		{"there is only one voter", "--voters 3", risky, func(s *Survey) { s.status.Tolerates, s.raft.Wanted = 0, 1 }},
		{"all voters run release 1, which no longer owns", "SIGTERM", risky, func(s *Survey) {
			s.status.Releases = []admin.Release{{Release: "1", Nodes: 3}, {Release: "2", Nodes: 3, Shards: 8}}
		}},
		{"the state of 3 nodes of release 1 will move to 1 of release 2", "start more nodes of release 2", risky, func(s *Survey) {
			rollout(s, admin.Progressing)
			s.status.Releases = append(s.status.Releases, admin.Release{Release: "2", Nodes: 1})
		}},
		{"1 process could not move", "segue processes --quarantined", risky, func(s *Survey) { s.quarantined = make([]admin.Process, 1) }},
		{"2 of 3 voters have no data directory", "--data-dir", risky, func(s *Survey) { s.scrapes[0].durable, s.scrapes[1].durable = false, false }},
		{"0.1.0 on 2 nodes, 0.2.0 on 1 node", "upgrade the older nodes", risky, func(s *Survey) { s.scrapes[0].segue = "0.2.0" }},
		{"loss of a: its nodes use 153 MiB of memory, and the others have room for 150 MiB", "add a node", risky, func(s *Survey) { useMemory(s, 51) }},
		{"the clock of b is ahead of a by at least 4s", "synchronize", risky, func(s *Survey) {
			s.scrapes[1].least, s.scrapes[1].most = 5*time.Second, 6*time.Second
		}},
	} {
		s := healthySurvey()
		tt.spoil(s)

		got := Diagnose(s)
		if len(got) != 1 || got[0].Grade != tt.Severity || !strings.Contains(got[0].What, tt.want) || !strings.Contains(got[0].Next, tt.next) {
			t.Errorf("diagnose() = %+v, want one that is %s: %q, and then %q", got, tt.Severity, tt.want, tt.next)
		}
	}
}

// Missing data, past problems and expected conditions yield no findings.
func TestDiagnoseNothing(t *testing.T) {
	t.Parallel()

	for what, spoil := range map[string]func(s *Survey){
		"no metrics":           func(s *Survey) { s.scrapes = []scrape{{node: "a", err: context.DeadlineExceeded}} },
		"one voter on memory":  func(s *Survey) { s.scrapes[0].durable = false },
		"clocks within limits": func(s *Survey) { s.scrapes[0].least, s.scrapes[0].most = 1900*time.Millisecond, 2900*time.Millisecond },
		"a spare node":         func(s *Survey) { useMemory(s, 50) },
		"a node given up": func(s *Survey) {
			s.members = append(s.members, admin.Member{Node: "d", Status: admin.StatusFenced, Flags: []admin.Flag{{Code: "given_up"}}})
		},
		"two versions in a rollout": func(s *Survey) {
			s.scrapes[0].segue = "0.2.0"
			s.status.Rollout = &admin.RolloutSummary{From: "1", To: "1", Phase: admin.Baking}
		},
	} {
		s := healthySurvey()
		spoil(s)
		if len(Diagnose(s)) > 0 {
			t.Errorf("%s: diagnose() = %+v, want nothing", what, Diagnose(s))
		}
	}
}
