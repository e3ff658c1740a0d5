package node

import (
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
)

// helpWidth is the number of columns at which the help wraps.
const helpWidth = 100

// A settingGroup is a section of the help, and of docs/reference/settings.md, which is generated from the help.
type settingGroup struct {
	title string
	names []string
}

// settingGroups returns each setting once. The first group has those of docs/guides/production.md.
func settingGroups() []settingGroup {
	return []settingGroup{
		{"Run in production", []string{"cookie-file", "data-dir", "bind", "join", "expect", "ops", "admin"}},
		{"Configure and monitor", []string{"config", "log-level", "log-format", "webhook", "webhook-token-file"}},
		{"Control access", []string{"admin-token-file", "admin-read-token-file", "tls-cert-file", "tls-key-file"}},
		{"Serve the JSON gateway", []string{
			"gateway", "gateway-token-file", "gateway-kind-tokens-file", "gateway-no-token", "gateway-origins", "gateway-max-body",
		}},
		{"Deploy a release", []string{
			"auto-rollout", "config-revision", "rollout-stages", "rollout-stage-time", "rollout-bake",
			"production", "rollout-traffic", "rollout-local-paths", "rollout-asset-paths", "takeover",
		}},
		{"Choose gates", []string{"rollout-gates", "rollout-resources", "rollout-require-data", "gate-credentials-file"}},
		{"Call hooks during a rollout", []string{
			"hook-before-move", "hook-after-finalize", "hook-after-rollback", "hook-token-file", "hook-timeout",
		}},
		{"Protect state", []string{
			"durability", "async-bound", "mirrors", "checkpoint", "ephemeral-data-dir", "require-shared-store", "volatile",
		}},
		{"Take and rehearse backups", []string{"backup-keep", "backup-every", "backup-dir", "rehearsal-only"}},
		{"Name and reach a node", []string{"name", "zone", "machine", "advertise", "data", "advertise-data-port"}},
		{"Form a cluster", []string{"cluster", "voters", "shards", "form-again", "ignore-silent-seeds", "ignore-foreign-seeds"}},
		{"Stop nodes and move state", []string{"drain-timeout", "successor-wait", "handoff-timeout", "latency-budget", "balance-after"}},
		{"Handle failed nodes", []string{"failover-after", "fence-after", "fence-early"}},
		{"Limit time, memory and CPU", []string{"call-timeout", "passivate-after", "pack-idle", "no-cpu-admission"}},
	}
}

// A help describes the command line of a program that runs a node.
type help struct {
	command string        // the program's name in the example
	set     *flag.FlagSet // the settings, and any flags of the program itself
	prefix  string        // precedes the name of each setting in set
	routes  bool          // the program reads HTTP_ADDR
}

// A helpRow is a flag or variable with its meaning.
type helpRow struct{ syntax, meaning string }

// write prints an example, the program's own flags, and the settings by group.
func (h help) write(w io.Writer) {
	fmt.Fprintf(w, "Example, for one of three nodes that form a new cluster:\n  %s\n", wrap(h.example(), helpWidth-6, " \\\n    "))

	if own := h.ownFlags(); len(own) > 0 {
		writeRows(w, "Flags of this program", own)
	}

	for i, group := range settingGroups() {
		var rows []helpRow
		for _, name := range group.names {
			rows = append(rows, rowOf(h.set.Lookup(h.prefix+name)))
		}

		if i == 0 && h.routes {
			rows = append(rows, helpRow{"HTTP_ADDR=HOST:PORT", "variable with the address of the service's own routes (default " +
				mainHTTP + ", or port " + sparePort + " if --gateway has that address)"})
		}

		writeRows(w, group.title, rows)
	}

	fmt.Fprintf(w, "\nSettings are also read from SEGUE_* variables, such as SEGUE_DATA_DIR for --%[1]sdata-dir,\n"+
		"and from the --%[1]sconfig file. See docs/reference/settings.md in Segue's manual.\n", h.prefix)
}

// example returns the parts of a command line, each of which stays on one line.
func (h help) example() []string {
	parts := []string{h.command}
	if h.routes {
		parts = []string{"HTTP_ADDR=10.0.0.1:8000", h.command}
	}

	for _, part := range [...]string{
		"cookie-file cookie", "data-dir data", "bind 10.0.0.1:7946",
		"join 10.0.0.1,10.0.0.2,10.0.0.3", "expect 3", "ops 10.0.0.1:7951", "admin " + mainAdmin,
	} {
		parts = append(parts, "--"+h.prefix+part)
	}

	return parts
}

// ownFlags returns the flags that are in no group.
func (h help) ownFlags() []helpRow {
	grouped := map[string]bool{}

	for _, group := range settingGroups() {
		for _, name := range group.names {
			grouped[h.prefix+name] = true
		}
	}

	var rows []helpRow

	h.set.VisitAll(func(f *flag.Flag) {
		if !grouped[f.Name] {
			rows = append(rows, rowOf(f))
		}
	})

	return rows
}

func rowOf(f *flag.Flag) helpRow {
	placeholder, meaning := flag.UnquoteUsage(f)
	if !isZeroDefault(f) {
		meaning += " (default " + f.DefValue + ")"
	}

	return helpRow{strings.TrimSpace("--" + f.Name + " " + strings.ToUpper(placeholder)), meaning}
}

// isZeroDefault reports whether a flag's default is not worth printing.
func isZeroDefault(f *flag.Flag) bool {
	return slices.Contains([]string{"", "0", "0s", "false"}, f.DefValue)
}

// writeRows prints a section in two columns.
func writeRows(w io.Writer, title string, rows []helpRow) {
	width := 0
	for _, row := range rows {
		width = max(width, len(row.syntax))
	}

	indent := strings.Repeat(" ", width+4)

	fmt.Fprintf(w, "\n%s:\n", title)

	for _, row := range rows {
		fmt.Fprintf(w, "  %-*s  %s\n", width, row.syntax, wrap(strings.Fields(row.meaning), helpWidth-len(indent), "\n"+indent))
	}
}

// wrap joins words with spaces, and with lineBreak where a line would exceed width.
func wrap(words []string, width int, lineBreak string) string {
	var lines []string

	for _, word := range words {
		if last := len(lines) - 1; last >= 0 && len(lines[last])+1+len(word) <= width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}

	return strings.Join(lines, lineBreak)
}
