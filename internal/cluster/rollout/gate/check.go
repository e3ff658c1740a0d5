package gate

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
)

// ReadCheck reads the body of an HTTP check that succeeded. A Prometheus result is evaluated by
// [ReadValues], and any other body passes.
func ReadCheck(address string, body []byte) (verdict Verdict, why string) {
	var answer struct {
		Status string `json:"status"`
		Data   struct {
			Type   string          `json:"resultType"`
			Result json.RawMessage `json:"result"`
		} `json:"data"`
	}

	if json.Unmarshal(body, &answer) != nil || answer.Status != "success" || answer.Data.Type == "" {
		return Pass, address + " succeeds"
	}

	type sample struct {
		Value [2]any `json:"value"` // timestamp, and the value as a string
	}

	var (
		samples []sample
		err     error
	)

	switch answer.Data.Type {
	case "scalar":
		samples = []sample{{}}
		err = json.Unmarshal(answer.Data.Result, &samples[0].Value)
	case "vector":
		err = json.Unmarshal(answer.Data.Result, &samples)
	}

	if err != nil {
		return NoData, address + " returned a malformed result"
	}

	values := make([]float64, len(samples))

	for i, s := range samples {
		values[i], err = strconv.ParseFloat(fmt.Sprint(s.Value[1]), 64)
		if err != nil {
			values[i] = math.NaN()
		}
	}

	return ReadValues(address, values)
}

// ReadValues evaluates the result of a query. Any 0 fails. An empty result or a NaN, which a ratio
// yields without traffic, is [NoData].
func ReadValues(address string, values []float64) (verdict Verdict, why string) {
	switch {
	case slices.Contains(values, 0):
		return Fail, "query returned 0: " + address
	case len(values) == 0:
		return NoData, "query returned no series: " + address
	case slices.ContainsFunc(values, math.IsNaN):
		return NoData, "query returned NaN: " + address
	}

	return Pass, "query is true: " + address
}
