//go:build scenarios

package storage_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
)

func TestNodeIsKilledBeforeItHasSaved(t *testing.T) {
	for victim, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			onEachStore(t, func(s *site) {
				m := s.machines[victim]
				s.delayStop(m, 1900*time.Millisecond)
				s.signalAll(0)
				s.Advance(time.Second)

				if !m.Returned() { // a node with a store waits only for the handler, and may have exited
					s.Kill(m.Node)
				}

				s.MustStop(nodesOf(slices.Delete(slices.Clone(s.machines), victim, victim+1))...)
				s.start(s.machines...)
				s.wantIntact()
			})
		})
	}
}

// A mirror holds a large state as chunks, or as chunks with later deltas.
func TestMirrorSavesLargeStates(t *testing.T) {
	simulate(t, "", func(s *site) {
		for i := range journals {
			s.write(i, addPages{Count: 300, Bytes: 4 << 10})
		}

		s.MustStop(nodesOf(s.machines)...)
		s.start(s.machines...)
		s.WaitReady(nodesOf(s.machines)...) // until they join, the status shows the former mirrors
		s.awaitMirrors()

		for i := range journals / 2 {
			s.write(i, addPages{Count: 1})
		}

		s.MustStop(nodesOf(s.machines)...)
		s.machines[1].replaceDisk(s.t.TempDir())
		s.start(s.machines...)
		s.wantIntact()
	})
}

func TestNodesStopAtDifferentSpeeds(t *testing.T) {
	for _, flags := range []string{"", "--failover-after 2s"} {
		t.Run("failover "+flags, func(t *testing.T) {
			simulate(t, flags, func(s *site) {
				s.delayStop(s.machines[0], 9*time.Second)
				s.delayStop(s.machines[1], 9*time.Second)
				s.MustStop(nodesOf(s.machines)...)
				s.start(s.machines...)
				s.wantIntact()
			})
		})
	}
}

func TestSignalsAreSecondsApart(t *testing.T) {
	simulate(t, "--failover-after 2s", func(s *site) {
		for _, millis := range []int{255, 505, 530, 1300, 4000} {
			s.signalAll(time.Duration(millis) * time.Millisecond)
			s.MustStop(nodesOf(s.machines)...)
			s.start(s.machines...)
			s.wantIntact()
			s.writeAll()
		}
	})
}

func TestEachNodeRestartsWhenItHasExited(t *testing.T) {
	for slow, role := range []string{"slow leader", "slow follower"} {
		t.Run(role, func(t *testing.T) {
			onEachStore(t, func(s *site) {
				s.delayStop(s.machines[slow], 5*time.Second)
				s.signalAll(0)

				stopping := slices.Clone(s.machines)

				s.Await("all nodes have restarted", func() bool {
					stopping = slices.DeleteFunc(stopping, func(m *machine) bool {
						exited := m.Returned()
						if exited {
							s.start(m)
						}

						return exited
					})

					return len(stopping) == 0
				})
				s.wantIntact()
			})
		})
	}
}

// A full stop moves no mirror and no vote, so any two of the three disks hold all the state.
func TestOneDiskIsEmptyAfterTheStop(t *testing.T) {
	for gone := range 3 {
		t.Run(fmt.Sprint("machine ", gone), func(t *testing.T) {
			onEachStore(t, func(s *site) {
				s.signalAll(20 * time.Millisecond)
				s.MustStop(nodesOf(s.machines)...)
				s.machines[gone].replaceDisk(s.t.TempDir())
				s.start(s.machines...)
				s.wantIntact()
			})
		})
	}
}

func TestMirrorBeatsARestoredDisk(t *testing.T) {
	for name, c := range map[string]struct {
		flags  string
		killed bool
	}{
		"sync, after a stop":           {stores["sync"], false},
		"sync, after a power failure":  {stores["sync"], true},
		"async, after a stop":          {stores["async"], false},
		"async, after a power failure": {stores["async"], true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, c.flags, func(s *site) {
				old := s.copyDisk(s.machines[1])
				s.writeAll()

				if c.killed {
					s.Kill(nodesOf(s.machines)...)
				} else {
					s.MustStop(nodesOf(s.machines)...)
				}

				s.machines[1].replaceDisk(old)
				s.start(s.machines...)

				if c.killed && c.flags == stores["async"] { // a possible loss is recorded
					s.wantPages()
				} else {
					s.wantIntact()
				}
			})
		})
	}
}

func TestSoleSurvivorSavesItsMirrors(t *testing.T) {
	simulate(t, "", func(s *site) {
		survivor := s.machines[2]

		for i := range journals {
			if owner, mirror := s.holders(i); owner != survivor && mirror != survivor {
				delete(s.pages, addressOf(i).String())
			}
		}

		s.Kill(nodesOf(s.machines[:2])...)
		s.Advance(10 * time.Second)

		if err := s.Stop(survivor.Node); err == nil {
			s.t.Error("a node that could hand nothing over exited without an error")
		}

		s.start(survivor, s.machines[0], s.machines[1])
		s.wantPages()
	})
}

// A mirror's checkpoint is not resumed if its owner went on without it.
func TestOutdatedMirrorIsNotResumed(t *testing.T) {
	simulate(t, "", func(s *site) {
		mirror := s.machines[2]
		before := maps.Clone(s.pages)

		s.Partition(mirror.Node)
		s.Advance(6 * time.Second)
		s.writeAll()
		s.Stop(mirror.Node)
		s.Kill(nodesOf(s.machines[:2])...)
		s.Heal()
		s.start(s.machines...)
		s.WaitReady(nodesOf(s.machines)...)

		for address, old := range before {
			if got, err := s.read(address); !errors.Is(err, segue.ErrProcessLost) {
				s.t.Errorf("%s has %d pages, %v; want it lost, since only its state with %d is left", address, got, err, old)
			}
		}
	})
}

func TestNodeIsFencedWhileItStops(t *testing.T) {
	simulate(t, "", func(s *site) {
		m, spare := s.machines[1], &machine{name: "spare"}
		spare.replaceDisk(s.t.TempDir())
		s.start(spare) // the spare takes over m's vote, after which m receives no log entries
		s.WaitReady(spare.Node)
		s.Partition(m.Node)
		s.Advance(20 * time.Second)
		m.Terminate()
		s.Advance(15 * time.Second)
		s.Heal()
		s.Advance(time.Minute)

		if !m.Returned() || !errors.Is(m.Wait(), segue.ErrFenced) {
			s.t.Fatal("the fenced node waits for its drain timeout")
		}

		s.wantPages()
	})
}

// obstruct makes a machine's checkpoints fail until repair is called.
func (s *site) obstruct(m *machine) (repair func()) {
	path := filepath.Join(s.Dir(m.dir), "checkpoint")
	s.check(os.MkdirAll(filepath.Join(path, "in the way"), 0o700))

	return func() { s.check(os.RemoveAll(path)) }
}

func TestFailedCheckpointIsRepeated(t *testing.T) {
	simulate(t, "", func(s *site) {
		var repairs []func()
		for _, m := range s.machines {
			repairs = append(repairs, s.obstruct(m))
		}

		s.signalAll(0)
		s.Advance(time.Minute)

		for i, m := range s.machines {
			if m.Returned() {
				s.t.Fatalf("%s gave up its state before its deadline: %v", m.name, m.Wait())
			}

			repairs[i]()
		}

		s.MustStop(nodesOf(s.machines)...)
		s.start(s.machines...)
		s.wantIntact()
	})
}

func TestExitWithoutACheckpointCountsItsProcesses(t *testing.T) {
	simulate(t, "--drain-timeout 1m", func(s *site) {
		m := s.machines[1]

		var owned, mirrored int

		for i := range journals {
			switch owner, mirror := s.holders(i); m {
			case owner:
				owned++
			case mirror:
				mirrored++
			}
		}

		repair := s.obstruct(m)
		s.signalAll(0)

		err := m.Wait()
		for _, want := range []string{fmt.Sprintf("gave up %d processes", owned), fmt.Sprintf("copies of %d others", mirrored)} {
			if err == nil || !strings.Contains(err.Error(), want) {
				s.t.Errorf("the node exited with %v; want %q", err, want)
			}
		}

		repair()
		s.start(s.machines...)
		s.wantIntact()
	})
}
