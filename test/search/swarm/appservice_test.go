//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node"
)

// The kinds of the application interpret jobs. Each instruction changes both the process and a transaction of the model.

const (
	bulkBytes    = 640 << 10
	bulkPerQueue = 3 // one receiver may use half of an outbox of 4 MiB
	hugeBytes    = 9 << 20
	serialStride = 16

	nestedTimeout = 2 * time.Second
	estateAddress = "estate/all"
	jobMessage    = "job"
)

var (
	appRetry = node.RetryPolicy{Attempts: 3, Delay: 100 * time.Millisecond}

	errBug      = errors.New("the job has a bug")
	errDeclined = errors.New("the job declines")

	filler = sync.OnceValue(func() string {
		b := make([]byte, hugeBytes)
		rand.NewChaCha8([32]byte{}).Read(b)

		return string(b)
	})
)

// A walletKind describes one kind of the application.
type walletKind struct {
	Sectioned bool // its cells are in a section.Map
	Hooked    bool // it has OnActivate
	Declares  bool // errDeclined is a declared error
}

type (
	// An invocation identifies a call, message or timer. It is the same in each attempt.
	invocation struct {
		Job   int
		Cause int // the execution that has sent the message or set the timer; a nested call has the Cause of its caller
	}
	jobRequest struct {
		Job, Cause int
		Pad        string
	}
	jobReply struct {
		Execution int
		Pad       string
		Junk      any
	}

	// A bequest takes the money and the history of an ended process to the estate.
	bequest struct{ Execution, Balance int }
	estate  struct{ Bequests []bequest }
)

// padding makes the size of a job's message unique within its process. The listing of dead letters shows no other part of it.
func (j *job) padding() string {
	if j.bulky {
		return filler()[j.id:][:bulkBytes+serialStride*j.serial]
	}

	return filler()[:serialStride*j.serial]
}

// serialOf is the inverse of [job.padding], for the size of an encoded message.
func serialOf(bytes int) int { return bytes%bulkBytes/serialStride - 1 }

type (
	walletHead struct {
		Last    int // the latest execution that has changed the state
		Balance int
		Version int // each conversion step adjusts it
		Junk    any

		Active *atomic.Bool `msgpack:"-"` // the resource of OnActivate
	}
	walletCell struct {
		Sum  int
		Junk any
	}
	plainWallet struct {
		Head  walletHead
		Cells map[string]walletCell
	}
	sectionedWallet struct {
		Head  walletHead
		Cells section.Map[string, walletCell]
	}

	// A walletView is the content of a wallet.
	walletView struct {
		Last, Balance int
		Cells         map[string]int
		Flaw          string
	}
)

type wallet interface {
	head() *walletHead
	cells() map[string]walletCell
	update(name string, change func(*walletCell))
	remove(name string)
}

func (w *plainWallet) head() *walletHead            { return &w.Head }
func (w *plainWallet) cells() map[string]walletCell { return w.Cells }
func (w *plainWallet) remove(name string)           { delete(w.Cells, name) }

func (w *plainWallet) update(name string, change func(*walletCell)) {
	if w.Cells == nil {
		w.Cells = map[string]walletCell{}
	}

	c := w.Cells[name]
	change(&c)
	w.Cells[name] = c
}

func (w *sectionedWallet) head() *walletHead                            { return &w.Head }
func (w *sectionedWallet) cells() map[string]walletCell                 { return maps.Collect(w.Cells.All()) }
func (w *sectionedWallet) remove(name string)                           { w.Cells.Delete(name) }
func (w *sectionedWallet) update(name string, change func(*walletCell)) { w.Cells.Update(name, change) }

func viewOf(w wallet, k walletKind, r release) walletView {
	h := w.head()
	v := walletView{Last: h.Last, Balance: h.Balance, Cells: map[string]int{}}

	for name, c := range w.cells() {
		v.Cells[name] = c.Sum
	}

	switch {
	case h.Junk != nil:
		v.Flaw = "it has an unencodable field"
	case h.Version != r.version:
		v.Flaw = fmt.Sprintf("it has version %d on a release of version %d", h.Version, r.version)
	case k.Hooked && h.Active != nil && !h.Active.Load():
		v.Flaw = "it has the resource of an earlier activation"
	}

	return v
}

func (w *world) withApplication(r *run, kinds []node.Kind) []node.Kind {
	m := w.model
	if m == nil {
		return kinds
	}

	m.noteRun(r)

	if w.App.Alone {
		kinds = nil
	}

	for i, k := range w.App.Kinds {
		build := newWalletKind[plainWallet]
		if k.Sectioned {
			build = newWalletKind[sectionedWallet]
		}

		kinds = append(kinds, build(m, r, walletName(i), k, w.mirrorOption(), node.DefaultRetry(appRetry)))
	}

	return append(kinds, node.NewKind(schema.MustDefine[estate]("estate", 1), w.mirrorOption(),
		node.On("bequeath", func(_ *node.Turn, s *estate, b bequest) (struct{}, error) {
			s.Bequests = append(s.Bequests, b)

			return struct{}{}, nil
		}),
		node.Query("read", func(_ *node.Turn, s *estate, _ readAll) (estate, error) { return *s, nil })))
}

func walletName(i int) string { return fmt.Sprint("wallet", i) }

func newWalletKind[S any, P interface {
	*S
	wallet
}](m *model, r *run, name string, k walletKind, options ...node.KindOption) node.Kind {
	var conversions []schema.Part

	for from := 1; from < r.release.version; from++ {
		conversions = append(conversions, schema.Lens(schema.Version(from), "Wallets carry their version.",
			schema.In("Head", schema.Convert("Version", add(1), add(-1)))))
	}

	if k.Declares {
		options = append(options, node.Errors(segue.DeclareError("declined", http.StatusConflict, errDeclined)))
	}

	if k.Hooked {
		options = append(options, node.OnActivate(func(_ context.Context, _ string, s *S) (func(node.Reason), error) {
			active := new(atomic.Bool)
			active.Store(true)
			P(s).head().Active = active

			return func(node.Reason) { active.Store(false) }, nil
		}))
	}

	return node.NewKind(schema.MustDefine[S](name, schema.Version(r.release.version), conversions...), append(options,
		node.Init(func(string) (s S) {
			P(&s).head().Version = r.release.version

			return s
		}),
		node.On(jobMessage, func(t *node.Turn, s *S, request jobRequest) (jobReply, error) {
			if m.retired.Load() {
				return jobReply{}, nil
			}

			view := viewOf(P(s), k, r.release)
			if k.Hooked && P(s).head().Active == nil {
				view.Flaw = "it was not activated"
			}

			begun := m.begin(invocation{request.Job, request.Cause}, t.Now(), r, view)
			in := interpreter{execution: begun, model: m, turn: t, run: r, wallet: P(s)}

			return in.execute(k)
		}),
		node.Query("read", func(_ *node.Turn, s *S, _ readAll) (walletView, error) { return viewOf(P(s), k, r.release), nil }),
	)...)
}

// An interpreter runs one attempt of a job.
type interpreter struct {
	*execution

	model  *model
	turn   *node.Turn
	run    *run
	wallet wallet

	reply   jobReply
	spoiled bool // the state cannot be encoded
}

// execute runs the job, and tells the model whether the turn must commit. After a panic, the execution stays undone.
func (in *interpreter) execute(k walletKind) (jobReply, error) {
	in.reply.Execution = in.id

	err := in.runCode()
	declines := k.Declares && errors.Is(err, errDeclined)

	if (err == nil || declines) && in.ends {
		if refused := in.turn.Send(estateAddress, bequest{in.id, in.wallet.head().Balance}); refused != nil {
			err, declines = refused, false
		}
	}

	result := undone

	switch {
	case in.spoiled:
	case declines:
		in.stamp() // a declared error may precede the first change

		result = declined
	case err == nil && in.reply.Pad == "" && in.reply.Junk == nil:
		result = succeeded
	}

	in.model.finish(in.execution, result, err)

	return in.reply, err
}

// stamp links the state to this execution, and books the money of its message.
func (in *interpreter) stamp() {
	h := in.wallet.head()
	if h.Last == in.id {
		return
	}

	h.Last = in.id
	in.book(in.job.amount)

	if t := in.after.timers[in.job.timer]; in.job.via == byTick && t.ticks == in.job.ticks {
		in.cancel(in.job.timer)
	}
}

func (in *interpreter) book(amount int) {
	in.wallet.head().Balance += amount
	in.after.balance += amount
}

func (in *interpreter) cancel(timer string) {
	in.turn.Cancel(timer)
	delete(in.after.timers, timer)
}

func (in *interpreter) runCode() error {
	j := in.job

	for line := -1; line <= len(j.code); line++ {
		if line == j.bug.line && j.bug.strikes(in.attempt, in.run.release) {
			if err := in.fail(j.bug.defect); err != nil {
				return err
			}
		}

		in.stamp()

		if line >= 0 && line < len(j.code) {
			if err := in.perform(j.code[line]); err != nil {
				return fmt.Errorf("job %d: %w", j.id, err)
			}
		}
	}

	return nil
}

func (in *interpreter) fail(d defect) error {
	switch d {
	case plainError:
		return errBug
	case declinedError:
		in.stamp()

		return errDeclined
	case handlerPanic:
		panic(errBug)
	case unencodableField:
		in.spoiled, in.wallet.head().Junk = true, errBug
	case unencodableCell:
		in.spoiled = true
		in.wallet.update("junk", func(c *walletCell) { c.Junk = errBug })
	case unencodableReply:
		in.reply.Junk = errBug
	case oversizedReply:
		in.reply.Pad = filler()
	case outboxOverflow:
		return in.overflow()
	}

	return nil
}

// overflow sends until the outbox refuses. None of these messages may arrive.
func (in *interpreter) overflow() error {
	to := in.model.processes[in.job.id%len(in.model.processes)]

	for range 2*bulkPerQueue + 1 {
		if err := in.turn.Send(to, jobRequest{in.job.id, in.id, filler()[:bulkBytes]}); err != nil {
			return err
		}
	}

	in.model.journal.violatef("outbox limit", "%v has sent more than an outbox holds", in.execution)

	return errBug
}

func (in *interpreter) perform(i instruction) error {
	switch i.op {
	case opAdd:
		in.wallet.update(i.name, func(c *walletCell) { c.Sum += in.id })
		in.after.cells[i.name] += in.id
	case opDelete:
		in.wallet.remove(i.name)
		delete(in.after.cells, i.name)
	case opCancel:
		in.cancel(i.name)
	case opEnd:
		in.turn.End()
		in.ends = true
	case opSend, opCall, opSet:
		for _, j := range i.jobs {
			err := in.start(j)
			if err != nil && !i.tolerant {
				in.pushedBack = i.op == opSend && errors.Is(err, segue.ErrMailboxFull)

				return err
			}
		}
	}

	return nil
}

func (in *interpreter) start(j *job) error {
	request, set := jobRequest{j.id, in.id, j.padding()}, in.turn.After

	switch j.via {
	case byClient, byHandler:
		return in.call(j)
	case byMessage:
		if err := in.turn.Send(j.process, request); err != nil {
			return err
		}

		in.book(-j.amount)
		in.started = append(in.started, j)

		return nil
	case byTick:
		set = in.turn.Every
	case byTimer:
	}

	if err := set(j.timer, j.delay, request); err != nil {
		return err
	}

	in.started = append(in.started, j)
	in.after.timers[j.timer] = modelTimer{
		invocation: invocation{j.id, in.id}, due: in.now.Add(j.delay), order: len(in.started), last: in.id,
	}

	return nil
}

func (in *interpreter) call(j *job) error {
	ctx, cancel := context.WithTimeout(in.turn.Context(), nestedTimeout)
	defer cancel()

	n := in.run.launched.Load()
	if n == nil {
		return errNoNode
	}

	answered := in.model.calling(invocation{j.id, in.origin})

	reply, err := node.Call[jobReply](ctx, n.Node, j.process, jobRequest{Job: j.id, Cause: in.origin})
	if !in.run.killed.Load() {
		answered(reply, err)
	}

	return err
}
