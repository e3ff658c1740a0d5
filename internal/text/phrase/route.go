package phrase

import (
	"strings"

	"github.com/segue-cluster/segue/admin"
)

// Route describes an HTTP route on one release.
func Route(r admin.RouteStats) string {
	facts := []string{Plural(r.Requests, "request", "requests")}

	if r.Failed > 0 {
		facts = append(facts, Count(r.Failed)+" failed")
	}

	if r.Rejected > 0 {
		facts = append(facts, Count(r.Rejected)+" rejected")
	}

	if r.P90MS > 0 {
		facts = append(facts, "p90 "+Millis(r.P90MS))
	}

	return strings.Join(facts, ", ")
}
