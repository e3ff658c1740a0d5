package node

import (
	"context"
	"errors"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/text/input"
)

// reloadOnHangup reads the settings again at each SIGHUP, until ctx is done, if they are from
// [LoadConfig].
func (n *Node) reloadOnHangup(ctx context.Context) error {
	if n.cfg.again == nil || n.cfg.Network != nil { // package signal crashes inside a synctest bubble
		return nil
	}

	ch := make(chan os.Signal, 1)
	signal.Notify(ch, syscall.SIGHUP)

	defer signal.Stop(ch)

	for {
		select {
		case <-ch:
			n.reload(ctx)
		case <-ctx.Done():
			return nil
		}
	}
}

// reload applies the settings that may change while the node runs. Invalid settings change nothing. An admin or
// gateway token that is no longer set stays in force: turning authentication off requires a restart.
func (n *Node) reload(ctx context.Context) {
	c, err := n.cfg.again()
	keepOverrides(&c, &n.cfg)

	if err := errors.Join(err, c.validSecrets()); err != nil {
		n.log.ErrorContext(ctx, "invalid settings; keeping the previous ones", "err", err)

		return
	}

	n.cfg.level.Set(c.level.Level())

	for _, l := range [...]struct {
		guard   *httpapi.Guard
		token   string
		limited []httpapi.LimitedToken
	}{{n.http.operators, c.AdminToken, c.limitedAdminTokens()}, {n.http.calls, c.GatewayToken, c.limitedGatewayTokens()}} {
		if l.guard == nil {
			continue
		}

		if l.token != "" { // first, so that a limited token that becomes the full one keeps its streams
			l.guard.SetToken(l.token)
		}

		l.guard.SetLimited(l.limited)
	}

	if n.cfg.certificate != nil && c.certificate != nil {
		n.cfg.certificate.take(c.certificate)
	}

	n.log.InfoContext(ctx, "reloaded log level, tokens and certificate", "level", c.level.Level().String())
}

// keepOverrides repeats in fresh the changes that the program has made to running, in the fields of [Config.validSecrets].
func keepOverrides(fresh, running *Config) {
	fields := func(c *Config) []*string { return []*string{&c.Admin, &c.Cookie, &c.CookieFile} }

	for i, own := range fields(running) {
		if *own != *fields(running.loaded)[i] {
			*fields(fresh)[i] = *own
		}
	}

	fresh.AdminToken = mergeTokens(fresh.AdminToken, running.AdminToken, running.loaded.AdminToken)
	fresh.AdminReadToken = mergeTokens(fresh.AdminReadToken, running.AdminReadToken, running.loaded.AdminReadToken)
	fresh.GatewayToken = mergeTokens(fresh.GatewayToken, running.GatewayToken, running.loaded.GatewayToken)

	own, loaded := running.GatewayKindTokens, running.loaded.GatewayKindTokens
	if own == nil && loaded != nil {
		fresh.GatewayKindTokens = nil
	}

	// Each entry counts by itself, so that the file can still revoke its tokens if the program has added one.
	maps.DeleteFunc(fresh.GatewayKindTokens, func(token string, _ []string) bool { return loaded[token] != nil && own[token] == nil })

	for token, kinds := range own {
		if slices.Equal(kinds, loaded[token]) {
			continue
		}

		// The file can also revoke a token, or one of its kinds, after the program has changed that token's kinds.
		listed := fresh.GatewayKindTokens[token]
		kinds = slices.DeleteFunc(slices.Clone(kinds), func(kind string) bool {
			return slices.Contains(loaded[token], kind) && !slices.Contains(listed, kind)
		})

		if len(kinds) == 0 || (loaded[token] != nil && listed == nil) {
			delete(fresh.GatewayKindTokens, token)

			continue
		}

		if fresh.GatewayKindTokens == nil {
			fresh.GatewayKindTokens = map[string][]string{}
		}

		fresh.GatewayKindTokens[token] = kinds
	}
}

// mergeTokens repeats in a fresh token setting the program's change from loaded to own. If the program has only added a token,
// the file still replaces the others. If it has removed one, it may have given that line fewer rights, so no new line counts.
func mergeTokens(fresh, own, loaded string) string {
	if own == loaded {
		return fresh
	}

	if loaded == "" || slices.ContainsFunc(input.Tokens(loaded), func(token string) bool { return !shareToken(token, own) }) {
		return own
	}

	added := slices.DeleteFunc(input.Tokens(own), func(token string) bool { return shareToken(token, loaded) || shareToken(token, fresh) })

	return strings.Join(append(input.Tokens(fresh), added...), "\n")
}
