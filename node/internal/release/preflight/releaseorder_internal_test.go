package preflight

import "testing"

func TestBuildWithoutTagsIsNoRollback(t *testing.T) {
	t.Parallel()

	const monday, tuesday = "20260105100000-0123456789ab", "20260106100000-0123456789ab"

	for releases, want := range map[[2]string]bool{
		{"1.0.0", "1.1.0"}:                                   true,
		{"1.1.0", "1.0.0"}:                                   false,
		{"0.0.0-devel", "1.0.0"}:                             false,
		{"0.0.0-" + tuesday, "1.0.0"}:                        false,
		{"2.0.0-" + tuesday, "2.1.0"}:                        false,
		{"0.0.0-" + tuesday + "+dirty", "1.0.1-0." + monday}: false,
		{"0.0.0-" + monday, "0.0.0-" + tuesday}:              true,
		{"1.0.1-0." + monday, "0.0.0-" + tuesday}:            true,
		{"1.0.1-0." + monday, "1.0.1"}:                       true,
	} {
		if got := knownOlder(releases[0], releases[1]); got != want {
			t.Errorf("knownOlder(%q) = %v, want %v", releases, got, want)
		}
	}
}
