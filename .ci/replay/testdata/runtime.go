// This file joins package runtime through the overlay. It makes a synctest bubble a function of one seed.

package runtime

import _ "unsafe" // for go:linkname

var replay struct {
	on          bool
	shuffle     bool // the seed picks the next goroutine; otherwise they run in Go's usual order
	seed, state uint64

	// The settings that StopReplay restores.
	procs       int
	gcPercent   int32
	poolCleanup func()

	// The bubble has its own run queue, so goroutines outside it cannot change its order.
	next       guintptr
	head, tail uint16
	runnable   [1 << 16]guintptr
}

// StartReplay seeds the bubbles that run until StopReplay. They must run one at a time.
func StartReplay(seed uint64, shuffle bool) {
	StopReplay() // a test may set several seeds

	replay.procs = GOMAXPROCS(1)
	replay.gcPercent = setGCPercent(-1)

	// Two collections empty every sync.Pool. Later ones depend on earlier seeds, so they must leave the pools alone.
	GC()
	GC()

	replay.poolCleanup = poolcleanup
	poolcleanup = nil

	replay.on = true
	replay.shuffle = shuffle
	replay.seed = replayMix(seed)
	replay.state = replay.seed
}

// StopReplay restores the ordinary runtime.
func StopReplay() {
	if replay.on {
		replay.on = false
		poolcleanup = replay.poolCleanup

		setGCPercent(replay.gcPercent)
		GOMAXPROCS(replay.procs)
	}
}

// replayMix is the finalizer of SplitMix64.
func replayMix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb

	return x ^ x>>31
}

func replayDraw() uint64 {
	replay.state += 0x9e3779b97f4a7c15

	return replayMix(replay.state)
}

//go:linkname replayRand
func replayRand() uint64 {
	if replay.on && getg().bubble != nil {
		return replayDraw()
	}

	return rand()
}

// replayTimerRand orders simulated timers that are due together. It may run on the system stack, which has no bubble.
func replayTimerRand() uint32 {
	if replay.on {
		return uint32(replayDraw())
	}

	return cheaprand()
}

// replayMapRand consumes no random number, so a cache that an earlier seed has filled changes nothing.
//
//go:linkname replayMapRand
func replayMapRand() uint64 {
	if b := getg().bubble; replay.on && b != nil {
		return replayMix(replay.seed + uint64(b.now))
	}

	return rand()
}

// replayPut queues a goroutine if it belongs to the bubble, and reports whether it does.
func replayPut(gp *g, next bool) bool {
	if !replay.on || gp.bubble == nil {
		return false
	}

	if next {
		displaced := replay.next.ptr()
		replay.next.set(gp)
		gp = displaced
	}

	if gp != nil {
		replay.runnable[replay.tail].set(gp)
		replay.tail++

		if replay.tail == replay.head {
			throw("replay: more than 65535 runnable goroutines; use REPLAY=off")
		}
	}

	return true
}

func replayPending() bool { return replay.next != 0 || replay.head != replay.tail }

func replayGet() *g {
	if gp := replay.next.ptr(); gp != nil {
		replay.next = 0

		return gp
	}

	i := replay.head
	if replay.shuffle {
		i += uint16(replayDraw() % uint64(replay.tail-replay.head))
	}

	gp := replay.runnable[i].ptr()
	replay.runnable[i] = replay.runnable[replay.head]
	replay.head++

	return gp
}

// replayIdle collects garbage on the bubble's root while all its other goroutines are blocked.
func replayIdle(gp *g) {
	if replay.on && gcController.heapLive.Load() > 4*gcController.heapMarked+64<<20 {
		b := gp.bubble
		gp.bubble = nil

		GC()

		gp.bubble = b
	}
}
