package joinleave

import (
	"slices"
	"testing"
)

func TestLikelyDataAddrs(t *testing.T) {
	t.Parallel()

	for _, tc := range []struct {
		seed    string
		ownData uint16
		want    []string
	}{
		{"a:7946", 7947, []string{"a:7947"}},
		{"a:7946", 9000, []string{"a:9000", "a:7947"}},
		{"a:8000", 9000, []string{"a:8001"}},
		{"a:65535", 9000, nil},
		{"a", 9000, nil},
	} {
		if got := likelyDataAddrs(tc.seed, 7946, tc.ownData); !slices.Equal(got, tc.want) {
			t.Errorf("seed %s, own data port %d: got %q, want %q", tc.seed, tc.ownData, got, tc.want)
		}
	}
}
