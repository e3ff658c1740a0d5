package preflight

import (
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue/admin"
)

// planOptions adds the options that differ in the kinds that both releases define. The comparison of their schemas has
// fetched the catalogs.
func (pf *Checker) planOptions(p *admin.Plan) {
	former, next := pf.Catalogs.OptionsOf(p.From), pf.Catalogs.OptionsOf(p.To)

	if former == nil || next == nil {
		p.Warnings = append(p.Warnings,
			fmt.Sprintf("the options of kinds were not compared: release %s or %s has no running node", p.From, p.To))
	}

	for _, name := range slices.Sorted(maps.Keys(former)) {
		after, defined := next[name]
		if !defined {
			continue
		}

		for _, option := range former[name].Differences(after) {
			p.Options = append(p.Options, admin.ChangedOption{
				Kind: name, Option: option, Old: former[name].Value(option), New: after.Value(option),
			})
		}
	}
}
