package node

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/text/logqueue"
)

const (
	mainAdmin = "127.0.0.1:7950" // the CLI's default address
	mainHTTP  = "127.0.0.1:8080"
	// This port replaces that of mainHTTP if the gateway has it. The Helm chart and the Compose file publish it.
	sparePort = "7952"
)

// A Service is a program for [Main].
type Service struct {
	// App is the application's name. Required.
	App string
	// Release is the semantic version of this binary. Default: [BuildRelease].
	Release string
	// Kinds are the kinds of process that the service hosts.
	Kinds []Kind
	// StateLock is [Config.StateLock].
	StateLock string
	// Routes registers the service's own HTTP handlers. They are served at the address in the
	// variable HTTP_ADDR, by default 127.0.0.1:8080. If the gateway occupies that default, as under the Helm chart,
	// it is port 7952 of the gateway's host instead. The gateway's token and TLS do not apply. If the cluster knows another build
	// of the Release, the first node ends before it joins, and Routes is called again for the next. Default: no such server.
	Routes func(n *Node, mux *http.ServeMux)
	// ChangedRoutes is [Config.ChangedRoutes].
	ChangedRoutes map[string]string
	// Configure may change the configuration, for example to set a store, a tracer or a hook. It is called once, after the
	// settings and the fields above have been applied. It may supply the cookie and the tokens; the other settings must be
	// valid without it. It also runs under "segue dev" and "segue rehearse --backup", which ignore its store and data
	// directory. An error ends the program. Main closes [Config.Store] when the node has stopped. Default: none.
	Configure func(*Config) error
}

// Main runs a service as the whole program. It reads the settings with [LoadConfig], serves until
// SIGTERM or SIGINT, and returns when the node has handed off its state. After an error, it prints
// the error and exits with status 1. With --help, it prints the settings to standard output and returns.
//
// A node that binds [DefaultBind], and so is reachable only from its machine, serves the admin API
// at 127.0.0.1:7950 unless --admin names another address. The CLI finds it there without flags.
//
// Unless GOMEMLIMIT is set, Main sets the runtime's memory limit to 90% of the container's.
//
// For other flags or a custom server, use [New] with [Node.Run] or [Node.Serve].
func Main(s Service) {
	if err := s.run(os.Args[1:]); errors.Is(err, flag.ErrHelp) {
		s.help(os.Args[0]).write(os.Stdout)
	} else if err != nil {
		// The process must exit even if stderr is stalled.
		stderr, queue := logqueue.NewWriter(os.Stderr, func(io.Writer) slog.Handler { return slog.DiscardHandler })
		fmt.Fprintf(stderr, "%s: %v\n", cmp.Or(s.App, os.Args[0]), err)
		logqueue.Flush(queue)
		os.Exit(1) //nolint:forbidigo // Main acts as the program's main function
	}
}

func (s *Service) help(command string) help {
	return help{command: command, set: newSettings().set, routes: s.Routes != nil}
}

func (s *Service) run(args []string) (err error) {
	cfg, err := s.config(args, os.Environ())
	if err != nil {
		return err
	}

	if cfg.Store != nil {
		defer func() { err = errors.Join(err, cfg.Store.Close()) }()
	}

	ctx, stop := Signals(context.Background()) //nolint:forbidigo // Main acts as the program's main function
	defer stop()

	for {
		err := s.serve(ctx, cfg)

		rebuilt, ok := errors.AsType[*cluster.RebuiltError](err)
		if !ok || rebuilt.Release == cfg.rebuiltAs || ctx.Err() != nil {
			return err
		}

		cfg.rebuiltAs = rebuilt.Release
	}
}

// serve runs one node.
func (s *Service) serve(ctx context.Context, cfg Config) error {
	n, err := New(cfg)
	if err != nil {
		return err
	}

	if s.Routes == nil {
		return n.Run(ctx)
	}

	mux := http.NewServeMux()
	s.Routes(n, mux)

	addr := cmp.Or(os.Getenv("HTTP_ADDR"), defaultRoutesAddr(cfg.Gateway))
	n.log.InfoContext(ctx, "serving routes; HTTP_ADDR sets their address", "addr", addr)

	return n.Serve(ctx, &http.Server{Addr: addr, Handler: mux, ReadTimeout: cfg.CallTimeout})
}

// defaultRoutesAddr returns mainHTTP, unless the gateway's address includes it. Deployment files do not set HTTP_ADDR for that
// purpose, because it would override an image's own value, and could publish routes that were private.
func defaultRoutesAddr(gateway string) string {
	host, port, _ := net.SplitHostPort(gateway) // both are empty without a gateway
	if port == "8080" && (everywhere(host) || host == "127.0.0.1" || host == "localhost") {
		return net.JoinHostPort(host, sparePort)
	}

	return mainHTTP
}

func (s *Service) config(args, environ []string) (Config, error) {
	cfg, err := loadSettings(args, environ, os.Stderr)
	if s.Configure == nil { // otherwise New checks the secrets
		err = errors.Join(err, cfg.validSecrets())
	}

	cfg.App = s.App
	cfg.Release = cmp.Or(s.Release, BuildRelease())
	cfg.Kinds = s.Kinds
	cfg.StateLock = s.StateLock
	cfg.ChangedRoutes = s.ChangedRoutes

	if cfg.Admin == "" && cfg.Bind == DefaultBind {
		cfg.Admin = mainAdmin
	}

	if err != nil || s.Configure == nil {
		return cfg, err
	}

	if err := s.Configure(&cfg); err != nil {
		return cfg, fmt.Errorf("Service.Configure: %w", err)
	}

	return cfg, nil
}
