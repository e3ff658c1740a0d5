package docs_test

import (
	"regexp"
	"testing"

	"github.com/segue-cluster/segue"
)

func TestVersionIsTheSameEverywhere(t *testing.T) {
	for file, pattern := range map[string]string{
		"CHANGELOG.md":                 `(?m)^## (.+)$`,
		"deploy/helm/segue/Chart.yaml": `(?m)^version: (.+)$`,
	} {
		got := regexp.MustCompile(pattern).FindStringSubmatch(read(t, file))
		if got == nil || got[1] != segue.Version {
			t.Errorf("the first version in %s is %q, want %s", file, got, segue.Version)
		}
	}
}
