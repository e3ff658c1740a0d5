package admin

import (
	"github.com/segue-cluster/segue/internal/text/scrub"
)

// redact masks credentials in a decoded response. A gate can be the URL of a health check, with a password or
// token in it, and a node that runs Segue 0.1.0 returns such URLs unmasked.
func redact(response any) {
	switch r := response.(type) {
	case *Event:
		if r.Rollout != 0 {
			r.Text = scrub.Text(r.Text)
		}
	case *Status:
		if r.Rollout != nil {
			r.Rollout.redact()
		}
	case *[]Rollout:
		for i := range *r {
			redact(&(*r)[i])
		}
	case *Rollout:
		for i, o := range r.Opinions {
			r.Opinions[i].Gate, r.Opinions[i].Why = scrub.URL(o.Gate), scrub.Quoting(o.Why, r.Gates)
		}

		r.redact()
	}
}

func (r *RolloutSummary) redact() {
	r.Message = scrub.Quoting(r.Message, r.Gates)

	for i, gate := range r.Gates {
		r.Gates[i] = scrub.URL(gate)
	}
}
