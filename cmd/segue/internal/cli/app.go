package cli

import (
	"time"

	"github.com/segue-cluster/segue/cmd/segue/internal/render"
)

// Defaults of the flags that every command has.
const (
	defaultAddr    = "http://127.0.0.1:7950"
	defaultTimeout = 10 * time.Second
)

// An app holds the printer and the global flags that all commands share. Tests create their own.
type app struct {
	*render.Printer

	// Global flags.
	addr      string
	context   string
	tokenFile string
	caFile    string
	timeout   time.Duration // 0: the command's default

	started bool // flags and arguments were accepted
}

// complete fills the global flags from the environment, and unquotes process addresses in args.
func (a *app) complete(args []string) error {
	for i := range args {
		args[i] = render.ParseAddress(args[i])
	}

	if a.tokenFile == "" {
		a.tokenFile = a.expandHome(a.variable("SEGUE_TOKEN_FILE"))
	}

	if a.caFile == "" {
		a.caFile = a.expandHome(a.variable("SEGUE_CA_FILE"))
	}

	if a.Format == "" {
		a.Format = render.FormatTable
	}

	if a.timeout < 0 {
		return usagef("--timeout %s is negative", a.timeout)
	}

	return nil
}

func newApp() *app { return &app{Printer: render.NewPrinter()} }
