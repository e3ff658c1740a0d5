package cli

import (
	"testing"
)

func TestFigures(t *testing.T) {
	t.Parallel()

	for v, want := range map[float64]string{
		0: "0.00", 0.333: "0.33", -2.5: "-2.50", 12.34: "12.3", 1440.4: "1440", 123_456.7: "123,457", -50_000: "-50000",
	} {
		if got := figure(v); got != want {
			t.Errorf("figure(%v) = %q, want %q", v, got, want)
		}
	}
}
