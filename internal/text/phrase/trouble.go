package phrase

import (
	"strings"

	"github.com/segue-cluster/segue/admin"
)

// TroubleCommand lists the faults that [Trouble] counts.
const TroubleCommand = "segue trouble"

// Trouble formats the counts that are not zero: 1 poisoned process, 2 stuck handlers.
func Trouble(c admin.TroubleCounts) string {
	var parts []string

	for _, p := range [...]struct {
		n         uint64
		one, many string
	}{
		{c.Poisoned, "poisoned process", "poisoned processes"},
		{c.Stuck, "stuck handler", "stuck handlers"},
		{c.FullMailboxes, "full mailbox", "full mailboxes"},
		{c.DeadLetters, "dead letter", "dead letters"},
	} {
		if p.n > 0 {
			parts = append(parts, Plural(p.n, p.one, p.many))
		}
	}

	return strings.Join(parts, ", ")
}

// Remedy returns advice for a fault of a process, and possibly a command to show after the advice. The address in
// process must already be quoted for a shell.
func Remedy(t admin.FaultType, process string) (advice, command string) {
	switch t {
	case admin.FaultPoisoned:
		return "fix the panic, then check the state and put it back", "segue processes get " + process
	case admin.FaultStuck:
		return "unblock what the handler waits for, and give it a deadline", ""
	case admin.FaultMailboxFull:
		return "slow the callers down, or speed the handler up", "segue top"
	case admin.FaultDeadLetters:
		return "fix the cause, then retry or discard them", "segue dead-letters --sender " + process
	}

	return "", ""
}

// Quorumless reports whether too few voters are alive to elect a leader.
func Quorumless(s *admin.Status) bool {
	return s.Leader == "" && s.VotersHealthy < s.Voters/2+1 && s.Voters > 0
}

// The advice and the command to suggest when the cluster has no quorum. Without further arguments, the command
// only reports and changes nothing.
const (
	QuorumAdvice  = "restart the missing voters with their data directories, or repair the network; if they are lost for good, run"
	QuorumCommand = "segue raft recover"
)
