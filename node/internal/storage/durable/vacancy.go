package durable

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/store"
)

// Binding a shared store fences its former cluster for good. A new cluster therefore first checks that it is the same
// installation, and that the former cluster has ended. See docs/internals/durability.md#taking-a-store-over.

// How long a former cluster must leave the store unchanged.
const (
	vacantAfter       = 5 * time.Second  // unless all its nodes have stopped cleanly
	vacantAfterActive = 30 * time.Second // once it was seen running, so that a restart or a short fault does not cost it the store
)

// errWatching is no fault of the store. A later attempt finds out whether the former cluster runs.
var errWatching = errors.New("watching the store for writes of its former cluster")

// signs holds the last writes of each incarnation that may still run.
type signs map[segue.Incarnation]string

// A vacancy measures for how long a store's former cluster has been silent. It compares no clocks of different machines.
type vacancy struct {
	last    signs // nil before the first reading
	checked time.Time
	silent  time.Duration
	active  bool // the former cluster was seen writing
}

// observe takes a reading, and reports whether the store is vacant.
func (v *vacancy) observe(current signs, now time.Time) bool {
	switch {
	case v.last == nil:
	case maps.Equal(current, v.last):
		v.silent += min(now.Sub(v.checked), 2*maxRetry) // a store that delayed this reading has delayed the heartbeats too
	default:
		v.silent, v.active = 0, true
	}

	v.last, v.checked = current, now

	if v.active {
		return v.silent >= vacantAfterActive
	}

	return len(current) == 0 || v.silent >= vacantAfter
}

// interrupt restarts the measurement if err is a fault of the store, which may have silenced the former cluster too.
func (v *vacancy) interrupt(err error) {
	if !errors.Is(err, errWatching) && !errors.Is(err, errWrongStore) {
		v.silent = 0
	}
}

// checkVacant returns an error while this cluster must not take a shared store over from another one.
func (c *committer) checkVacant(ctx context.Context) error {
	bound, err := c.Store.Cluster(ctx)
	if err != nil || bound.ID == c.binding.ID || bound.Name != c.binding.Name || bound.Shards != c.binding.Shards {
		return err // the store is new or this cluster's, or Bind refuses it
	}

	incarnations, cookies, err := c.formerCluster(ctx, bound.ID)
	if err != nil {
		return err
	}

	own := c.Cluster.CookieIDs()
	if len(cookies) > 0 && !slices.ContainsFunc(own, func(id string) bool { return slices.Contains(cookies, id) }) {
		return fmt.Errorf("%w: %s belongs to another installation, whose cookie has key %s, not %s; use a database of your own, "+
			"or that cookie; for a copy or a lost cookie, see docs/reference/stores.md#a-new-cluster-on-a-used-database",
			errWrongStore, c.location(), cookies[0], own[0])
	}

	current, err := c.signsOf(ctx, bound.ID, incarnations)
	if err != nil {
		return err
	}

	first := c.vacancy.last == nil

	switch {
	case c.vacancy.observe(current, time.Now()):
		return nil
	case c.vacancy.active:
		return fmt.Errorf("%w: %s is in use by another running cluster named %q; use a database of your own, "+
			"or join that cluster with --join and an empty data directory", errWrongStore, c.location(), bound.Name)
	case first:
		c.Log.InfoContext(ctx, "checking that the store's former cluster has ended", "store", c.location(), "wait", vacantAfter)
	}

	return errWatching
}

// formerCluster returns the latest incarnation of each node that has registered in the store, in any cluster, and the IDs of
// one cluster's cookies. Until that cluster has recorded them, those of its predecessor count, because it has passed that check.
// A damaged record is no evidence, and must not keep the state from being served.
func (be *backend) formerCluster(ctx context.Context, id [16]byte) (incarnations []segue.Incarnation, cookies []string, _ error) {
	recorded := map[[16]byte][]string{} // by cluster; Segue 0.6.0 and earlier record no cookie

	for record, err := range store.All(ctx, be.Store, metaShard, store.Query{}) {
		cluster, isIdentity := clusterOfIdentity(record.Key)

		switch _, damaged := errors.AsType[*store.DamagedError](err); {
		case err != nil && !damaged:
			return nil, nil, err
		case isIdentity && string(record.Value) != notAdopted:
			recorded[cluster] = append(recorded[cluster], strings.Fields(string(record.Value))...)
		case !damaged && record.Key[0] == classNode && len(record.Value) >= 8:
			incarnations = append(incarnations, segue.Incarnation(binary.BigEndian.Uint64(record.Value)))
		}
	}

	if cookies, found := recorded[id]; found {
		return incarnations, cookies, nil
	}

	for _, inherited := range recorded {
		if len(inherited) == 0 { // this is the latest cluster, because one that records its cookies deletes all earlier records
			return incarnations, nil, nil
		}

		cookies = append(cookies, inherited...)
	}

	return incarnations, cookies, nil
}

// signsOf reads the last writes of a cluster's incarnations. It omits those that have stopped or belong to another cluster.
func (be *backend) signsOf(ctx context.Context, id [16]byte, incarnations []segue.Incarnation) (signs, error) {
	read := func(ctx context.Context, i int) (string, error) { return be.signOf(ctx, id, incarnations[i]) }
	all, i := signs{}, 0

	for sign, err := range bulk.Ahead(ctx, len(incarnations), concurrentReads, read) {
		if err != nil {
			return nil, err
		}

		if sign != "" {
			all[incarnations[i]] = sign
		}

		i++
	}

	return all, nil
}

// signOf returns an incarnation's heartbeat and its [position]. A former cluster of Segue 0.6.0 or earlier stores only the latter.
func (be *backend) signOf(ctx context.Context, id [16]byte, inc segue.Incarnation) (string, error) {
	signature := signatureOf(id, inc)
	positions := store.Query{Prefix: append([]byte{classPosition}, signature...), KeysOnly: true}

	page, err := be.Store.Scan(ctx, sharedPositionShard(inc), positions)
	if _, damaged := errors.AsType[*store.DamagedError](err); err != nil && !damaged {
		return "", err
	}

	if len(page.Records) == 0 {
		return "", nil
	}

	heartbeat, _, err := be.lookup(ctx, heartbeatShard(inc), heartbeatKey)
	if err != nil || bytes.Equal(heartbeat, signature) {
		return "", err
	}

	return string(heartbeat) + string(page.Records[len(page.Records)-1].Key), nil
}
