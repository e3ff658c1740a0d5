package joinleave

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/net/transport"
)

// maxProbes limits how many seeds, from the start of the list, are asked for their identity to explain a failed join.
const maxProbes = 3

var errNotRun = errors.New("the node is not running yet")

// Waiting returns why this incarnation has not joined yet, for display, or nil once it has.
// [identity.ErrCookieMismatch], [gossip.ErrCookieMismatch] and [segue.ErrWrongCluster] need an
// operator. The node keeps retrying even then, because the cookie or the seed may be replaced.
func (s *Subsystem) Waiting() error {
	j := s.joiner

	j.whyMu.Lock()
	defer j.whyMu.Unlock()

	return j.why
}

// wait notes why the node is not a member, and logs it if that is new.
func (j *joiner) wait(ctx context.Context, why error) {
	j.whyMu.Lock()
	known := j.why != nil && why != nil && j.why.Error() == why.Error()
	j.why = why
	j.whyMu.Unlock()

	if known || why == nil || ctx.Err() != nil {
		return
	}

	level := slog.LevelInfo
	if needsOperator(why) {
		level = slog.LevelWarn
	}

	j.cfg.Logger.Log(ctx, level, "not joined yet", "because", why)
}

// needsOperator reports whether a reason for not joining persists until an operator acts.
func needsOperator(why error) bool {
	for _, e := range [...]error{identity.ErrCookieMismatch, gossip.ErrCookieMismatch, gossip.ErrHungUp, segue.ErrWrongCluster} {
		if errors.Is(why, e) {
			return true
		}
	}

	return errors.As(why, new(local.AdviceError))
}

// alone returns why no peer was reached, or nil if that is unknown. Only the goroutine that runs enter may call
// it.
func (j *joiner) alone(ctx context.Context) error {
	s := j.gossip.JoinState()
	if s.Err == nil {
		return nil
	}

	if s.Tries != j.probedTry {
		j.probedTry, j.probed = s.Tries, nil

		if errors.Is(s.Err, gossip.ErrCookieMismatch) || errors.Is(s.Err, gossip.ErrHungUp) {
			j.probed = j.probe(ctx, j.cfg.Join)
		}
	}

	if j.probed != nil {
		return j.probed
	}

	return s.Err
}

// withSeedFailure adds to err why no peer was reached, if that is known.
func (j *joiner) withSeedFailure(ctx context.Context, err error) error {
	if why := j.alone(ctx); why != nil {
		return fmt.Errorf("%w; %w", err, why)
	}

	return err
}

// probe reads the certificates at the likely data ports of the seeds, because a failed gossip exchange does not
// show whether a seed has a different cookie or a different cluster name. It returns nil if it finds no mismatch.
func (j *joiner) probe(ctx context.Context, seeds []string) error {
	ctx, cancel := context.WithTimeout(ctx, local.AskTimeout)
	defer cancel()

	for _, seed := range seeds[:min(len(seeds), maxProbes)] {
		for _, addr := range likelyDataAddrs(seed, j.gossip.Addr().Port(), j.local.BoundData().Port()) {
			conn, err := j.local.Transport.DialAddr(ctx, addr, transport.RPC)
			if err == nil {
				_ = conn.Close()
			}

			if errors.Is(err, identity.ErrCookieMismatch) || errors.Is(err, segue.ErrWrongCluster) {
				return fmt.Errorf("seed %s: %w", seed, err)
			}
		}
	}

	return nil
}

// likelyDataAddrs guesses a seed's data addresses. The default is its gossip port plus 1. A seed with the same
// gossip port as this node is probably configured alike, so this node's data port is tried first.
func likelyDataAddrs(seed string, ownGossip, ownData uint16) (addrs []string) {
	host, port, _ := net.SplitHostPort(seed) // the port is empty after an error

	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n == 0 || n == 1<<16-1 {
		return nil
	}

	if uint16(n) == ownGossip && ownData != ownGossip+1 {
		addrs = append(addrs, net.JoinHostPort(host, strconv.Itoa(int(ownData))))
	}

	return append(addrs, net.JoinHostPort(host, strconv.FormatUint(n+1, 10)))
}
