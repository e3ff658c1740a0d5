package router

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// Limits of the withdrawals that are under way to other nodes. A request that is not withdrawn still expires at its
// deadline.
const (
	maxWithdrawals  = 1024
	withdrawTimeout = time.Second
)

// A Withdrawal identifies a request whose caller has left. It is part of the wire format.
type Withdrawal struct {
	Kind    string           `msgpack:"k"`
	Key     string           `msgpack:"y"`
	Message string           `msgpack:"m"`
	Client  handoff.ClientID `msgpack:"c"`
	N       uint64           `msgpack:"n"`
	// Deadline is the request's timeout in nanoseconds. It tells queries apart, which have no ID.
	Deadline int64 `msgpack:"d"`
}

func (w *Withdrawal) matches(_ handoff.Ticket, req *handoff.Request) bool {
	return req.Body.Name == w.Message && req.Client == w.Client && req.N == w.N && (w.N != 0 || req.Deadline == w.Deadline)
}

// abandoned reports whether the caller of an application's request has left before the deadline.
func abandoned(ctx context.Context, q *Request) bool {
	return errors.Is(ctx.Err(), context.Canceled) && !strings.HasPrefix(q.Body.Name, "$")
}

// withdrawRemote tells an owner in the background that a caller has left.
func (rt *Router) withdrawRemote(ctx context.Context, owner segue.NodeID, addr segue.Address, req *handoff.Request) {
	if rt.withdrawals.Add(1) > maxWithdrawals {
		rt.withdrawals.Add(-1)

		return
	}

	w := &Withdrawal{Kind: addr.Kind, Key: addr.Key, Message: req.Body.Name, Client: req.Client, N: req.N, Deadline: req.Deadline}

	go func() {
		defer rt.withdrawals.Add(-1)

		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
		defer cancel()

		_, _ = OpWithdraw.Ask(ctx, rt.Peers, owner, w) // best effort
	}()
}

// OpWithdraw is answered by [Router.ServeWithdrawal].
const OpWithdraw = peer.Op[Withdrawal, struct{}](peer.MethodWithdraw)

// ServeWithdrawal answers [OpWithdraw].
func (rt *Router) ServeWithdrawal(_ context.Context, w *Withdrawal) (*struct{}, error) {
	rt.withdraw(segue.Address{Kind: w.Kind, Key: w.Key}, w.matches)

	return &struct{}{}, nil
}

func (rt *Router) withdraw(addr segue.Address, matches func(handoff.Ticket, *handoff.Request) bool) {
	rt.Lifecycle.Driver().InspectAt(segue.ShardOf(addr, rt.Cluster.Shards()), addr, func(r *handoff.Replica) { r.Withdraw(addr, matches) })
}
