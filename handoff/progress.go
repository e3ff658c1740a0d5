package handoff

import "time"

// Progress counts what a session has done so far.
type Progress struct {
	Shards    int           // moved or mirrored
	Processes int           // received by the target
	Bytes     int           // total size of the records of those processes
	Pause     time.Duration // longest time from freezing a process until the target confirmed it; in a pairing, it runs meanwhile
}

// addProcess notes that a process is at the target. The lock of the session is held.
func (p *Progress) addProcess(bytes int, pause time.Duration) {
	p.Processes++
	p.Bytes += bytes
	p.Pause = max(p.Pause, pause)
}

// begin reports the start of the session to [Trace].Session.
func (x *session) begin() {
	if x.d.cfg.Trace.Session != nil {
		x.onStage = x.d.cfg.Trace.Session(x.about(), x.shards)
	}
}

// stage traces the session's next stage, with the error that ended the previous one, if any.
func (x *session) stage(next Role, failed error) {
	if x.onStage == nil {
		return
	}

	x.mu.Lock()
	done := x.done
	x.mu.Unlock()

	x.onStage(next, done, failed)
}
