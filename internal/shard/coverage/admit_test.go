package coverage_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

func census(keys ...string) (c coverage.Census) {
	for _, key := range keys {
		c.Add(segue.Address{Kind: "k", Key: key})
	}

	return c
}

func TestAdmit(t *testing.T) {
	t.Parallel()

	one := []string{"k/1"}
	miscounted := []string{string(coverage.Miscounted)}
	died := coverage.Log{Recovered: true}

	for name, c := range map[string]struct {
		log    coverage.Log
		stated coverage.Coverage
		found  coverage.Found
		lost   []string
		waits  bool
	}{
		"whole":                       {stated: coverage.Coverage{Keys: census("1", "2")}, found: coverage.Found{Keys: census("2", "1")}},
		"written by an older version": {found: coverage.Found{Keys: census("1")}},
		"a process too few":           {stated: coverage.Coverage{Keys: census("1")}, lost: miscounted},
		"other processes": {
			stated: coverage.Coverage{Keys: census("1", "4")}, found: coverage.Found{Keys: census("2", "3")}, lost: miscounted,
		},
		"lacking":                    {stated: coverage.Coverage{Lacks: one}, lost: one},
		"lacking and quarantined":    {log: coverage.Log{Quarantined: one}, stated: coverage.Coverage{Lacks: one}},
		"lacking and present":        {stated: coverage.Coverage{Lacks: one}, found: coverage.Found{Present: one}},
		"lacking and awaited":        {log: coverage.Log{Awaited: true}, stated: coverage.Coverage{Lacks: one}, waits: true},
		"whole and awaited":          {log: coverage.Log{Awaited: true}},
		"an unrecorded loss":         {stated: coverage.Coverage{Lost: one}, lost: one},
		"committed target":           {stated: coverage.Coverage{Rejected: one}},
		"committed without a roster": {stated: coverage.Coverage{Unrostered: true}, lost: []string{string(coverage.NotReceived)}},
		"heir that rejected one":     {log: died, stated: coverage.Coverage{Rejected: one}, lost: one},
		"heir of an empty shard":     {log: coverage.Log{Recovered: true, Empty: true}, stated: coverage.Coverage{Unrostered: true}},
		"heir without a roster": {
			log: died, stated: coverage.Coverage{Unrostered: true, Lacks: one}, lost: []string{string(coverage.NotReceived), "k/1"},
		},
		"an empty quarantine": {stated: coverage.Coverage{Process: "k/1", Keys: census("1")}, lost: one},
	} {
		want := coverage.Serve
		if c.waits {
			want = coverage.Wait
		} else if c.lost != nil {
			want = coverage.Lose
		}

		if v := coverage.Admit(c.log, &c.stated, c.found); v.Outcome != want || !slices.Equal(v.Names(), c.lost) {
			t.Errorf("%s: outcome %d with the losses %q, want %d with %q", name, v.Outcome, v.Names(), want, c.lost)
		}
	}
}

// Stores, checkpoints and the Raft log hold these values.
func TestFormat(t *testing.T) {
	t.Parallel()

	if diff := cmp.Diff(coverage.Census{Count: 1, Sum: 0xfe94591f8d359dc1}, census("1")); diff != "" {
		t.Errorf("the hash has changed (-want +got):\n%s", diff)
	}

	for name, want := range map[string]bool{
		"(possibly: writes that the store lost by going back in time)": true,
		"(processes that were not stored yet)":                         true,
		"(processes that had not arrived from the former owner)":       true,
		"(processes that are missing from the shard's copy)":           true,
		"(processes of an earlier loss that was not accepted)":         true,
		"(possibly: async writes of the last 1s)":                      false,
	} {
		if got := coverage.Unlisted([]string{"k/1", name}); got != want {
			t.Errorf("Unlisted(%q) = %t, want %t", name, got, want)
		}
	}
}
