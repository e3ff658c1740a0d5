package doctor

import (
	"strings"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
)

// ForecastText formats predicted losses for a terminal.
func ForecastText(f admin.LossForecast, out *render.Printer) string {
	t := render.Table{Columns: []render.Column{
		{Name: "KIND"}, {Name: "FAILURE"}, {Name: "WOULD LOSE"}, {Name: "BECAUSE"}, {Name: "REMEDY"},
	}}
	words := strings.NewReplacer("_", " ")

	for _, p := range f.Predictions {
		t.Add(p.Kind, words.Replace(string(p.Scenario)), words.Replace(string(p.Loses)), p.Why, p.Next)
	}

	lines := []string{t.Text(out)}
	if len(t.Rows) == 0 {
		lines[0] = "the losses in a failure are unknown: no node reported a kind\n"
	}

	for _, why := range f.Errors {
		lines = append(lines, "unknown: "+render.Cell(why)+"\n")
	}

	return strings.Join(lines, "")
}

// Forecast returns the predicted losses. If the request for them failed, its error is among the Errors.
func (s *Survey) Forecast() admin.LossForecast {
	for _, p := range s.parts {
		if p.File == forecastFile && p.err != nil {
			return admin.LossForecast{Predictions: []admin.Prediction{}, Errors: []string{p.Missing}}
		}
	}

	return s.forecast
}
