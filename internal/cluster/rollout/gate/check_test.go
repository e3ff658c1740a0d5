package gate_test

import (
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
)

func TestReadCheck(t *testing.T) {
	t.Parallel()

	prometheus := func(kind, result string) string {
		return `{"status":"success","data":{"resultType":"` + kind + `","result":` + result + `}}`
	}

	for body, want := range map[string]gate.Verdict{
		"": gate.Pass, "ok": gate.Pass, `{"status":"success"}`: gate.Pass,
		prometheus("vector", `[]`):                                                                   gate.NoData,
		prometheus("vector", `[{"metric":{},"value":[1,"1"]}]`):                                      gate.Pass,
		prometheus("vector", `[{"metric":{},"value":[1,"0"]}]`):                                      gate.Fail,
		prometheus("vector", `[{"metric":{},"value":[1,"NaN"]}]`):                                    gate.NoData,
		prometheus("vector", `[{"metric":{},"value":[1,"1"]},{"metric":{"a":"b"},"value":[1,"0"]}]`): gate.Fail,
		prometheus("vector", `[{"metric":{},"value":[1,"x"]}]`):                                      gate.NoData,
		prometheus("scalar", `[1,"0.5"]`):                                                            gate.Pass,
		prometheus("scalar", `[1,"0"]`):                                                              gate.Fail,
		prometheus("matrix", `[]`):                                                                   gate.NoData,
	} {
		if got, why := gate.ReadCheck("http://x", []byte(body)); got != want || why == "" {
			t.Errorf("ReadCheck(%s) = %v, %q, want %v", body, got, why, want)
		}
	}
}
