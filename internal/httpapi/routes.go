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
	return slices.Concat(a.clusterRoutes(), a.rolloutRoutes(), a.processRoutes(), a.recoveryRoutes())
}

func (a *adminHandler) clusterRoutes() []route {
	return []route{
		readRoute[admin.Status](a, "/v1/status", "getStatus", "Health, leader, shards and releases", a.status),
		readRoute[admin.Version](a, "/v1/version", "getVersion", "Version of this node", a.version),
		readRoute[[]admin.ReleaseVersions](a, "/v1/versions", "listVersions", "Schema versions by release", a.versions),
		readRoute[admin.StoredVersions](a, "/v1/versions/stored", "countStoredVersions",
			"Stored processes by schema version", a.storedVersions),
		streamRoute[admin.RewriteRequest, admin.Rewrite](http.MethodPost, "/v1/versions/rewrite", "rewriteVersions",
			"Rewrite stored processes in the current schema versions; the last line is the result, and disconnecting cancels", a.rewrite),
		readRoute[[]admin.Owner](a, "/v1/owners", "listOwners", "Shards and their owners", a.owners,
			query[[]uint32]("shard", "Only these shards"), query[string]("node", "Only shards of this node, by name or ID"),
			query[string]("release", "Only shards of this release"), query[string]("state", "Only shards in this state")),
		streamRoute[none, admin.Event](http.MethodGet, pathEvents, "listEvents", "Cluster events", a.events,
			query[uint64]("since", "Only events after this index; the header Last-Event-ID overrides it"),
			query[[]string]("type", "Only these types or groups of types"),
			query[bool]("follow", "Keep streaming; implied by server-sent events")).serving(apiwire.TypeJSONL, apiwire.TypeSSE),

		readRoute[[]admin.Member](a, "/v1/members", "listMembers", "Nodes", a.members),
		changeRoute[none, admin.Member](a, "/v1/members/{node}/drain", "drainMember", "Move all shards off a node", a.drain),
		changeRoute[none, admin.Member](a, "/v1/members/{node}/undrain", "undrainMember", "End a drain", a.undrain),
		changeRoute[none, admin.Member](a, "/v1/members/{node}/leave", "stopMember", "Drain and stop a live node", a.leave),
		changeRoute[none, admin.Member](a, "/v1/members/{node}/force-leave", "fenceMember", "Fence a dead node", a.forceLeave),
	}
}

func (a *adminHandler) rolloutRoutes() []route {
	return []route{
		changeRoute[admin.PlanRequest, admin.Plan](a, "/v1/plan", "planRollout", "Preview a rollout", a.plan),
		streamRoute[admin.RehearsalRequest, admin.Rehearsal](http.MethodPost, "/v1/rehearsals", "rehearse",
			"Rehearse a rollout; the last line is the result, and disconnecting cancels", a.rehearse),
		changeRoute[admin.AllowedRelease, admin.AllowedRelease](a, "/v1/allowed-releases", "allowRelease",
			"Let an incompatible release become ready", a.allowRelease),
		readRoute[[]admin.Rollout](a, "/v1/rollouts", "listRollouts", "Rollouts, newest first", a.rollouts),
		readRoute[admin.Rollout](a, "/v1/rollouts/{revision}", "getRollout", "One rollout", a.rollout),
		createRoute[admin.StartRequest, admin.Rollout](a, "/v1/rollouts", "startRollout", "Start a rollout", a.start),
		createRoute[admin.UndoRequest, admin.Rollout](a, "/v1/rollouts/undo", "undoRollout", "Return to the previous release", a.undo),
		changeRoute[admin.PauseRequest, admin.Rollout](a, "/v1/rollouts/{revision}/pause", "pauseRollout", "Pause a rollout", a.pause),
		changeRoute[admin.ResumeRequest, admin.Rollout](a, "/v1/rollouts/{revision}/resume", "resumeRollout", "Resume a rollout", a.resume),
		changeRoute[admin.AbortRequest, admin.Rollout](a, "/v1/rollouts/{revision}/abort", "abortRollout",
			"Roll back; an undo must be given by number", a.abort),
		changeRoute[none, admin.Rollout](a, "/v1/rollouts/{revision}/finalize", "finalizeRollout", "End the bake period", a.finalize),
		changeRoute[none, admin.Rollout](a, "/v1/rollouts/{revision}/retry", "retryRollout",
			"Retry a failed hook or automatic rollout", a.retryRollout),
		changeRoute[admin.AcceptAnswersRequest, admin.Rollout](a, "/v1/rollouts/{revision}/accept", "acceptAnswers",
			"Accept differences that the gate answers found", a.acceptAnswers),
	}
}

func (a *adminHandler) processRoutes() []route {
	return []route{
		streamRoute[none, processLine](http.MethodGet, "/v1/processes", "listProcesses",
			"Processes of a kind, unordered; a final problem marks an incomplete list", a.keys,
			query[string]("kind", "The kind").required(), query[string]("prefix", "Only keys with this prefix")),
		readRoute[[]admin.Process](a, "/v1/processes/quarantined", "listQuarantined", "Quarantined processes", a.quarantined),
		readRoute[admin.Place](a, "/v1/processes/{kind}/{key...}", "locateProcess", "Location of a process", a.place),
		changeRoute[admin.ProcessRequest, admin.Process](a, "/v1/processes/retry", "retryProcess",
			"Retry moving a quarantined process", a.retry),
		changeRoute[admin.ProcessRequest, admin.Process](a, "/v1/processes/reset", "resetProcess",
			"Discard the state of a process", a.reset),
		readRoute[admin.ProcessDetail](a, "/v1/states/{kind}/{key...}", "getProcess",
			"State, timers and outbox of a process", a.getProcess),
		changeRoute[admin.PutRequest, admin.PutResult](a, "/v1/processes/put", "putProcess",
			"Replace the state of a process", a.putProcess),
		changeRoute[admin.PatchRequest, admin.PutResult](a, "/v1/processes/patch", "patchProcess",
			"Change chosen fields of a process", a.patchProcess),
		changeRoute[admin.CallRequest, admin.CallResult](a, "/v1/processes/call", "callProcess",
			"Send a message to a process", a.callProcess),
		streamRoute[admin.DeleteRequest, processLine](http.MethodPost, "/v1/processes/delete", "deleteProcesses",
			"Delete and list processes; a final problem means that some may remain", a.deleteProcesses),
		a.followRoute(),
		readRoute[admin.Capture](a, "/v1/captures/{kind}/{key...}", "captureProcess", "Redacted state of a process", a.capture),
	}
}

func (a *adminHandler) recoveryRoutes() []route {
	return []route{
		readRoute[admin.Trouble](a, "/v1/trouble", "getTrouble",
			"Poisoned processes, stuck handlers, full mailboxes and holders of dead letters", a.trouble),
		readRoute[admin.LossForecast](a, "/v1/forecast", "getForecast", "What each kind would lose in a failure now", a.forecast),
		readRoute[admin.Top](a, "/v1/top", "getTop", "Busiest, slowest and largest processes", a.top,
			query[uint32]("window_ms", "How long to observe; default 3000, at most 20000"),
			query[uint32]("limit", "Processes in each ranking; default 10, at most 100")),
		readRoute[admin.DeadLetters](a, "/v1/dead-letters", "listDeadLetters", "Undeliverable messages, without payloads", a.deadLetters,
			query[string]("process", "Only those of this sender, as kind/key"), query[string]("kind", "Only those of senders of this kind"),
			query[string]("prefix", "Only those of senders whose key has this prefix; needs kind"),
			query[string]("handler", "Only this message"),
			query[string]("error", "Only those whose reason contains this text"),
			query[string]("cursor", "The member next of the previous page")),
		a.bulkDeadLetterRoute(admin.RetryDeadLetters, "Requeue"),
		a.bulkDeadLetterRoute(admin.DiscardDeadLetters, "Discard"),
		changeRoute[admin.DeadLetterRequest, admin.DeadLetterResult](a, "/v1/dead-letters/retry", "retryDeadLetters",
			"Requeue dead letters", a.resolveDeadLetters(admin.RetryDeadLetters)),
		changeRoute[admin.DeadLetterRequest, admin.DeadLetterResult](a, "/v1/dead-letters/discard", "discardDeadLetters",
			"Discard dead letters", a.resolveDeadLetters(admin.DiscardDeadLetters)),
		readRoute[[]admin.Loss](a, "/v1/losses", "listLosses", "Losses, newest first", a.losses),
		changeRoute[admin.AcceptRequest, admin.Accepted](a, "/v1/losses/accept", "acceptLosses", "Accept losses", a.acceptLosses),
		a.ifCopies(readRoute[admin.Copies](a, "/v1/losses/copies", "listCopies", "Retained copies, newest first", a.copies)),
		a.fetchCopyRoute(),
		a.ifCopies(changeRoute[admin.CopyRequest, admin.Copy](a, "/v1/losses/copies/discard", "discardCopy",
			"Delete a retained copy", a.discardCopy)),

		a.backupRoute(),
		a.restoreRoute(),

		readRoute[admin.Raft](a, "/v1/raft", "getRaft", "Raft roles and log positions", a.raft),
		changeRoute[admin.TransferRequest, admin.Raft](a, "/v1/raft/leader", "transferLeader", "Transfer leadership", a.transferLeader),
		changeRoute[admin.RecoverRequest, admin.Recovery](a, "/v1/raft/recover", "recoverQuorum",
			"Recover from a lost majority on this node", a.recoverQuorum),
		changeRoute[none, admin.Raft](a, "/v1/raft/{node}/remove", "removeVoter", "Remove a fenced voter", a.removeServer),
		readRoute[admin.Cookies](a, "/v1/cookie", "getCookies", "Key IDs that the nodes use and accept", a.cookies),
		changeRoute[admin.RotateRequest, admin.Cookies](a, "/v1/cookie/rotate", "rotateCookie",
			"Take the next step of a cookie rotation", a.rotateCookie),
	}
}

func (a *adminHandler) fetchCopyRoute() route {
	return a.ifCopies(streamRoute[admin.CopyRequest, backupBody](http.MethodPost, "/v1/losses/copies/fetch", "fetchCopy",
		"Stream a retained copy as a backup", a.fetchCopy).serving(backupfile.MediaType))
}
