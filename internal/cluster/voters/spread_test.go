package voters_test

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/voters"
)

func TestVotersSpreadOverZones(t *testing.T) {
	for _, tt := range []struct {
		name    string
		zones   string // of nodes 1 to 5; nodes past its end have not reported
		leaving byte
		want    []byte
	}{
		{"already spread", "abcab", 0, []byte{1, 2, 3}},
		{"a voter shares the leader's zone", "aabbc", 0, []byte{1, 3, 5}},
		{"all in one zone", "aaabc", 0, []byte{1, 4, 5}},
		{"two zones cannot do better", "aabbb", 0, []byte{1, 2, 3}},
		{"an unknown zone is no better", "aab", 0, []byte{1, 2, 3}},
		{"a replacement fills the vacated zone", "abcac", 3, []byte{1, 2, 5}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			v := rest(t)
			v.Table.Profiles = map[segue.NodeID]ownership.Profile{}

			for i, zone := range tt.zones {
				v.Table.Profiles[node(byte(i+1))] = ownership.Profile{Zone: string(zone)}
			}

			if tt.leaving != 0 {
				v.Leaving[node(tt.leaving)] = now
			}

			for range 4 {
				if a := (voters.Config{}).Next(*v); !a.Idle() {
					v.Servers[a.Node[0]-1].Voter = a.Kind == voters.Promote
				}
			}

			var got []byte

			for _, s := range v.Servers {
				if s.Voter {
					got = append(got, s.ID[0])
				}
			}

			if next := (voters.Config{}).Next(*v); !slices.Equal(got, tt.want) || next.Kind == voters.Promote {
				t.Errorf("voters = %v, then %+v; want %v and no promotion", got, next, tt.want)
			}
		})
	}
}
