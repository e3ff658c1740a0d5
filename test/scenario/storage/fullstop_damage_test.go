//go:build scenarios

package storage_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

const pageSize = 4096

func (s *site) storeFile(m *machine) string { return filepath.Join(s.Dir(m.dir), "store.db") }

// overwrite changes a machine's store.db in place.
func (s *site) overwrite(m *machine, offset int, data []byte) {
	s.t.Helper()
	synctest.Wait()

	f, err := os.OpenFile(s.storeFile(m), os.O_WRONLY, 0)
	s.check(err)

	defer f.Close()

	_, err = f.WriteAt(data, int64(offset))
	s.check(err)
}

// zeroPagesWith destroys each page of a machine's store.db that has a text.
func (s *site) zeroPagesWith(m *machine, text string) {
	s.t.Helper()
	synctest.Wait() // a commit would move the text to another page

	content, err := os.ReadFile(s.storeFile(m))
	s.check(err)

	if !bytes.Contains(content, []byte(text)) {
		s.t.Fatalf("the store of %s does not have %q", m.name, text)
	}

	for i, page := range slices.Collect(slices.Chunk(content, pageSize)) {
		if bytes.Contains(page, []byte(text)) {
			s.overwrite(m, i*pageSize, make([]byte, pageSize))
		}
	}
}

// fillPages makes the journals large enough to lie in different pages.
func (s *site) fillPages() {
	for i := range journals {
		s.write(i, addPages{Count: 1, Bytes: 1500})
	}

	s.Advance(2 * time.Second)
}

func (s *site) setAside(m *machine) []string {
	paths, err := filepath.Glob(s.storeFile(m) + ".damaged-?")
	s.check(err)

	return paths
}

func (s *site) restart(meanwhile func()) {
	s.MustStop(nodesOf(s.machines)...)
	meanwhile()
	s.start(s.machines...)
	s.WaitReady(nodesOf(s.machines)...)
}

// firstKey is the key of the first journal in a store.
const firstKey = "pjournal/0\x00"

func TestBrokenStoreAtAStart(t *testing.T) {
	damages := map[string]func(s *site, m *machine){
		"a process":        func(s *site, m *machine) { s.zeroPagesWith(m, firstKey) },
		"all processes":    func(s *site, m *machine) { s.zeroPagesWith(m, "pjournal/") },
		"the registration": func(s *site, m *machine) { s.zeroPagesWith(m, "\x80\x00\x00\x00n") },
		"the root":         func(s *site, m *machine) { s.zeroPagesWith(m, "records") },
		"meta page 0":      func(s *site, m *machine) { s.overwrite(m, 0, make([]byte, pageSize)) },
		"meta page 1":      func(s *site, m *machine) { s.overwrite(m, pageSize, make([]byte, pageSize)) },
		"truncated":        func(s *site, m *machine) { s.check(os.Truncate(s.storeFile(m), 3*pageSize)) },
		"deleted":          func(s *site, m *machine) { s.check(os.Remove(s.storeFile(m))) },
	}

	for name, damage := range damages {
		t.Run(name, func(t *testing.T) {
			simulate(t, "--durability async", func(s *site) {
				s.fillPages()

				owner, _ := s.holders(0)
				s.restart(func() { damage(s, owner) })
				s.wantIntact()
				s.writeAll()

				s.restart(func() {})
				s.wantIntact()
			})
		})
	}
}

func TestDamagedLogAfterACrash(t *testing.T) {
	simulate(t, "--durability sync", func(s *site) {
		s.fillPages()
		s.fillPages()

		owner, _ := s.holders(0)
		s.Kill(nodesOf(s.machines)...)
		s.check(os.Remove(s.storeFile(owner) + ".log0"))
		s.start(s.machines...)
		s.wantIntact()
	})
}

func TestScrubReplacesADamagedLog(t *testing.T) {
	simulate(t, "--durability sync", func(s *site) {
		s.fillPages()
		s.fillPages()

		sick, _ := s.holders(0)
		s.check(os.Remove(s.storeFile(sick) + ".log0"))
		s.Advance(2 * time.Minute)

		other := s.without(sick)[0]
		s.Kill(nodesOf(s.machines)...)
		s.start(s.without(other)...)
		s.wantPages()
	})
}

func TestScrubRebuildsARunningStore(t *testing.T) {
	for _, text := range []string{"pjournal/", "\x80\x00\x00\x00n", "records"} {
		t.Run(fmt.Sprintf("%q", text), func(t *testing.T) {
			simulate(t, "--durability sync", func(s *site) {
				s.fillPages()
				s.pairAgain() // empties the logs

				sick, _ := s.holders(0)
				s.zeroPagesWith(sick, text)
				s.Advance(2 * time.Minute)

				if len(s.setAside(sick)) != 1 {
					s.t.Fatalf("damaged files = %q, want one", s.setAside(sick))
				}

				s.Advance(10 * time.Minute)

				if paths := s.setAside(sick); len(paths) > 0 {
					s.t.Errorf("%q remain although nothing was lost", paths)
				}

				// The repaired store now has the only copy of its shards.
				other := s.without(sick)[0]
				s.Kill(nodesOf(s.machines)...)
				s.start(s.without(other)...)
				s.wantPages()
			})
		})
	}
}

func TestDamagedPageStopsNoWrite(t *testing.T) {
	simulate(t, "--durability sync", func(s *site) {
		s.fillPages()
		s.pairAgain()

		owner, _ := s.holders(0)
		s.zeroPagesWith(owner, "pjournal/")

		for i := range journals {
			s.write(i, addPages{Count: 1, Bytes: 2 << 20 * (1 - min(i, 1))}) // the first bypasses the log
		}

		s.wantIntact()
		s.restart(func() {})
		s.wantIntact()
	})
}

func TestDamagedPageWithoutAMirrorIsALoss(t *testing.T) {
	simulate(t, "--durability sync", func(s *site) {
		s.fillPages()

		owner, mirror := s.holders(0)
		s.restart(func() {
			s.zeroPagesWith(owner, firstKey)
			s.zeroPagesWith(mirror, firstKey)
		})

		if got, err := s.read(addressOf(0).String()); segue.CodeOf(err) != segue.ErrProcessLost.Code() {
			s.t.Errorf("read = %d, %v, want %v", got, err, segue.ErrProcessLost)
		}

		s.Advance(15 * time.Minute)

		if len(s.setAside(owner)) != 1 {
			s.t.Error("the damaged file was deleted before the loss was accepted")
		}

		s.Kill(nodesOf(s.machines)...) // a stop would report the loss as its error
	})
}

func TestStopRepairsDamagedPagesFromMemory(t *testing.T) {
	simulate(t, "--durability sync", func(s *site) {
		s.fillPages()

		for range 2 {
			s.write(0, addPages{Count: 1, Bytes: 2 << 20}) // bypasses the logs of its holders, and so empties them
		}

		owner, mirror := s.holders(0)
		for _, m := range []*machine{owner, mirror} {
			s.zeroPagesWith(m, "pjournal/")
		}

		s.restart(func() {})
		s.wantIntact()
	})
}

func withMemoryStore(m *machine) { m.store = memstore.New(memstore.Config{}) }

func TestDamagedRecordAtAStart(t *testing.T) {
	for _, flags := range []string{"--durability async", "--durability sync"} {
		t.Run(strings.Fields(flags)[1], func(t *testing.T) {
			simulate(t, flags, func(s *site) {
				s.write(0, addPages{Count: 300, Bytes: 4 << 10})

				owner, _ := s.holders(0)
				s.restart(func() {
					if !owner.store.Damage(segue.ShardOf(addressOf(0), shards), []byte(firstKey)) {
						s.t.Fatal("no record to damage")
					}
				})
				s.wantIntact()
			}, withMemoryStore)
		})
	}
}

func TestNodeWithAnUnreadableStoreWithdrawsItsCopies(t *testing.T) {
	simulate(t, "--durability sync", func(s *site) {
		sick := s.machines[2]

		s.MustStop(nodesOf(s.machines)...)
		sick.store.Inject(memstore.Faults{Read: store.ErrDamaged, Write: store.ErrDamaged})
		s.start(s.machines...)
		s.wantPages()

		sick.store.Inject(memstore.Faults{})
		s.WaitReady(sick.Node)
		s.wantIntact()
	}, withMemoryStore)
}

// A volatile kind makes the nodes write checkpoints, which leave out the passive processes.
func TestBrokenStoreBesideACheckpoint(t *testing.T) {
	withVolatileKind := func(m *machine) {
		m.kinds = []node.Kind{node.NewKind(schema.MustDefine[journal]("draft", 1), node.Durable(node.DurabilityOff),
			node.Query("count", func(_ *node.Turn, j *journal, _ countPages) (int, error) { return j.Pages.Len(), nil }))}
	}

	for page := range 2 {
		t.Run(fmt.Sprint("meta page ", page), func(t *testing.T) {
			simulate(t, "--durability sync --passivate-after 1s", func(s *site) {
				s.fillPages()
				s.Advance(10 * time.Second)

				owner, _ := s.holders(0)
				s.restart(func() { s.overwrite(owner, page*pageSize, make([]byte, pageSize)) })
				s.wantIntact()
			}, withVolatileKind)
		})
	}
}
