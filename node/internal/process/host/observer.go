package host

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// An Observer follows the turns of a host. Each function is optional. They are called concurrently
// and on the path of every request, so they must not wait and should not allocate.
type Observer struct {
	// Writing is called before a turn that may change a process.
	Writing func(addr segue.Address)
	// Starting is called, under the lock of the shard, before each turn.
	Starting func(p *Entry)
	// Received is called before a handler runs. It must not keep the process, the body or the message.
	Received func(p *Entry, m *kind.Handler, timer string, body *handoff.Body, message any)
	// Declined is called when a turn has replied with an error. It must not keep the process or the body.
	Declined func(p *Entry, m *kind.Handler, body *handoff.Body, text string)
	// Succeeded or Failed is called when a handler, loader or activation hook has run, before the reply is sent.
	Succeeded func(shard segue.ShardID, id kind.FuncID)
	Failed    func(shard segue.ShardID, id kind.FuncID, text string, declared bool)
	// Panicked is called in addition if the cause was a panic. A panic of Init is attributed to the handler.
	Panicked func(id kind.FuncID, text string)
	// Unserved is called when the turn of a call was refused, and its handler has neither succeeded nor failed.
	Unserved func(shard segue.ShardID, addr segue.Address, message string, code segue.Code, detail string)
	// Ended is called when the outcome of a handler's turn has been reported. The next turn may have begun.
	Ended func(shard segue.ShardID, addr segue.Address, m *kind.Handler, took time.Duration, succeeded bool)
	// Ending is called when a handler ends a process, with its last state. If the same turn has created it, p has no state.
	Ending func(p *Entry, state any)
	// Finished is called after every turn, without the lock of the shard. The next turn may have begun.
	Finished func(p *Entry)
	// Refused is called, under the lock of the shard, when the protocol refuses a request.
	Refused func(addr segue.Address, code segue.Code, detail string)
	// Deferred is called when a due timer was refused. An empty timer stands for the process's activation.
	Deferred func(addr segue.Address, timer string, code segue.Code)
	// Staged tells whether a process waits for a restore, whenever that may have changed.
	Staged func(addr segue.Address, staged bool)
}

// Observe adds an observer, before the first effect.
func (h *Host) Observe(o Observer) { h.observers = append(h.observers, &o) }

// observers passes each event to all that want it.
type observers []*Observer

func (list observers) writing(addr segue.Address) {
	for _, o := range list {
		if o.Writing != nil {
			o.Writing(addr)
		}
	}
}

func (list observers) starting(p *process) {
	for _, o := range list {
		if o.Starting != nil {
			o.Starting((*Entry)(p))
		}
	}
}

func (list observers) received(p *process, m *kind.Handler, timer string, body *handoff.Body, message any) {
	for _, o := range list {
		if o.Received != nil {
			o.Received((*Entry)(p), m, timer, body, message)
		}
	}
}

func (list observers) declined(p *process, m *kind.Handler, body *handoff.Body, text string) {
	for _, o := range list {
		if o.Declined != nil {
			o.Declined((*Entry)(p), m, body, text)
		}
	}
}

func (list observers) succeeded(p *process, id kind.FuncID) {
	for _, o := range list {
		if o.Succeeded != nil {
			o.Succeeded(p.shard, id)
		}
	}
}

func (list observers) failed(p *process, id kind.FuncID, text string, declared bool) {
	for _, o := range list {
		if o.Failed != nil {
			o.Failed(p.shard, id, text, declared)
		}
	}
}

func (list observers) panicked(id kind.FuncID, err error) {
	for _, o := range list {
		if o.Panicked != nil {
			o.Panicked(id, err.Error())
		}
	}
}

func (list observers) ended(p *process, ran *execution, res *handoff.Ran) {
	for _, o := range list {
		if o.Ended != nil && ran.handler != nil {
			o.Ended(p.shard, p.Addr, ran.handler, res.Took, ran.succeeded)
		}

		if o.Unserved != nil && ran.unserved != "" {
			o.Unserved(p.shard, p.Addr, ran.unserved, res.Refusal, res.Detail)
		}
	}
}

func (list observers) ending(t *Turn) {
	if !t.ended {
		return
	}

	for _, o := range list {
		if o.Ending != nil {
			o.Ending((*Entry)(t.p), t.state)
		}
	}
}

func (list observers) finished(p *process) {
	for _, o := range list {
		if o.Finished != nil {
			o.Finished((*Entry)(p))
		}
	}
}

func (list observers) refused(addr segue.Address, code segue.Code, detail string) {
	for _, o := range list {
		if o.Refused != nil {
			o.Refused(addr, code, detail)
		}
	}
}

func (list observers) deferred(addr segue.Address, timer string, code segue.Code) {
	for _, o := range list {
		if o.Deferred != nil {
			o.Deferred(addr, timer, code)
		}
	}
}

func (list observers) staged(addr segue.Address, staged bool) {
	for _, o := range list {
		if o.Staged != nil {
			o.Staged(addr, staged)
		}
	}
}
