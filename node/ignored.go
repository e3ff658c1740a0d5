package node

import (
	"context"
	"log/slog"
	"regexp"
	"slices"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/text/input"
)

var (
	// The SEGUE_* variables of the CLI, and those that Kubernetes defines for a
	// service whose name begins with "segue". The pattern is applied to NAME=VALUE.
	foreignVariable = regexp.MustCompile(`^SEGUE_((ADDR|CONTEXT|TOKEN|TOKEN_FILE|CA_FILE|ACTOR)=|` +
		`(\w+_)?(SERVICE_(HOST|PORT\w*)=|PORT=(tcp|udp|sctp)://|PORT_\d+_(TCP|UDP|SCTP)\w*=))`)

	variableReference = regexp.MustCompile(`\$[{(]?[A-Za-z_]`)
)

// minResemblance is the fewest letters that an unknown variable must share with a known one for that to be
// suggested.
const minResemblance = 5

// ignored lists input that was accepted but probably does not have the intended effect.
type ignored struct {
	variables  []string // SEGUE_* variables that match no setting
	unexpanded []string // settings whose value refers to a variable
}

func (i *ignored) variable(key, value string) {
	if !foreignVariable.MatchString(key + "=" + value) {
		i.variables = append(i.variables, key)
	}
}

func (i *ignored) value(setting, text string) {
	if variableReference.MatchString(text) && !slices.Contains(i.unexpanded, setting) {
		i.unexpanded = append(i.unexpanded, setting)
	}
}

// warn logs names only, because a value may be a secret.
func (i *ignored) warn(log *slog.Logger, known []string) {
	for _, key := range i.variables {
		if similar := mostSimilar(key[len("SEGUE_"):], known); similar != "" {
			log.Warn("ignoring an unknown variable", "variable", key, "similar", variableOf(similar))
		} else {
			log.Warn("ignoring an unknown variable", "variable", key)
		}
	}

	for _, setting := range i.unexpanded {
		log.Warn("variables such as $HOME are not expanded in settings; the value is used as written, but a path may begin with ~/",
			"setting", setting)
	}
}

// mostSimilar returns the known name that shares most of its beginning and end with name, or "".
func mostSimilar(name string, known []string) (best string) {
	most := minResemblance - 1
	name = input.Fold(name)

	for _, k := range known {
		folded := input.Fold(k)
		head := 0
		tail := 0
		limit := min(len(name), len(folded))

		for head < limit && name[head] == folded[head] {
			head++
		}

		for head+tail < limit && name[len(name)-1-tail] == folded[len(folded)-1-tail] {
			tail++
		}

		if head > 0 && head+tail > most {
			best, most = k, head+tail
		}
	}

	return best
}

// warnOfIgnoredShards waits until the node has joined, and warns if Config.Shards differs from the cluster's shard
// count.
func (n *Node) warnOfIgnoredShards(ctx context.Context) {
	unset := n.cfg.Shards == 0 || (n.cfg.defaultShards && n.cfg.Shards == cluster.DefaultShards)
	if unset || n.core.Lifecycle.Wait(ctx) != nil {
		return
	}

	if shards := n.cluster.Shards(); shards != n.cfg.Shards {
		n.log.WarnContext(ctx, "ignoring the shards setting; the number is fixed when a cluster is formed",
			"configured", n.cfg.Shards, "shards", shards)
	}
}
