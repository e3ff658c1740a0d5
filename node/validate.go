package node

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/devmode"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/schema/lock"
	"github.com/segue-cluster/segue/internal/text/releasename"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/release/gates"
	"github.com/segue-cluster/segue/node/internal/takeover"
)

// Validate reports all problems of c, each with its remedy.
func (c Config) Validate() error {
	c = c.withDefaults()

	errs := []error{c.validName(), c.validDataDir(), c.validGatewayToken(), c.validBackups(), c.validChangedRoutes()}
	errs = append(errs, c.settingsErrors()...)

	return errors.Join(append(errs, c.validSecrets(), validDefinitions(c.Kinds), c.validLock())...)
}

// validDefinitions returns the problems for which a node refuses the kinds, whatever its settings.
func validDefinitions(kinds []Kind) error {
	var errs []error

	taken := map[string]bool{}

	for i := range kinds {
		k := &kinds[i].def
		errs = append(errs, k.Errs...)
		errs = append(errs, k.ValidLimits())

		for _, name := range append([]string{k.Name}, k.Aliases...) {
			if taken[name] {
				errs = append(errs, fmt.Errorf("kind %q is given twice, by its own name or as an alias", name))
			}

			taken[name] = true
		}
	}

	r, err := registryOf(kinds)
	if err == nil {
		err = validManifests(r)
	}

	return errors.Join(append(errs, err)...)
}

// validLock checks the kinds against state.lock.
func (c Config) validLock() error {
	if c.StateLock == "" {
		return nil
	}

	f, err := lock.Parse(c.StateLock)
	if err != nil {
		return fmt.Errorf("%s: %w", lock.Name, err)
	}

	return f.Check(c.Release, schemasOf(c.Kinds)...)
}

// maxManifests limits the encoded manifests of all kinds, in bytes. They are sent to peers in one frame with other
// data, so the limit is below that frame's, [wire.MaxControl].
const maxManifests = 60 << 10

// validManifests checks that the manifests can be sent to other nodes.
func validManifests(r *schema.Registry) error {
	list := r.Manifests()

	b, err := wire.Marshal(list)
	if err != nil {
		return fmt.Errorf("kinds: %w", err)
	}

	if len(b) <= maxManifests {
		return nil
	}

	longest := slices.MaxFunc(list, func(a, b schema.Manifest) int { return len(a.Fingerprints) - len(b.Fingerprints) })

	return fmt.Errorf("kinds: the manifests of %d states, messages and replies take %d bytes, the limit is %d: "+
		"remove the oldest migration steps (%s has %d versions) or spread the kinds over several services",
		len(list), len(b), maxManifests, longest.Kind, len(longest.Fingerprints))
}

// settingsErrors checks the fields that an operator sets, except the secrets.
func (c Config) settingsErrors() []error {
	c = c.withDefaults()
	errs := []error{
		devmode.Err(), c.validAddrs(), c.validGateway(), c.validCluster(), c.validTimes(), c.validDurability(),
		c.Rollout.validate(), c.RolloutHooks.validate(), gates.CheckCredentials(c.GateCredentialsFile),
	}

	if c.Takeover != "" {
		if err := (takeover.Config{Path: c.Takeover}).Validate(); err != nil {
			errs = append(errs, fmt.Errorf("takeover: %w", err))
		}
	}

	if c.Mirrors < NoMirrors || c.Mirrors > 1 {
		errs = append(errs, errMirrors(c.Mirrors))
	}

	if c.production && c.Volatile && c.rehearsalOnly == "" { // one may come from the image, and the other from its deployment
		errs = append(errs, errors.New("production and volatile are both set: remove volatile to keep the state protected, "+
			"or replace production with rollout-traffic"))
	}

	if c.Checkpoint && c.lacksDataDir() {
		errs = append(errs, errors.New("checkpoint requires data-dir, where checkpoints are written"))
	}

	return append(errs, c.validWebhook(),
		validNamePart("name", c.Name), validNamePart("advertise", strings.Replace(c.Advertise, "/", "", 1)))
}

// validSecrets checks the cookie and the tokens.
func (c Config) validSecrets() error {
	c = c.withDefaults()
	errs := []error{c.validCookie(), c.validLimitedTokens()}

	if c.Admin != "" && c.AdminToken == "" && !httpapi.Private(c.Admin) {
		errs = append(errs, fmt.Errorf(
			"admin %s is reachable from other machines: set admin-token-file, or use 127.0.0.1 or unix:///path", c.Admin))
	}

	return errors.Join(errs...)
}

// validGatewayToken is not checked by [LoadConfig], because the program may still add the token.
func (c Config) validGatewayToken() error {
	switch {
	case c.GatewayNoToken && c.GatewayToken != "":
		return errors.New("gateway-no-token is set, but so is a gateway token: remove one of them")
	case c.Gateway != "" && c.GatewayToken == "" && !c.GatewayNoToken && !httpapi.Private(c.Gateway):
		return fmt.Errorf("gateway %s lets other machines call any handler: set gateway-token-file, use 127.0.0.1, "+
			"or accept that with gateway-no-token", c.Gateway)
	}

	return nil
}

// maxReleaseLen is the maximum length of a release name in gossip messages, in bytes.
const maxReleaseLen = 64

func (c Config) validName() error {
	var errs []error
	if c.App == "" {
		errs = append(errs, errors.New("app is required"))
	}

	if c.Release == "" {
		errs = append(errs, errors.New("release is required"))
	}

	if c.App != "" && c.Release != "" {
		errs = append(errs, segue.NodeName{App: c.App, Release: c.Release, Host: "h"}.Validate())
	}

	if name := releasename.Join(c.Release, c.ConfigRevision); name != c.Release && len(name) > maxReleaseLen {
		errs = append(errs, fmt.Errorf("with config-revision, the release is %q, which exceeds %d bytes; shorten either",
			name, maxReleaseLen))
	}

	return errors.Join(append(errs, validNamePart("app", c.App), validNamePart("release", c.Release))...)
}

// validNamePart checks a part of the node's name, which appears in HTTP headers and terminals.
func validNamePart(setting, text string) error {
	if !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return fmt.Errorf("%s %.64q contains a control character or is not UTF-8; use printable characters", setting, text)
	}

	return nil
}

func (c Config) validAddrs() error {
	var errs []error

	taken := map[string]string{} // address with a fixed port -> setting

	for _, a := range [...]struct {
		name, value string
		optional    bool
	}{
		{"bind", c.Bind, false},
		{"data", c.Data, true}, // "" if bind is invalid
		{"ops", c.Ops, true},
		{"gateway", c.Gateway, true},
		{"admin", c.Admin, true},
	} {
		if (a.value == "" && a.optional) || (a.name == "admin" && strings.HasPrefix(c.Admin, unixPrefix)) {
			continue
		}

		port, err := validPort(a.value)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s %w", a.name, err))
		}

		if port == 0 {
			continue
		}

		if other := taken[a.value]; other != "" {
			errs = append(errs, fmt.Errorf("%s and %s are both %s: use different ports", other, a.name, a.value))
		}

		taken[a.value] = a.name
	}

	if c.TLS != nil && len(c.TLS.Certificates) == 0 && c.TLS.GetCertificate == nil && c.TLS.GetConfigForClient == nil {
		errs = append(errs, errors.New("TLS has no certificate: set Certificates or GetCertificate"))
	}

	return errors.Join(errs...)
}

func (c Config) validGateway() error {
	var errs []error

	if c.GatewayMaxBody < 0 || c.GatewayMaxBody > wire.MaxRecord {
		errs = append(errs, fmt.Errorf("gateway-max-body %d: must be at most %d bytes (8MiB), the limit of a message between nodes",
			c.GatewayMaxBody, wire.MaxRecord))
	}

	for _, origin := range c.GatewayOrigins {
		if _, err := httpapi.ParseOrigin(origin); err != nil {
			errs = append(errs, fmt.Errorf("gateway-origins: %w", err))
		}
	}

	return errors.Join(errs...)
}

// validCluster checks how the node finds its cluster.
func (c Config) validCluster() error {
	var errs []error

	if c.Cluster != "" {
		errs = append(errs, identity.ValidateCluster(c.Cluster))
	}

	for _, j := range c.Join {
		switch port, err := validPort(j); {
		case err != nil:
			errs = append(errs, fmt.Errorf("join %w", err))
		case port == 0 || strings.HasPrefix(j, ":"):
			errs = append(errs, fmt.Errorf("join %q must be the host and port of another node's bind address", j))
		}
	}

	if len(c.Join) > gossip.MaxSeeds {
		errs = append(errs, fmt.Errorf("join lists %d addresses, the limit is %d: a few seeds are enough", len(c.Join), gossip.MaxSeeds))
	}

	switch c.Expect {
	case 0, 3, 5:
	case 1:
		if len(c.Join) > 0 {
			errs = append(errs, errors.New("expect 1 forms a single-node cluster, but join is set: remove one of them"))
		}
	default:
		errs = append(errs, fmt.Errorf("expect %d: a new cluster is formed by 1, 3 or 5 nodes", c.Expect))
	}

	errs = append(errs, c.validFormAgain(), validDomain("zone", c.Zone), validDomain("machine", c.Machine))

	if c.Voters != 0 && !cluster.Electable(c.Voters) {
		errs = append(errs, fmt.Errorf("voters %d: must be 1, 3 or 5", c.Voters))
	}

	if c.Shards != 0 && (c.Shards < ownership.MinShards || c.Shards > ownership.MaxShards) {
		errs = append(errs, fmt.Errorf("shards %d: must be from %d to %d", c.Shards, ownership.MinShards, ownership.MaxShards))
	}

	return errors.Join(errs...)
}

// validTimes checks that durations are positive, that a handoff fits in a drain, and that fence-after covers a
// lease.
func (c Config) validTimes() error {
	var errs []error

	for _, d := range [...]struct {
		name  string
		value time.Duration
	}{
		{"fence-after", c.FenceAfter},
		{"balance-after", c.BalanceAfter},
		{"call-timeout", c.CallTimeout},
		{"handoff-timeout", c.HandoffTimeout},
		{"drain-timeout", c.DrainTimeout},
		{"latency-budget", c.LatencyBudget},
	} {
		if d.value <= 0 {
			errs = append(errs, fmt.Errorf("%s %v is not positive", d.name, d.value))
		}
	}

	if c.SuccessorWait < 0 {
		errs = append(errs, fmt.Errorf("successor-wait %v is negative", c.SuccessorWait))
	}

	if c.HandoffTimeout >= c.DrainTimeout {
		errs = append(errs, fmt.Errorf("handoff-timeout %v is not shorter than drain-timeout %v: "+
			"a drain consists of handoffs, so raise drain-timeout or lower handoff-timeout",
			c.HandoffTimeout, c.DrainTimeout))
	}

	if c.FailoverAfter < cluster.MinFailoverAfter {
		errs = append(errs, fmt.Errorf("failover-after %v is too short to outlast an election: use at least %v",
			c.FailoverAfter, cluster.MinFailoverAfter))
	}

	if c.FailoverAfter > max(c.FenceAfter, cluster.DefaultLease) {
		errs = append(errs, fmt.Errorf("failover-after %v is longer than fence-after %v: lower it, or raise fence-after",
			c.FailoverAfter, c.FenceAfter))
	}

	if c.FenceAfter < cluster.DefaultLease {
		errs = append(errs, fmt.Errorf("fence-after %v is shorter than the lease of %v: raise it", c.FenceAfter, cluster.DefaultLease))
	}

	return errors.Join(errs...)
}

// validPort returns the port of an address.
func validPort(addr string) (uint16, error) {
	_, service, err := net.SplitHostPort(addr)
	if err != nil {
		if _, err := strconv.ParseUint(addr, 10, 16); err == nil {
			return 0, fmt.Errorf("%q has no host: write 127.0.0.1:%s for this machine only, or 0.0.0.0:%[2]s for all interfaces",
				addr, addr)
		}

		return 0, fmt.Errorf("%q is not host:port", addr)
	}

	port, err := strconv.ParseUint(service, 10, 16)
	if err != nil {
		return 0, fmt.Errorf("%q: the port is not a number from 0 to 65535", addr)
	}

	return uint16(port), nil
}

// validDomain checks the name of a failure domain. Surrounding space is refused because it
// would make one domain look like two.
func validDomain(setting, name string) error {
	if len(name) > ownership.MaxTextLen || !utf8.ValidString(name) ||
		strings.ContainsFunc(name, unicode.IsControl) || name != strings.TrimSpace(name) {
		return fmt.Errorf("%s %.64q: must be at most %d bytes of UTF-8 without control characters or surrounding space",
			setting, name, ownership.MaxTextLen)
	}

	return nil
}

func (c Config) validFormAgain() error {
	switch {
	case c.FormAgain == 0:
		return nil
	case c.FormAgain != 3 && c.FormAgain != 5:
		return fmt.Errorf("form-again %d: must be 3 or 5", c.FormAgain)
	case len(c.Join) == 0:
		return errors.New("form-again needs join: set it to a name that resolves to all nodes")
	case c.Expect != 0 && c.Expect != c.FormAgain:
		return fmt.Errorf("form-again %d differs from expect %d: give both the same number, or remove expect", c.FormAgain, c.Expect)
	}

	return nil
}
