package wiretext

import "strings"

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
