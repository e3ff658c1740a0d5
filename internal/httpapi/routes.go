package httpapi

import (
	"net/http"
	"slices"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// routes lists the operations of the admin API. The tests in test/external/openapi call each one, and need a
// sample request for any operation that requires a body or query parameters.
func (a *adminHandler) routes() []route {
	return slices.Concat(a.clusterRoutes(), a.rolloutRoutes(), a.processRoutes(), a.recoveryRoutes(), a.archiveRoutes())
}

func (a *adminHandler) clusterRoutes() []route {
	return []route{
		readRoute(a, "/v1/status", "getStatus", "Health, leader, shards and releases", a.status),
		readRoute(a, "/v1/version", "getVersion", "Version of this node", a.version),
		readRoute(a, "/v1/versions", "listVersions", "Schema versions by release", a.versions),
		readRoute(a, "/v1/versions/stored", "countStoredVersions", "Stored processes by schema version", a.storedVersions),
		streamRoute[admin.RewriteRequest, admin.Rewrite](http.MethodPost, "/v1/versions/rewrite", "rewriteVersions",
			"Rewrite stored processes in the current schema versions; the last line is the result, and disconnecting cancels", a.rewrite),
		readRoute(a, "/v1/owners", "listOwners", "Shards and their owners", a.owners,
			query[[]uint32]("shard", "Only these shards"), query[string]("node", "Only shards of this node, by name or ID"),
			query[string]("release", "Only shards of this release"), query[string]("state", "Only shards in this state")),
		streamRoute[none, admin.Event](http.MethodGet, pathEvents, "listEvents", "Cluster events", a.events,
			query[uint64]("since", "Only events after this index; the header Last-Event-ID overrides it"),
			query[[]string]("type", "Only these types or groups of types"),
			query[bool]("follow", "Keep streaming; implied by server-sent events")).serving(apiwire.TypeJSONL, apiwire.TypeSSE),

		readRoute(a, "/v1/members", "listMembers", "Nodes", a.members),
		changeRoute(a, "/v1/members/{node}/drain", "drainMember", "Move all shards off a node", a.drain),
		changeRoute(a, "/v1/members/{node}/undrain", "undrainMember", "End a drain", a.undrain),
		changeRoute(a, "/v1/members/{node}/leave", "stopMember", "Drain and stop a live node", a.leave),
		changeRoute(a, "/v1/members/{node}/force-leave", "fenceMember", "Fence a dead node", a.forceLeave),
	}
}

func (a *adminHandler) rolloutRoutes() []route {
	return []route{
		changeRoute(a, "/v1/plan", "planRollout", "Preview a rollout", a.plan),
		streamRoute[admin.RehearsalRequest, admin.Rehearsal](http.MethodPost, "/v1/rehearsals", "rehearse",
			"Rehearse a rollout; the last line is the result, and disconnecting cancels", a.rehearse),
		changeRoute(a, "/v1/allowed-releases", "allowRelease", "Let an incompatible release become ready", a.allowRelease),
		changeRoute(a, "/v1/revoked-releases", "revokeRelease", "End the override of a release", a.revokeRelease),
		readRoute(a, "/v1/rollouts", "listRollouts", "Rollouts, newest first", a.rollouts),
		readRoute(a, "/v1/rollouts/{revision}", "getRollout", "One rollout", a.rollout),
		createRoute(a, "/v1/rollouts", "startRollout", "Start a rollout", a.start),
		createRoute(a, "/v1/rollouts/undo", "undoRollout", "Return to the previous release", a.undo),
		changeRoute(a, "/v1/rollouts/{revision}/pause", "pauseRollout", "Pause a rollout", a.pause),
		changeRoute(a, "/v1/rollouts/{revision}/resume", "resumeRollout", "Resume a rollout", a.resume),
		changeRoute(a, "/v1/rollouts/{revision}/abort", "abortRollout", "Roll back; an undo must be given by number", a.abort),
		changeRoute(a, "/v1/rollouts/{revision}/finalize", "finalizeRollout", "End the bake period", a.finalize),
		changeRoute(a, "/v1/rollouts/{revision}/retry", "retryRollout", "Retry a failed hook or automatic rollout", a.retryRollout),
		changeRoute(a, "/v1/rollouts/{revision}/accept", "acceptAnswers",
			"Accept the differences or regressions that stopped a rollout", a.acceptAnswers),
	}
}

func (a *adminHandler) processRoutes() []route {
	return []route{
		streamRoute[none, processLine](http.MethodGet, "/v1/processes", "listProcesses",
			"Processes of a kind, unordered; a final problem marks an incomplete list", a.keys,
			query[string]("kind", "The kind").required(), query[string]("prefix", "Only keys with this prefix")),
		readRoute(a, "/v1/processes/quarantined", "listQuarantined", "Quarantined processes", a.quarantined),
		readRoute(a, "/v1/processes/{kind}/{key...}", "locateProcess", "Location of a process", a.place),
		changeRoute(a, "/v1/processes/retry", "retryProcess", "Retry moving a quarantined process", a.retry),
		changeRoute(a, "/v1/processes/reset", "resetProcess", "Discard the state of a process", a.reset),
		readRoute(a, "/v1/states/{kind}/{key...}", "getProcess", "State, timers and outbox of a process", a.getProcess),
		changeRoute(a, "/v1/processes/put", "putProcess", "Replace the state of a process", a.putProcess),
		changeRoute(a, "/v1/processes/patch", "patchProcess", "Change chosen fields of a process", a.patchProcess),
		changeRoute(a, "/v1/processes/call", "callProcess", "Send a message to a process", a.callProcess),
		streamRoute[admin.DeleteRequest, processLine](http.MethodPost, "/v1/processes/delete", "deleteProcesses",
			"Delete and list processes; a final problem means that some may remain", a.deleteProcesses),
		a.followRoute(),
		readRoute(a, "/v1/captures/{kind}/{key...}", "captureProcess", "Redacted state of a process", a.capture),
	}
}

func (a *adminHandler) recoveryRoutes() []route {
	return []route{
		readRoute(a, "/v1/trouble", "getTrouble",
			"Poisoned processes, stuck handlers, full mailboxes and holders of dead letters", a.trouble),
		readRoute(a, "/v1/forecast", "getForecast", "What each kind would lose in a failure now", a.forecast),
		readRoute(a, "/v1/top", "getTop", "Busiest, slowest and largest processes", a.top,
			query[uint32]("window_ms", "How long to observe; default 3000, at most 20000"),
			query[uint32]("limit", "Processes in each ranking; default 10, at most 100")),
		readRoute(a, "/v1/dead-letters", "listDeadLetters", "Undeliverable messages, without payloads", a.deadLetters,
			query[string]("process", "Only those of this sender, as kind/key"), query[string]("kind", "Only those of senders of this kind"),
			query[string]("prefix", "Only those of senders whose key has this prefix; needs kind"),
			query[string]("handler", "Only this message"),
			query[string]("error", "Only those whose reason contains this text"),
			query[string]("cursor", "The member next of the previous page")),
		a.bulkDeadLetterRoute(admin.RetryDeadLetters, "Requeue"),
		a.bulkDeadLetterRoute(admin.DiscardDeadLetters, "Discard"),
		changeRoute(a, "/v1/dead-letters/retry", "retryDeadLetters", "Requeue dead letters", a.resolveDeadLetters(admin.RetryDeadLetters)),
		changeRoute(a, "/v1/dead-letters/discard", "discardDeadLetters",
			"Discard dead letters", a.resolveDeadLetters(admin.DiscardDeadLetters)),
		readRoute(a, "/v1/losses", "listLosses", "Losses, newest first", a.losses),
		changeRoute(a, "/v1/losses/accept", "acceptLosses", "Accept losses", a.acceptLosses),
		a.ifCopies(readRoute(a, "/v1/losses/copies", "listCopies", "Retained copies, newest first", a.copies)),
		a.fetchCopyRoute(),
		a.ifCopies(changeRoute(a, "/v1/losses/copies/discard", "discardCopy", "Delete a retained copy", a.discardCopy)),

		a.backupRoute(),
		a.restoreRoute(),

		readRoute(a, "/v1/raft", "getRaft", "Raft roles and log positions", a.raft),
		changeRoute(a, "/v1/raft/leader", "transferLeader", "Transfer leadership", a.transferLeader),
		changeRoute(a, "/v1/raft/recover", "recoverQuorum", "Recover from a lost majority on this node", a.recoverQuorum),
		changeRoute(a, "/v1/raft/{node}/remove", "removeVoter", "Remove a fenced voter", a.removeServer),
		readRoute(a, "/v1/cookie", "getCookies", "Key IDs that the nodes use and accept", a.cookies),
		changeRoute(a, "/v1/cookie/rotate", "rotateCookie", "Take the next step of a cookie rotation", a.rotateCookie),
	}
}

func (a *adminHandler) fetchCopyRoute() route {
	return a.ifCopies(streamRoute[admin.CopyRequest, backupBody](http.MethodPost, "/v1/losses/copies/fetch", "fetchCopy",
		"Stream a retained copy as a backup", a.fetchCopy).serving(backupfile.MediaType))
}
