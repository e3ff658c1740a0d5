package node

import (
	"errors"
	"flag"
	"io"
	"maps"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/text/input"
)

// settings is the state of one [LoadConfig] call.
type settings struct {
	set *flag.FlagSet

	cfg                  Config
	join                 string
	origins              string
	shards               uint
	adminToken           secretSetting
	adminReadToken       secretSetting
	gatewayToken         secretSetting
	kindTokensFile       string
	cookie               secretSetting
	tlsCertFile          string
	tlsKeyFile           string
	logLevel, logFormat  string
	configFile           string
	fromFlag, fromSource map[string]bool
	assigned             map[string]bool // settings that any source has set
	home                 string          // for "~" in paths
	stateDirectory       string          // $STATE_DIRECTORY
	xdgStateHome         string          // $XDG_STATE_HOME
	legacyPaths          []legacyPath
	ignored              ignored
}

// LoadConfig reads a node's configuration from flags, from SEGUE_* variables (SEGUE_FENCE_AFTER
// for --fence-after) and from the YAML file named by --config, in that order of precedence. The
// file's keys are the flag names; empty variables and keys are ignored. The args exclude the program
// name, and environ has the form of [os.Environ]. The caller sets App, Release and Kinds.
//
// The error lists all problems, including those that [Config.Validate] finds in the settings.
// For -h it is [flag.ErrHelp], and the help has been written to output.
//
// SEGUE_COOKIE, SEGUE_ADMIN_TOKEN, SEGUE_ADMIN_READ_TOKEN and SEGUE_GATEWAY_TOKEN hold the secrets
// themselves and have no flags. A file named by a flag or a variable overrides them. NOTIFY_SOCKET
// is read for systemd, and SEGUE_HELM_RELEASE for the Helm chart, whose commands the node's advice then names.
//
// STATE_DIRECTORY, XDG_STATE_HOME and HOME give the default of [Config].DataDir. With --production there is no such default,
// and --rollout-traffic is on. A field whose setting is absent keeps its zero value, which selects its default.
//
// An unknown flag or key is an error. An unknown variable is an error only if it looks like a
// misspelled setting, because Kubernetes and other programs also define SEGUE_* variables.
// Otherwise it is logged as a warning, as is a value that refers to a variable such as $HOME.
//
// Config.Logger writes to output through a queue, so a stalled output blocks neither the node nor other code that
// uses this logger.
//
// On SIGHUP, a node with this configuration reads it again and applies the log level, the tokens
// and the TLS certificate. The certificate is also reloaded when its files change. A token that the
// program has set or removed stays so.
func LoadConfig(args, environ []string, output io.Writer) (Config, error) {
	c, err := loadSettings(args, environ, output)
	if errors.Is(err, flag.ErrHelp) {
		help{command: "SERVICE", set: newSettings().set}.write(output)

		return c, err
	}

	return c, errors.Join(err, c.validSecrets())
}

// loadSettings is [LoadConfig] without the help and [Config.validSecrets], for callers that may still add secrets.
func loadSettings(args, environ []string, output io.Writer) (Config, error) {
	s := newSettings()

	for _, kv := range environ {
		switch name, value, _ := strings.Cut(kv, "="); name {
		case "HOME":
			s.home = value
		case "STATE_DIRECTORY":
			s.stateDirectory = value
		case "XDG_STATE_HOME":
			s.xdgStateHome = value
		}
	}

	err := s.readFlags(args)
	if errors.Is(err, flag.ErrHelp) {
		return Config{}, flag.ErrHelp
	}

	errs := []error{err, s.readEnvironment(environ), s.readFile(), s.finish(output), s.resolveSecrets()}
	s.cfg.again = func() (Config, error) { return loadSettings(args, environ, output) }
	s.cfg.loaded = s.cfg.snapshot()

	return s.cfg, errors.Join(append(errs, s.cfg.settingsErrors()...)...)
}

// snapshot returns a copy of c that has its own seeds and tokens.
func (c Config) snapshot() *Config {
	c.Join = slices.Clone(c.Join)

	c.GatewayKindTokens = maps.Clone(c.GatewayKindTokens)
	for token, kinds := range c.GatewayKindTokens {
		c.GatewayKindTokens[token] = slices.Clone(kinds)
	}

	return &c
}

// newSettings defines the flags. Each needs a place in [settingGroups]. See [settingKind] for the spellings that each accepts.
func newSettings() *settings {
	s := &settings{
		set: flag.NewFlagSet("node", flag.ContinueOnError), fromFlag: map[string]bool{}, fromSource: map[string]bool{},
		adminToken:   secretSetting{name: "admin-token"},
		gatewayToken: secretSetting{name: "gateway-token"}, cookie: secretSetting{name: "cookie"},
		adminReadToken: secretSetting{name: "admin-read-token"}, assigned: map[string]bool{},
	}
	s.home, _ = os.UserHomeDir() // without a home directory, a path with "~" is an error
	f, c := s.set, &s.cfg
	f.StringVar(&s.configFile, "config", "", "YAML `file` whose keys are these flag names")
	f.StringVar(&c.Cluster, "cluster", "", "cluster `name` (default: the app)")
	f.StringVar(&c.Name, "name", "", "`host` part of the node's name (default: the advertised address of --bind)")
	f.StringVar(&c.Zone, "zone", "", "`name` of the node's availability zone or rack; mirrors and voters are spread over zones")
	f.StringVar(&c.Machine, "machine", "",
		"`name` of the node's machine; mirrors and voters are spread over machines (default: its boot ID)")
	f.StringVar(&c.Bind, "bind", DefaultBind, "`host:port` for gossip with other nodes, UDP and TCP; they also need the port of --data")
	f.StringVar(&c.Data, "data", "", "`host:port` for Raft, calls and handoffs over TLS (default: --bind, port + 1)")
	f.StringVar(&c.Advertise, "advertise", "",
		"`host[:port]` at which peers reach --bind and --data; an interface or CIDR range selects a local host (default: --bind)")
	f.IntVar(&c.AdvertiseDataPort, "advertise-data-port", 0,
		"`port` at which peers reach --data (default: the advertised port + 1, or that of a custom --data)")
	f.StringVar(&c.Ops, "ops", "", "`host:port` for health probes and metrics")
	f.StringVar(&c.Gateway, "gateway", "", "`host:port` for the HTTP/JSON call gateway")
	f.StringVar(&c.Admin, "admin", "", "`host:port` or unix:///path for the admin API and dashboard")
	f.StringVar(&c.Takeover, "takeover", "", "unix socket `path` through which a new node inherits the HTTP listeners of an old one")
	f.StringVar(&s.adminToken.file, "admin-token-file", "", "`file` with the bearer token for --admin; or set SEGUE_ADMIN_TOKEN")
	f.StringVar(&s.adminReadToken.file, "admin-read-token-file", "",
		"`file` with a read-only token for --admin, which cannot read state; or set SEGUE_ADMIN_READ_TOKEN")
	f.StringVar(&s.gatewayToken.file, "gateway-token-file", "", "`file` with the bearer token for --gateway; or set SEGUE_GATEWAY_TOKEN")
	f.BoolVar(&c.GatewayNoToken, "gateway-no-token", false, "let everyone who can reach --gateway call any handler")
	f.StringVar(&s.kindTokensFile, "gateway-kind-tokens-file", "",
		"`file` with tokens for --gateway that reach only some kinds, in lines such as: TOKEN cart,order")
	f.StringVar(&c.GateCredentialsFile, "gate-credentials-file", "",
		"`file` with credentials for URL gates, in lines such as: https://HOST bearer TOKEN")
	f.Int64Var(&c.GatewayMaxBody, "gateway-max-body", 0, "`size` limit of a JSON message at --gateway, at most 8MiB (default: 1MiB)")
	f.StringVar(&s.origins, "gateway-origins", "", "web origins that may use --gateway (CORS), as `origin,...` or * (default: none)")
	f.StringVar(&s.tlsCertFile, "tls-cert-file", "", "PEM `file` with the certificate of --admin and --gateway (default: none, plain HTTP)")
	f.StringVar(&s.tlsKeyFile, "tls-key-file", "", "PEM `file` with the private key of --tls-cert-file")
	f.StringVar(&s.join, "join", "",
		"gossip addresses of seed nodes, as `host:port,...` (default port: 7946); names are re-resolved periodically")
	f.IntVar(&c.Expect, "expect", 0, "`number` of nodes that form a new cluster: 1, 3 or 5 (default: 1 without --join, else none)")
	f.IntVar(&c.FormAgain, "form-again", 0,
		"`number` of nodes, 3 or 5, that form an empty cluster whenever --join, which must list every node, leads only to new ones")
	f.BoolVar(&c.IgnoreSilentSeeds, "ignore-silent-seeds", false,
		"form a new cluster even if an address of --join does not respond; risks a second cluster")
	f.BoolVar(&c.IgnoreForeignSeeds, "ignore-foreign-seeds", false,
		"form a new cluster even if an address of --join has a different cookie or cluster name")
	f.IntVar(&c.Voters, "voters", 0, "desired `number` of Raft voters: 1, 3 or 5 (default: 3, or 5 if five nodes formed the cluster)")
	f.UintVar(&s.shards, "shards", cluster.DefaultShards, "`number` of shards of a new cluster")
	protectionFlags(c, f)
	durabilityFlags(c, f)
	backupFlags(&c.Backups, f)
	f.BoolVar(&c.PackIdle, "pack-idle", false, "encode idle states even without memory pressure; their slices lose spare capacity")
	f.BoolVar(&c.NoCPUAdmission, "no-cpu-admission", false, "start every turn at once, even if busy handlers then cost the node its lease")
	f.StringVar(&c.CookieFile, "cookie-file", "", "`file` with the cluster's secret, from: segue cookie gen FILE; or set SEGUE_COOKIE")
	timingFlags(f, c)
	rolloutFlags(f, c)
	f.StringVar(&c.Webhook, "webhook", "", "`URL` to POST to after a rollback, a loss or a failed hook")
	f.StringVar(&c.WebhookTokenFile, "webhook-token-file", "", "`file` with a bearer token or USER:PASSWORD for --webhook")
	f.StringVar(&s.logLevel, "log-level", "info", "log `level`: debug, info, warn or error")
	f.StringVar(&s.logFormat, "log-format", "auto", "log `format`: text, json, or auto (text on a terminal, otherwise json)")
	f.VisitAll(func(x *flag.Flag) {
		x.Value = &setting{Value: x.Value, name: x.Name, kind: kindOf(x), loader: s}
		if isZeroDefault(x) {
			x.DefValue = "" // the usage text states the default
		}
	})

	return s
}

func protectionFlags(c *Config, f *flag.FlagSet) {
	f.StringVar(&c.DataDir, "data-dir", "",
		"`directory` for state, backups and the Raft log (default: in $STATE_DIRECTORY, $XDG_STATE_HOME/segue or ~/.local/state/segue)")
	f.BoolVar(&c.EphemeralDataDir, "ephemeral-data-dir", false,
		"--data-dir is deleted with the pod or container, so shards that have another copy do not wait for it")
	f.BoolVar(&c.Checkpoint, "checkpoint", false, "save the state that is not durable when the whole cluster stops (default true)")
	f.IntVar(&c.Mirrors, "mirrors", 0, "`number` of mirrors for kinds that set none and are not in a shared store: 0 or 1 (default: 1)")
	f.BoolVar(&c.Volatile, "volatile", false,
		"keep state only in memory, where a crash loses it: by default no data directory, durability, mirrors, checkpoints, "+
			"backups or automatic rollouts, and as many voters as formed the cluster")
	f.BoolVar(&c.production, "production", false, "turn on --rollout-traffic, and require an explicit --data-dir or a shared store")
}

func timingFlags(f *flag.FlagSet, c *Config) {
	f.DurationVar(&c.FailoverAfter, "failover-after", cluster.DefaultLease,
		"`time` for which this node may be unresponsive before its mirrors take over, at least 2s")
	f.DurationVar(&c.FenceAfter, "fence-after", cluster.DefaultFenceAfter, "`time` to wait for an unresponsive node before fencing it")
	f.BoolVar(&c.FenceEarly, "fence-early", false,
		"fence a node after 5s if all its state is in a shared store, even if --fence-after is set")
	f.DurationVar(&c.BalanceAfter, "balance-after", cluster.DefaultBalanceAfter,
		"`time` after joining before a node receives shards by rebalancing")
	f.DurationVar(&c.CallTimeout, "call-timeout", DefaultCallTimeout, "`time` limit for calls without a deadline")
	f.DurationVar(&c.HandoffTimeout, "handoff-timeout", 0,
		"`time` limit for a handoff session to move its next shard (default: 2m, at most half of --drain-timeout)")
	f.DurationVar(&c.DrainTimeout, "drain-timeout", DefaultDrainTimeout, "`time` limit for handing off state at shutdown")
	f.DurationVar(&c.SuccessorWait, "successor-wait", 0,
		"`time`, within --drain-timeout, for which a stopping node serves on if no node can take its state (default: none)")
	f.DurationVar(&c.LatencyBudget, "latency-budget", DefaultLatencyBudget,
		"`time` by which a handoff may delay a call; a larger budget moves state faster")
}

// finish converts the settings that were collected as text.
func (s *settings) finish(output io.Writer) error {
	for _, seed := range input.List(strings.Join(strings.Fields(s.join), ",")) {
		seed = withGossipPort(seed)
		if !slices.Contains(s.cfg.Join, seed) {
			s.cfg.Join = append(s.cfg.Join, seed)
		}
	}

	optOutErr := s.applyOptOuts()
	s.cfg.fenceAfterUnset = !s.assigned["fence-after"]
	s.cfg.GatewayOrigins = input.List(s.origins)
	s.cfg.Bind = withGossipPort(s.cfg.Bind)
	s.cfg.Shards = uint32(min(s.shards, math.MaxUint32)) // clamp, so that a huge value cannot wrap around to a valid one
	s.cfg.defaultShards = !s.assigned["shards"]

	var levelErr, formatErr error

	s.cfg.level, levelErr = parseLogLevel(s.logLevel)
	s.cfg.Logger, s.cfg.loadedLog.queue, formatErr = newLogger(output, s.cfg.level, s.logFormat)
	s.cfg.loadedLog.logger = s.cfg.Logger

	if formatErr != nil {
		return errors.Join(optOutErr, levelErr, formatErr)
	}

	for _, p := range s.legacyPaths {
		p.warn(s.cfg.Logger)
	}

	s.ignored.warn(s.cfg.Logger, s.variables())

	return errors.Join(optOutErr, levelErr, s.certify())
}

// certify loads the certificate of the HTTP listeners, if one is configured.
func (s *settings) certify() error {
	switch {
	case s.tlsCertFile == "" && s.tlsKeyFile == "":
		return nil
	case s.tlsCertFile == "" || s.tlsKeyFile == "":
		return errors.New("tls-cert-file and tls-key-file must be set together")
	}

	s.cfg.certificate = &certificate{certFile: s.tlsCertFile, keyFile: s.tlsKeyFile, logger: s.cfg.Logger}
	s.cfg.TLS = s.cfg.certificate.config()

	return s.cfg.certificate.load()
}
