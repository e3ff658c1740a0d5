package phrase

import (
	"time"

	"github.com/segue-cluster/segue/admin"
)

// Timer says when a timer fires.
func Timer(t admin.Timer) string {
	due := time.Duration(t.DueMS) * time.Millisecond

	text := "in " + Took(due)
	if due < 0 {
		text = "(overdue by " + Took(-due) + ")"
	}

	if t.PeriodMS > 0 {
		text += ", then every " + Took(time.Duration(t.PeriodMS)*time.Millisecond)
	}

	return text
}
