//go:build scenarios

package swarm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// A program is a tree of jobs. A job is the code of one turn, and its instructions start further jobs.
type job struct {
	id      int // index in [model.jobs]
	serial  int // among the jobs of its process; see [job.padding]
	process string
	via     entrance
	code    []instruction
	bug     bug

	amount int  // money that its message carries
	bulky  bool // three such messages fill a queue

	timer string
	delay time.Duration // or period
	ticks int           // a periodic timer cancels itself in this tick

	inTick bool // a nested call of a periodic timer, which the next tick repeats after a failure
}

func (j *job) String() string {
	return fmt.Sprintf("job %d (%s at %s, %v)", j.id, j.via, j.process, j.bug)
}

// An entrance is the way in which a job starts.
type entrance string

const (
	byClient  entrance = "call"
	byHandler entrance = "nested call"
	byMessage entrance = "message"
	byTimer   entrance = "timer"
	byTick    entrance = "periodic timer"
)

func (t entrance) isCall() bool { return t == byClient || t == byHandler }

type opcode int

const (
	opAdd    opcode = iota // adds to the cell of that name
	opDelete               // deletes that cell
	opSend                 // a transfer, relay or broadcast
	opCall
	opSet // sets timers
	opCancel
	opEnd
)

type instruction struct {
	op       opcode
	name     string // of a cell or timer
	jobs     []*job
	tolerant bool // the turn continues after a full queue or a failed call
}

// A defect is the way in which a handler fails.
type defect string

const (
	plainError       defect = "an undeclared error"
	declinedError    defect = "a declared error"
	handlerPanic     defect = "a panic"
	unencodableField defect = "an unencodable field"
	unencodableCell  defect = "an unencodable map entry"
	outboxOverflow   defect = "an overflow of the outbox"
	unencodableReply defect = "an unencodable reply"
	oversizedReply   defect = "an oversized reply"
)

// A bug makes a job fail before one of its instructions, or after the last.
type bug struct {
	defect   defect // empty for a correct job
	line     int    // -1: before the first change of the state
	attempts int    // only the first so many attempts fail; 0 for all
	releases uint8  // bit n spares the releases whose serial is n modulo 2
}

func (b bug) String() string {
	if b.defect == "" {
		return "no bug"
	}

	return fmt.Sprintf("%s at line %d, attempts %d, spared releases %02b", b.defect, b.line, b.attempts, b.releases)
}

func (b bug) strikes(attempt int, r release) bool {
	return b.defect != "" && (b.attempts == 0 || attempt <= b.attempts) && b.releases&(1<<(r.serial%2)) == 0
}

// A flood is a program that fills queues.
type flood string

const (
	noFlood     flood = ""
	chainFlood  flood = "chain"        // a slow receiver holds up a relay and its source
	ringFlood   flood = "ring"         // one to three processes pass messages around
	growingRing flood = "growing ring" // each message of the ring sends several
)

func (f flood) cyclic() bool { return f == ringFlood || f == growingRing }

var (
	cellNames  = []string{"p", "q", "r"}
	timerNames = []string{"t1", "t2", "t3", "t4", "t5", "t6"}
)

// A generator draws programs for one client.
type generator struct {
	*model

	rand *rand.Rand
	left int // jobs that the current program may still get
}

func (g *generator) program() *job {
	g.left = 2 + g.rand.IntN(6)

	if chance(g.rand, 5) {
		j := g.draw(&job{process: g.stillborn, via: byClient})
		j.code = slices.DeleteFunc(j.code, func(in instruction) bool { return in.op == opCall }) // a callee could decline
		j.bug = bug{defect: pick(g.rand, plainError, handlerPanic, unencodableReply), line: len(j.code)}

		return j
	}

	return g.draw(&job{process: pick(g.rand, g.processes...), via: byClient})
}

// draw gives a job its code and its bug.
func (g *generator) draw(j *job) *job {
	g.left--

	for range 1 + g.rand.IntN(3) {
		j.code = append(j.code, g.instruction(j))
	}

	if chance(g.rand, g.Bugs) {
		j.bug = g.bug(j)
	}

	return g.register(j)
}

func (g *generator) instruction(j *job) instruction {
	r := g.rand

	switch n := r.IntN(100); {
	case n < 3:
		return instruction{op: opEnd}
	case n < 10:
		return instruction{op: opCancel, name: pick(r, timerNames...)}
	case n < 17:
		return instruction{op: opDelete, name: pick(r, cellNames...)}
	case n < 30 || g.left <= 0:
	case n < 55:
		return g.send(pick(r, g.processes...))
	case n < 62:
		return g.send(shuffled(r, g.processes)[:3]...)
	case n < 80:
		// Calls go only to later processes, because two calls that wait for each other end only at their deadline.
		if later := g.processes[slices.Index(g.processes, j.process)+1:]; len(later) > 0 {
			callee := &job{process: pick(r, later...), via: byHandler, inTick: j.inTick || j.via == byTick}

			return instruction{op: opCall, jobs: []*job{g.draw(callee)}, tolerant: chance(r, 30)}
		}
	case n < 95:
		return g.timers(j.process, pick(r, 1, 1, 3))
	default:
		tick := &job{process: j.process, via: byTick, timer: pick(r, timerNames...), ticks: 2 + r.IntN(2)}
		tick.delay = pick(r, appRetry.Delay/2, 2*appRetry.Delay, 5*appRetry.Delay) // the next tick may come before a retry, or after all
		g.left = min(g.left, 2)

		return instruction{op: opSet, jobs: []*job{g.draw(tick)}}
	}

	return instruction{op: opAdd, name: pick(r, cellNames...)}
}

func (g *generator) send(receivers ...string) instruction {
	in := instruction{op: opSend, tolerant: len(receivers) > 1 && chance(g.rand, 50)}
	for _, to := range receivers {
		in.jobs = append(in.jobs, g.draw(&job{process: to, via: byMessage, amount: 1 + g.rand.IntN(1000)}))
	}

	return in
}

// timers sets timers with equal deadlines, in another order than that of their names.
func (g *generator) timers(process string, count int) instruction {
	in, delay := instruction{op: opSet}, pick(g.rand, 0, upTo(g.rand, 50*time.Millisecond), upTo(g.rand, maxDelay))
	for _, name := range shuffled(g.rand, timerNames)[:count] {
		in.jobs = append(in.jobs, g.draw(&job{process: process, via: byTimer, timer: name, delay: delay}))
	}

	return in
}

func (g *generator) bug(j *job) bug {
	r := g.rand
	defects := []defect{plainError, plainError, plainError, declinedError, declinedError, handlerPanic, handlerPanic, outboxOverflow}

	if !slices.ContainsFunc(j.code, func(in instruction) bool { return in.op == opEnd }) { // an ended state is not encoded
		defects = append(defects, unencodableField, unencodableCell)
	}

	if j.via.isCall() {
		defects = append(defects, unencodableReply, pick(r, unencodableReply, oversizedReply))
	}

	b := bug{defect: pick(r, defects...), line: r.IntN(len(j.code)+2) - 1}

	switch n := r.IntN(100); {
	case n < 55 || j.via == byTick || j.inTick: // a periodic timer must succeed in order to end
		b.attempts = 1 + r.IntN(appRetry.Attempts)
	case n < 75:
		b.releases = pick[uint8](r, 1, 2)
	}

	return b
}

// flood returns the program that fills the queues.
func (g *generator) flood() *job {
	members := shuffled(g.rand, g.processes)
	sending := func(j *job, jobs ...*job) *job {
		j.code = []instruction{{op: opSend, jobs: jobs}}

		return g.register(j)
	}
	bulky := func(to string, next ...*job) *job {
		return sending(&job{process: to, via: byMessage, amount: 1, bulky: true}, next...)
	}

	if g.Flood == chainFlood {
		root, set := &job{process: members[0], via: byClient}, instruction{op: opSet}

		for i := range 2*bulkPerQueue + 1 {
			last := bulky(members[2])
			last.bug = bug{defect: plainError, attempts: appRetry.Attempts - 1}
			source := &job{process: members[0], via: byTimer, timer: fmt.Sprint("flood", i)}
			set.jobs = append(set.jobs, sending(source, bulky(members[1], last)))
		}

		root.code = []instruction{set}

		return g.register(root)
	}

	size, fanOut := 1+g.rand.IntN(3), 1
	if g.Flood == growingRing {
		size, fanOut = 1+g.rand.IntN(2), bulkPerQueue
	}

	starts := jobsOf(size, func(i int) *job {
		return sending(&job{process: members[i], via: byMessage}, jobsOf(bulkPerQueue, func(int) *job {
			return bulky(members[(i+1)%size], jobsOf(fanOut, func(int) *job { return bulky(members[(i+2)%size]) })...)
		})...)
	})

	return sending(&job{process: members[size], via: byClient}, starts...)
}

func jobsOf(count int, build func(i int) *job) []*job {
	jobs := make([]*job, count)
	for i := range jobs {
		jobs[i] = build(i)
	}

	return jobs
}
