package wiretext

import (
	"fmt"
	"strings"
)

const supersededWith = "superseded with "

// Superseded begins the message of a rollout that was ended in favor of a release. More text may follow a space.
func Superseded(successor string) string { return supersededWith + successor }

// IsSuperseded recognizes [Superseded].
func IsSuperseded(message string) bool { return strings.HasPrefix(message, supersededWith) }

// Successor returns the release in a message for which [IsSuperseded] is true.
func Successor(message string) string {
	release, _, _ := strings.Cut(strings.TrimPrefix(message, supersededWith), " ")

	return release
}

// NoNodeLeft is the message of a rollout that turns back because its target has no nodes.
func NoNodeLeft(release string) string { return "no node of release " + release + " is left" }

// IsNoNodeLeft recognizes [NoNodeLeft].
func IsNoNodeLeft(message, release string) bool { return message == NoNodeLeft(release) }

// Outage is the message of a rollout that turns back because its target has no nodes after a crash that no node of its source survived.
const Outage = "all nodes crashed"

// NotStarted is appended to the target of a rollout that failed before its first move. No node can have such a release.
const NotStarted = " (not started)"

// AutomaticPrefix begins the request ID of an automatic rollout.
const AutomaticPrefix = "auto/"

// IsAutomatic recognizes the request ID of an automatic rollout.
func IsAutomatic(request string) bool { return strings.HasPrefix(request, AutomaticPrefix) }

const neededToJudge = "are needed to judge"

// TooFewTurns ends the reason of a gate that has too little data on the "old" or the "new" release.
func TooFewTurns(side string, ran float64, needed int) string {
	return fmt.Sprintf("the %s release ran %.0f turns, %d %s", side, ran, needed, neededToJudge)
}

// IsTooFewTurns recognizes [TooFewTurns].
func IsTooFewTurns(reason string) bool { return strings.HasSuffix(reason, neededToJudge) }

// These begin the retryable errors with which a node reports that the start of a rollout is still in progress.
const (
	WaitingForChecks  = "waiting for checks" // followed by ": " and the progress
	WaitingForHook    = "waiting for hook"
	WaitingForAnswers = "waiting for gate answers"
)

// IsWaiting reports whether an error says that the start of a rollout is still in progress.
func IsWaiting(detail string) bool {
	return strings.Contains(detail, WaitingForChecks) || strings.Contains(detail, WaitingForHook) ||
		strings.Contains(detail, WaitingForAnswers)
}

// ChecksProgress returns [WaitingForChecks] with the progress that follows it in an error, or "".
func ChecksProgress(detail string) string {
	_, rest, found := strings.Cut(detail, WaitingForChecks+": ")
	if !found {
		return ""
	}

	progress, _, _ := strings.Cut(rest, ":")

	return WaitingForChecks + ": " + progress
}

// CheckIncomplete begins the only reason of a failed readiness check "compatible" that is no verdict on the release.
const CheckIncomplete = "cannot check yet whether this release can take the cluster's state"

// IsCheckIncomplete recognizes [CheckIncomplete].
func IsCheckIncomplete(reason string) bool { return strings.HasPrefix(reason, CheckIncomplete) }

const awaitsNodes = "; continuing once this stage has passed and enough new nodes have joined"

// AwaitsNodes is the message of an automatic rollout that has reached a stage.
func AwaitsNodes(stage string) string { return "reached " + stage + awaitsNodes }

// IsAwaitsNodes recognizes [AwaitsNodes].
func IsAwaitsNodes(message string) bool { return strings.HasSuffix(message, awaitsNodes) }
