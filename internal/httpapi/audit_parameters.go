package httpapi

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/text/scrub"
	"github.com/segue-cluster/segue/internal/wire"
)

// Limits of the parameters in an audit record.
const (
	maxAuditItems = 16   // of one list
	maxAuditBytes = 3000 // of all parameters
)

// recordable reports whether an audit record may show the value of a parameter. All others are
// masked, so that a new one cannot leak state or a secret.
func recordable(name string) bool {
	switch name {
	case "actor", "reason", "request_id", "dry_run", "all", "force",
		"node", "lost", "without", "shards", "seen", "id",
		"process", "message", "handler", "etag", "schema_version", "kind", "key", "prefix", "ids", "park_unreadable", "accept_losses",
		"release", "revision", "to", "stages", "gates", "canary", "bake_ms",
		"stage_ms", "accept_pause_ms", "accept_restart", "no_pacing", "rate",
		"max_quarantined", "over_budget", "supersede", "full", "only", "values", "stream", "after",
		"timers", "remove_created", "backup", "before_rollout", "keys", "prefixes", "kinds", "changed":
		return true
	}

	return false
}

// auditParameters are the parameters of a request, by name. Each is a list of scalars as text.
type auditParameters map[string][]string

// parametersOf collects the parameters in the path, the query and the JSON body of a request.
func parametersOf(r *http.Request, op route, body []byte) auditParameters {
	params := auditParameters(r.URL.Query())

	for _, m := range pathParameter.FindAllStringSubmatch(strings.ReplaceAll(op.path, "...}", "}"), -1) {
		params[m[1]] = []string{r.PathValue(m[1])}
	}

	var fields map[string]json.RawMessage

	_ = json.Unmarshal(body, &fields) // the handler reports an invalid body

	for name, value := range fields {
		params[strings.ToLower(name)] = scalarsOf(value)
	}

	return params
}

// scalarsOf returns a JSON scalar, or the items of a list, as text. Nested and large values are masked.
func scalarsOf(value json.RawMessage) []string {
	if len(value) > MaxAdminBody {
		return []string{scrub.Mask}
	}

	var items []json.RawMessage
	if json.Unmarshal(value, &items) != nil {
		items = []json.RawMessage{value}
	}

	scalars := make([]string, len(items))

	for i, item := range items {
		switch {
		case item[0] == '{', item[0] == '[':
			scalars[i] = scrub.Mask
		case json.Unmarshal(item, &scalars[i]) != nil:
			scalars[i] = string(item)
		}
	}

	return scalars
}

func (p auditParameters) actor() string {
	return wire.Clip(strings.Join(p["actor"], ","), admin.MaxText)
}

func (p auditParameters) dryRun() bool {
	dry, _ := strconv.ParseBool(strings.Join(p["dry_run"], ","))

	return dry
}

// String returns the parameters other than the actor on one line, as sorted name=value pairs.
func (p auditParameters) String() string {
	var pairs []string

	for _, name := range slices.Sorted(maps.Keys(p)) {
		if name != "actor" && len(p[name]) > 0 {
			pairs = append(pairs, quoteIfNeeded(name)+"="+showParameter(name, p[name]))
		}
	}

	return wire.Clip(strings.Join(pairs, " "), maxAuditBytes)
}

func showParameter(name string, values []string) string {
	if !recordable(name) {
		return scrub.Mask
	}

	var shown []string

	for _, v := range values[:min(len(values), maxAuditItems)] {
		if name == "gates" { // a gate may be a URL with spaces, where scrub.Text would stop masking credentials
			v = scrub.URL(v)
		}

		shown = append(shown, quoteIfNeeded(wire.Clip(scrub.Text(v), admin.MaxText)))
	}

	if more := len(values) - len(shown); more > 0 {
		shown = append(shown, "(+"+strconv.Itoa(more)+")")
	}

	return strings.Join(shown, ",")
}

// quoteIfNeeded quotes text that could be mistaken for several values, or that is not printable.
func quoteIfNeeded(text string) string {
	if quoted := strconv.Quote(text); text == "" || len(quoted) != len(text)+2 || strings.ContainsAny(text, " ,=(") {
		return quoted
	}

	return text
}
