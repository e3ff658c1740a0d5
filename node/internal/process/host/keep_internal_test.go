package host

import (
	"testing"
)

// The note of a kept timer is stored.
func TestNoteOfAKeptTimerKeepsItsFormat(t *testing.T) {
	t.Parallel()

	var p process

	want := retryNote{late: 7, kept: keepNote{release: "1.0.1+a b", wait: 5, reason: "say \"no\"\n"}}
	p.setRetryNote("x", want)

	note := string(p.Notes()["retry/x"])
	if note != `0 7 "1.0.1+a b" 5 "say \"no\"\n"` || p.retryNoteOf("x") != want {
		t.Errorf("the note %s reads as %+v, want %+v", note, p.retryNoteOf("x"), want)
	}
}
