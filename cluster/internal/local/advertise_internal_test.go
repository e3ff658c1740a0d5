package local

import "testing"

func TestMappedDataPort(t *testing.T) {
	t.Parallel()

	for _, tt := range []struct {
		data, advertise string
		explicit, want  int
		invalid         bool
	}{
		{data: ":7947"},
		{data: ":7947", advertise: "a.internal"},
		{data: ":7947", advertise: "2001:db8::7"},
		{data: ":7947", advertise: "a.internal:17946", want: 17947},
		{data: ":9000", advertise: "a.internal:17946"},
		{data: ":7947", advertise: "a.internal:17946", explicit: 31000, want: 31000},
		{data: ":7947", advertise: "a.internal:65535", want: 65536, invalid: true},
		{data: ":7947", explicit: -1, want: -1, invalid: true},
	} {
		c := Config{Bind: ":7946", Data: tt.data, Advertise: tt.advertise, AdvertiseDataPort: tt.explicit}
		if got, err := c.mappedDataPort(), c.validateAdvertise(); got != tt.want || (err != nil) != tt.invalid {
			t.Errorf("%+v: port %d, error %v", tt, got, err)
		}
	}
}
