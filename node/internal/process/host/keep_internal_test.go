package host

import (
	"fmt"
	"testing"
	"time"
)

// Segue 0.6.0 must read the note of a kept timer as that of a retry, and delete it with the timer.
func TestAKeptTimerIsARetryForOlderVersions(t *testing.T) {
	t.Parallel()

	var (
		p        process
		failures int
		late     time.Duration
	)

	want := retryNote{late: 7, kept: keepNote{release: "1.0.1+a b", wait: 5, reason: "say \"no\"\n"}}
	p.setRetryNote("x", want)

	note := string(p.Notes()["retry/x"])
	if note != `0 7 "1.0.1+a b" 5 "say \"no\"\n"` || p.retryNoteOf("x") != want {
		t.Errorf("the note %s reads as %+v, want %+v", note, p.retryNoteOf("x"), want)
	}

	if _, err := fmt.Sscan(note, &failures, &late); err != nil || late != want.late {
		t.Errorf("Segue 0.6.0 reads %d, %v and the error %v", failures, late, err)
	}
}
