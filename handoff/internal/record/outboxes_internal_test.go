package record

import (
	"testing"
	"time"
)

// Messages 0 to 2 are in the ID log, and the last one is in the table.
func TestMessageIDsExpireOnlyWithProof(t *testing.T) {
	t.Parallel()

	const last, hour = 3, int64(time.Hour)

	limits := Limits{Once: 1}.WithDefaults()
	id := func(i byte) ClientID { return ClientID{ClientOnce, i} }

	for name, tc := range map[string]struct {
		proof Proof
		want  [last + 1]bool
	}{
		"no survey":       {Proof{At: ProvesNothing}, [...]bool{true, true, true, true}},
		"an older survey": {Proof{At: 1}, [...]bool{true, true, true, true}},
		"none pending":    {Proof{At: hour}, [...]bool{false, false, false, false}},
		"last pending":    {Proof{At: hour, Pending: []ClientID{id(last)}}, [...]bool{false, false, false, true}},
		"first pending":   {Proof{At: hour, Pending: []ClientID{id(0)}}, [...]bool{true, true, true, false}}, // with its block
	} {
		var table Table

		for i := range byte(last + 1) {
			table.Put(Entry{Client: id(i), N: 1, At: 2, Reply: Reply{Body: Body{Name: "deposit"}}}, &limits)
		}

		table.Expire(hour, tc.proof)

		for i, want := range tc.want {
			verdict, _ := table.Admit(&Request{Client: id(byte(i)), N: 1, Base: 1}, hour, &limits)
			if got := verdict == AdmitDuplicate; got != want {
				t.Errorf("%s: message %d is remembered: %v, want %v", name, i, got, want)
			}
		}
	}
}
