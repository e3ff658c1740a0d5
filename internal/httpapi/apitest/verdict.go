package apitest

import (
	"fmt"

	"github.com/segue-cluster/segue/admin"
)

// Regress lets the errors gate roll the newest rollout back for two routes, in a service with many idle handlers. The second
// route has markup and an escape sequence in its name.
func Regress(c *Cluster) {
	const (
		login = "route POST /login"
		odd   = "route GET /<img src=x>\u009b2J"
		why   = login + " rejected 79 of 79 requests on the new release, against 0% on the old"
	)

	well := admin.RouteStats{Requests: 400, P90MS: 2}
	broken := admin.RouteStats{Requests: 30, Failed: 20, Unusual: 10}
	entries := []admin.EntryPoint{
		{Name: login, Status: admin.EntryFailed, Why: why, Old: well, New: admin.RouteStats{Requests: 79, Rejected: 79}},
		{Name: odd, Status: admin.EntryFailed, Why: odd + " failed", Old: well, New: broken},
		{Name: "campaign.donate", Status: admin.EntryPassed, Old: well, New: well},
	}

	for i := range 40 {
		entries = append(entries, admin.EntryPoint{Name: fmt.Sprint("campaign.idle", i), Status: admin.EntryNotJudged})
	}

	ro := &c.Rollouts[0]
	ro.Phase, ro.Gates = admin.RolledBack, []string{"latency", "errors"}
	ro.Message = fmt.Sprint("errors: ", why, "; if that is intended: segue rollout accept ", ro.Revision)
	ro.Opinions = []admin.Opinion{
		{Gate: "latency", Verdict: "pass", Why: "latency: no judged entry point is over 4 times slower"},
		{Gate: "errors", Verdict: "fail", Why: "errors: " + why},
	}
	ro.Measurements = &admin.Measurements{EntryPoints: entries, Coverage: "1 of 41 handlers, 2 of 2 routes"}
	ro.Ledger.Regressions = []admin.Regression{{Name: login}, {Name: odd, Failures: true}}

	for i := range 3 {
		c.Status.Reasons = append(c.Status.Reasons, Name(i)+" is rejected: not ready: "+ro.Message+"; deploy another release")
	}
}
