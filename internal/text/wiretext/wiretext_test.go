package wiretext_test

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/text/wiretext"
)

// The golden file holds the bytes that released versions write and match. It is never regenerated.
func TestTextsAreAsReleased(t *testing.T) {
	t.Parallel()

	golden, err := os.ReadFile("testdata/released.txt")
	if err != nil {
		t.Fatal(err)
	}

	released := map[string]string{}

	for line := range strings.Lines(string(golden)) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), ": ")
		released[name] = text
	}

	for name, tt := range map[string]struct {
		written    string
		recognizes func(string) bool
	}{
		"checks":     {wiretext.WaitingForChecks, wiretext.IsWaiting},
		"hook":       {wiretext.WaitingForHook, wiretext.IsWaiting},
		"answers":    {wiretext.WaitingForAnswers, wiretext.IsWaiting},
		"incomplete": {wiretext.CheckIncomplete, wiretext.IsCheckIncomplete},
		"parked":     {wiretext.Parked(segue.Address{Kind: "cart", Key: "7"}) + "cause", wiretext.IsParked},
		"unknown":    {segue.ErrOutcomeUnknown.Error(), wiretext.MayHaveRun},
		"poison":     {wiretext.PoisonRequest, wiretext.IsPoisonRequest},
		"crash":      {wiretext.HandlerCrash("add"), func(s string) bool { return wiretext.IsHandlerCrash(s, "add") }},
		"backup":     {wiretext.BackupRunning, wiretext.IsBackupRunning},
		"delivery":   {string(wiretext.DoubtfulDelivery), wiretext.DoubtfulDelivery.Begins},
		"sender":     {string(wiretext.DoubtfulSender), wiretext.DoubtfulSender.Begins},
		"recovered": {"cause; " + segue.ErrPanicRecovered.Error(), func(s string) bool {
			return errors.Is(segue.FromCode(segue.ErrPoisoned.Code(), s), segue.ErrPanicRecovered)
		}},
		"kept": {"cause" + wiretext.StateKept, func(s string) bool {
			cause, kept := wiretext.CutStateKept(s)

			return kept && cause == "cause"
		}},
	} {
		if tt.written != released[name] {
			t.Errorf("%s: wrote %q, but released versions expect %q", name, tt.written, released[name])
		}

		if !tt.recognizes(released[name]) || tt.recognizes("cause") {
			t.Errorf("%s: want a match for %q, and none for other text", name, released[name])
		}
	}
}

func TestValuesAreReadFromLongerTexts(t *testing.T) {
	t.Parallel()

	for _, tt := range []struct{ got, want string }{
		{wiretext.ChecksProgress("start: waiting for checks: 3 of 8 shards: retry"), "waiting for checks: 3 of 8 shards"},
		{wiretext.ChecksProgress("waiting for hook before_move: retry"), ""},
	} {
		if tt.got != tt.want {
			t.Errorf("read %q, want %q", tt.got, tt.want)
		}
	}
}
