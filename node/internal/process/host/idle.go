package host

import (
	"time"

	"github.com/segue-cluster/segue"
)

// IdleTime returns how long a process that runs here has been unused. It returns 0 if that is
// unknown, or if its kind does not expire.
func (h *Host) IdleTime(addr segue.Address) time.Duration {
	if k := h.kinds[addr.Kind]; k == nil || k.IdleTimeout <= 0 {
		return 0
	}

	s := &h.residents[segue.ShardOf(addr, uint32(len(h.procs)))]
	s.mu.Lock()
	defer s.mu.Unlock()

	used, known := s.lastUsed[addr]
	if r := s.current[addr]; r != nil {
		used, known = r.used, r.turns == 0
	}

	if !known {
		return 0
	}

	return time.Duration(max(h.now()-used, 1))
}

// resumeIdle continues the idle time with which a process has arrived. Its shard is locked.
func (h *Host) resumeIdle(p *process, idle time.Duration) {
	if idle <= 0 || p.kind == nil || p.kind.IdleTimeout <= 0 {
		return
	}

	s := &h.residents[p.shard]
	s.mu.Lock()
	defer s.mu.Unlock()

	s.keepLastUse(p.Addr, h.now()-int64(min(idle, never)))
}

// keepLastUse keeps a time for the next resident of a process. The lock of s is held.
func (s *residentSet) keepLastUse(addr segue.Address, used int64) {
	if s.lastUsed == nil {
		s.lastUsed = map[segue.Address]int64{}
	}

	s.lastUsed[addr] = used
}

// takeLastUse removes and returns the time from [residentSet.keepLastUse], or else returns now.
func (s *residentSet) takeLastUse(addr segue.Address, now int64) int64 {
	used, known := s.lastUsed[addr]
	if !known {
		return now
	}

	delete(s.lastUsed, addr)

	return used
}
