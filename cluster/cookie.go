package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/cookie"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Cookies asks all members and live nodes which cookies they use and accept, by key ID.
func (c *Cluster) Cookies(ctx context.Context) []cookie.Node {
	return c.askCookies(ctx, &request.CookieBody{}, nil)
}

// RotateCookie performs the next step of a cookie rotation on every node, and returns that step and the nodes'
// resulting state. If a node does not complete the step, RotateCookie fails with [segue.ErrRefused] and can be
// retried. [cookie.Finished] means that no step was left. The nodes listed in the argument without are skipped, so
// they can no longer connect after the rotation.
func (c *Cluster) RotateCookie(ctx context.Context, without ...segue.NodeID) (cookie.Step, []cookie.Node, error) {
	active := false
	c.local.Machine.View(func(t *ownership.Table) { _, active = t.Active() })

	nodes := c.askCookies(ctx, &request.CookieBody{}, without)
	if active {
		return 0, nodes, fmt.Errorf("a rollout is running: wait for it to finish, or abort it: %w", segue.ErrRefused)
	}

	step, key, err := cookie.Next(nodes)
	if err != nil {
		return 0, nodes, fmt.Errorf("%w: %w", err, segue.ErrRefused)
	}

	if step == cookie.Finished {
		return step, nodes, nil
	}

	nodes = c.askCookies(ctx, &request.CookieBody{Step: step, Key: key}, without)
	c.cfg.Logger.InfoContext(ctx, "cookie rotation step", "step", step.String(), "key", key)

	if err := cookie.Made(step, key, nodes); err != nil {
		return step, nodes, fmt.Errorf("%w: %w", err, segue.ErrRefused)
	}

	return step, nodes, nil
}

// askCookies sends body concurrently to all members and live nodes, except those listed in but.
func (c *Cluster) askCookies(ctx context.Context, body *request.CookieBody, but []segue.NodeID) []cookie.Node {
	names := map[segue.NodeID]string{}

	for _, m := range c.local.Gossip.Members() {
		if m.Status.Live() {
			names[m.Node] = m.Name.String()
		}
	}

	c.local.Machine.View(func(t *ownership.Table) {
		for id, m := range t.Members {
			if !m.Fenced {
				names[id] = m.Name
			}
		}
	})

	for _, id := range but {
		delete(names, id)
	}

	ctx, cancel := context.WithTimeout(ctx, 2*local.AskTimeout)
	defer cancel()

	var (
		wg   sync.WaitGroup
		mu   sync.Mutex // guards list
		list []cookie.Node
	)

	for id, name := range names {
		wg.Go(func() {
			n := c.askCookie(ctx, id, body)
			n.ID, n.Name = id, name

			mu.Lock()
			defer mu.Unlock()

			list = append(list, n)
		})
	}

	wg.Wait()
	slices.SortFunc(list, cookie.Compare)

	return list
}

// askCookie sends body to one node. It retries if the connection breaks, because the last step closes the
// connections that were made with the old cookie.
func (c *Cluster) askCookie(ctx context.Context, id segue.NodeID, body *request.CookieBody) cookie.Node {
	for {
		n, err := request.OpCookie.Ask(ctx, c.local, id, body)
		if err == nil {
			return n
		}

		again := errors.Is(err, segue.ErrRetry) || errors.Is(err, segue.ErrOutcomeUnknown)
		if !again || !clock.Pause(ctx, local.RetryPause) {
			return cookie.Node{Problem: err.Error()}
		}
	}
}

// changeCookie performs a rotation step on this node and returns the resulting state. The zero step changes
// nothing.
func (c *Cluster) changeCookie(ctx context.Context, _ segue.NodeID, b *request.CookieBody) (*cookie.Node, error) {
	if c.cfg.Cookies == nil {
		return nil, fmt.Errorf("this node has no cookie file: %w", segue.ErrUnsupported)
	}

	c.cookieMu.Lock()
	defer c.cookieMu.Unlock()

	var err error

	switch b.Step {
	case 0, cookie.Finished:
	case cookie.Install:
		err = c.installCookie(b.Key)
	case cookie.Use:
		err = c.useCookie(ctx, b.Key)
	case cookie.Remove:
		err = c.removeCookies(ctx, b.Key)
	default:
		err = fmt.Errorf("step %d: %w", b.Step, segue.ErrUnsupported)
	}

	if err != nil {
		return nil, err
	}

	return c.cookieNode(), nil
}

// CookieIDs returns the key IDs of the cookies that this node accepts, the one in use first.
func (c *Cluster) CookieIDs() (ids []string) {
	for _, k := range c.local.Identity.Keys() {
		ids = append(ids, k.ID())
	}

	return ids
}

func (c *Cluster) cookieNode() *cookie.Node {
	n := &cookie.Node{Accepts: c.CookieIDs()}
	n.Uses = n.Accepts[0]

	if k, err := c.cfg.Cookies.Current(); err != nil {
		n.Problem = err.Error()
	} else {
		n.File = k.ID()
	}

	if k, err := c.cfg.Cookies.Next(); err == nil {
		n.Next = k.ID()
	} else if !errors.Is(err, fs.ErrNotExist) {
		n.Problem = err.Error()
	}

	return n
}

// installCookie accepts the new cookie beside the old one.
func (c *Cluster) installCookie(key string) error {
	keys := c.local.Identity.Keys()
	if find(keys, key) != nil {
		return nil // a repeated request
	}

	next, err := c.cfg.Cookies.Next()

	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", err, segue.ErrRefused)
	case next.ID() != key:
		return fmt.Errorf("the new cookie derives key %s, not %s: %w", next.ID(), key, segue.ErrRefused)
	}

	return c.setKeys(append(keys, next))
}

// useCookie makes this node authenticate with the new cookie, now and after a restart.
func (c *Cluster) useCookie(ctx context.Context, key string) error {
	keys := c.local.Identity.Keys()

	k := find(keys, key)
	if k == nil {
		return fmt.Errorf("key %s is not installed: %w", key, segue.ErrRefused)
	}

	if err := c.setKeys(append([]*identity.Keys{k}, without(keys, key)...)); err != nil {
		return err
	}

	if next, err := c.cfg.Cookies.Next(); err == nil && next.ID() == key {
		if err := c.cfg.Cookies.Adopt(); err != nil { // removeCookies refuses to run until the cookie file is replaced
			c.cfg.Logger.WarnContext(ctx, "replace the cookie file manually before the next start", "err", err)
		}
	}

	return nil
}

// removeCookies stops accepting all other cookies, and closes the connections that were made with them.
func (c *Cluster) removeCookies(ctx context.Context, key string) error {
	keys := c.local.Identity.Keys()
	if keys[0].ID() != key {
		return fmt.Errorf("key %s is not in use: %w", key, segue.ErrRefused)
	}

	if file, err := c.cfg.Cookies.Current(); err != nil || file.ID() != key {
		return fmt.Errorf("the next start would use a different cookie: replace %s first: %w", c.cfg.Cookies.Path(), segue.ErrRefused)
	}

	// Delete the file first: once the node has only one key, a retry of the rotation skips this step.
	if err := c.cfg.Cookies.Forget(); err != nil {
		return fmt.Errorf("%w: %w", err, segue.ErrRefused)
	}

	if err := c.setKeys(keys[:1]); err != nil {
		return err
	}

	c.cfg.Logger.InfoContext(ctx, "the old cookie is no longer accepted", "key", key, "closed", c.local.Transport.Recheck())

	return nil
}

// setKeys applies keys to TLS, gossip and the file locks by which peers detect this node's death. The first key is
// used, and the others are only accepted.
func (c *Cluster) setKeys(keys []*identity.Keys) error {
	if err := c.local.HoldLocks(keys); err != nil {
		c.cfg.Logger.Warn("death detection is unavailable; peers on this host will rely on timeouts", "err", err)
	}

	if err := c.local.Identity.Set(keys...); err != nil {
		return fmt.Errorf("identity: %w", err)
	}

	if err := c.local.Gossip.Rekey(keys[0].ID(), local.GossipKeys(keys)...); err != nil {
		return fmt.Errorf("gossip: %w", err)
	}

	return nil
}

func find(keys []*identity.Keys, id string) *identity.Keys {
	if i := slices.IndexFunc(keys, func(k *identity.Keys) bool { return k.ID() == id }); i >= 0 {
		return keys[i]
	}

	return nil
}

func without(keys []*identity.Keys, id string) []*identity.Keys {
	return slices.DeleteFunc(slices.Clone(keys), func(k *identity.Keys) bool { return k.ID() == id })
}
