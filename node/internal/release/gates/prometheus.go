package gates

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/url"
	"strings"

	"github.com/prometheus/common/model"

	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
)

// isPrometheus reports whether a URL is a query of the Prometheus API. An HTTP error from such a URL is a fault of
// the monitoring system, and so must not fail the release.
func isPrometheus(target string) bool {
	u, err := url.Parse(target)

	return err == nil && strings.HasSuffix(strings.TrimSuffix(strings.TrimRight(u.Path, "/"), "_range"), "/api/v1/query")
}

// queryResponse is the envelope of the Prometheus API. The API client would decode it too, but
// links a second JSON library into every service.
type queryResponse struct {
	Status    string `json:"status"`
	ErrorType string `json:"errorType"`
	Error     string `json:"error"`
	Data      struct {
		Type   model.ValueType `json:"resultType"`
		Result json.RawMessage `json:"result"`
	} `json:"data"`
}

var errNotQueryResult = errors.New("the response is not a Prometheus query result")

func readPrometheus(shown string, r *response, mask func(string) string) (verdict gate.Verdict, why string, err error) {
	if r.truncated {
		return gate.NoData, "", errTooLarge
	}

	var q queryResponse

	err = json.Unmarshal(r.body, &q)

	// Only a message of Prometheus is passed on, and no other body: a proxy may echo credentials.
	switch {
	case err == nil && q.Status == "error" && (q.ErrorType == "bad_data" || q.ErrorType == "execution"):
		return gate.NoData, "", fmt.Errorf("query rejected: %s", mask(q.Error))
	case r.StatusCode/100 != 2:
		return gate.NoData, "", fmt.Errorf("server returned %s", r.status())
	case err != nil || q.Status != "success" || q.Data.Type == model.ValNone:
		return gate.NoData, "", errNotQueryResult
	}

	values, err := q.values()
	if err != nil {
		return gate.NoData, "", err
	}

	verdict, why = gate.ReadValues(shown, values)

	return verdict, why, nil
}

// values returns the samples of an instant query. A native histogram counts as NaN.
func (q *queryResponse) values() ([]float64, error) {
	if q.Data.Type == model.ValScalar {
		var scalar model.Scalar
		if json.Unmarshal(q.Data.Result, &scalar) != nil {
			return nil, errNotQueryResult
		}

		return []float64{float64(scalar.Value)}, nil
	}

	if q.Data.Type != model.ValVector {
		return nil, errors.New("the result is not a scalar or an instant vector; send an instant query to /api/v1/query")
	}

	var vector []model.Sample
	if json.Unmarshal(q.Data.Result, &vector) != nil {
		return nil, errNotQueryResult
	}

	values := make([]float64, len(vector))

	for i, s := range vector {
		values[i] = float64(s.Value)
		if s.Histogram != nil {
			values[i] = math.NaN()
		}
	}

	return values, nil
}
