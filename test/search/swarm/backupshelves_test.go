//go:build scenarios

package swarm_test

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/wire"
)

// backupFloor is the free space below which a node deletes its backups.
const backupFloor = 256 << 20

// shelves records what the directories of backups have held, independently of what the nodes report.
type shelves struct {
	trap      atomic.Pointer[trap]      // nil unless a step waits for a file
	onReplace atomic.Pointer[func()]    // nil unless a step waits for a restore to stage a process
	skipped   atomic.Pointer[time.Time] // when an operator last let an operation go ahead without its backup
	rollouts  []time.Time               // the starts of the audited ones; only for the test's goroutine
	populated time.Time                 // when a new cluster last received the state of the former one; likewise

	mu       sync.Mutex
	backups  map[string]*sighting // by ID; until an audit has explained its disappearance
	disks    map[string]*shelf    // by data directory; until an audit has found it deleted
	failures map[string]bool      // those that a status has reported since the last audit
}

// A sighting is a backup that has been on a disk.
type sighting struct {
	backupfile.Header

	accounts map[string]*plainAccount // by address; nil for one without a usable state
	disks    map[string]bool          // the data directories that have held it
	seen     time.Time                // when it was complete

	audited, gone bool
	readAt        time.Time // when an operator last used it, which delays its expiry
}

// A shelf is the disk of a machine.
type shelf struct {
	machine *machine
	full    bool // it has lacked room for backups since the last audit
}

// filesIn returns the paths of the complete and of the partial backups under a node's directory of backups.
func filesIn(root string) (complete, partial []string) {
	paths, _ := filepath.Glob(filepath.Join(root, "*", "*"))

	for _, path := range paths {
		if strings.HasSuffix(path, ".partial") {
			partial = append(partial, path)
		} else {
			complete = append(complete, path)
		}
	}

	return complete, partial
}

func backupID(path string) string {
	id, _, _ := strings.Cut(filepath.Base(path), "_")

	return id
}

// measureVolume returns the function by which a run measures its volume. A node calls it before each write to a backup, and
// after each change of its directory, so it sees every file.
func (w *world) measureVolume(m *machine, r *run) func(string) (free, total int64) {
	dir := m.dir

	return func(root string) (free, total int64) {
		if r.killed.Load() {
			return 0, 0
		}

		if filepath.Base(root) != "backups" { // a check before a rollout measures the data directory
			return volumeBytes - m.filled.Load(), volumeBytes
		}

		complete, partial := filesIn(root)
		added := w.shelves.note(w.journal, m, dir, complete)

		w.spring(m, partial, added)

		free = volumeBytes - m.filled.Load()
		if free < backupFloor+tightRoom {
			w.shelves.noteFull(dir)
		}

		return free, volumeBytes
	}
}

// note records the backups on a disk. It verifies each new copy, and returns the backups that no disk has held before.
func (s *shelves) note(j *journal, m *machine, dir string, paths []string) (added []*sighting) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.disks == nil {
		s.disks, s.backups = map[string]*shelf{}, map[string]*sighting{}
	}

	if s.disks[dir] == nil {
		s.disks[dir] = &shelf{machine: m}
	}

	for _, path := range paths {
		b := s.backups[backupID(path)]
		if b != nil && b.disks[dir] {
			continue
		}

		found, err := readBackup(path)
		if err != nil {
			if !errors.Is(err, fs.ErrNotExist) { // otherwise the node has just deleted it
				j.violatef("unreadable backup", "%s on %s: %v", filepath.Base(path), m, err)
			}

			continue
		}

		if b == nil {
			b, added = found, append(added, found)
			s.backups[b.ID] = b
		}

		b.disks[dir] = true
		j.notef("%s has backup %s: %+v", m, b.ID, b.Occasion)
	}

	return added
}

func (s *shelves) noteFull(dir string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.disks[dir].full = true
}

func (s *shelves) noteStatus(status *admin.BackupStatus) {
	if status == nil || status.Failure == "" {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if s.failures == nil {
		s.failures = map[string]bool{}
	}

	s.failures[status.Failure] = true
}

// reported returns the failures that a status has had and that begin with a prefix.
func (s *shelves) reported(prefix string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()

	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.failures)), func(failure string) bool { return !strings.HasPrefix(failure, prefix) })
}

// skippedSince reports whether an operator's skip of a backup may have been in force at some time after another.
func (s *shelves) skippedSince(at time.Time) bool {
	skipped := s.skipped.Load()

	return skipped != nil && at.Sub(*skipped) < 10*time.Minute
}

// matching returns the recorded backups that match, the oldest first.
func (s *shelves) matching(match func(*sighting) bool) (list []*sighting) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, b := range s.backups {
		if match(b) {
			list = append(list, b)
		}
	}

	slices.SortFunc(list, func(a, b *sighting) int { return cmp.Or(a.Started.Compare(b.Started), strings.Compare(a.ID, b.ID)) })

	return list
}

// readBackup verifies a file and decodes its accounts. Unlike a request to a node, that does not delay its expiry.
func readBackup(path string) (*sighting, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	in, err := backupfile.NewReader(file)
	if err != nil {
		return nil, err
	}

	b := &sighting{Header: in.Header, seen: time.Now(), accounts: map[string]*plainAccount{}, disks: map[string]bool{}}

	for p, err := range in.All() {
		if err == nil && isAccount(p.Address) && p.Condition != backupfile.Ended {
			b.accounts[p.Address.String()], err = decodeAccount(p)
		}

		if err != nil {
			return nil, fmt.Errorf("%s: %w", p.Address, err)
		}
	}

	return b, nil
}

func isAccount(a segue.Address) bool {
	return a.Kind == "plain" || a.Kind == "sectioned" || a.Kind == vaultKind
}

// decodeAccount relies on all accounts having the same encoding, in every version.
func decodeAccount(p backupfile.Process) (a *plainAccount, _ error) {
	record, err := handoff.Sealed{Bytes: p.Record}.Record(0)
	if err == nil && p.Condition != backupfile.Poisoned {
		a = &plainAccount{}
		err = wire.Unmarshal(record.State, a, wire.Limits{})
	}

	if err == nil && a != nil && len(record.Piece) > 0 {
		a.Entries, err = packedEntries(&record)
	}

	return a, err
}

// packedEntries merges the chunks of a sectioned account, which a node that only holds it saves as it has them.
func packedEntries(record *handoff.Record) (entries map[string]entry, err error) {
	type part struct {
		State []byte `msgpack:"d"`
	}

	var chunks [][]byte
	if packed := record.Ext["pieces"]; packed != nil {
		err = wire.Unmarshal(packed, &chunks, wire.Limits{})
	}

	for _, encoded := range append(chunks, record.Piece) {
		var chunk struct {
			First bool   `msgpack:"f"`
			State []byte `msgpack:"d"`
			Alone []part `msgpack:"e"`
		}

		err = cmp.Or(err, wire.UnmarshalOpen(encoded, &chunk, wire.Limits{}))
		if chunk.First || entries == nil {
			entries = map[string]entry{}
		}

		for _, p := range append(chunk.Alone, part{chunk.State}) {
			var some plainAccount
			if len(p.State) > 0 {
				err = cmp.Or(err, wire.Unmarshal(p.State, &some, wire.Limits{}))
			}

			maps.Copy(entries, some.Entries)
		}
	}

	return entries, err
}

func (w *world) filesOf(m *machine) (complete, partial []string) {
	return filesIn(filepath.Join(w.cluster.Dir(m.dir), "backups"))
}

// onDisk reports whether any machine has a backup, even if its node is down.
func (w *world) onDisk(id string) bool {
	return slices.ContainsFunc(w.machines, func(m *machine) bool {
		complete, _ := w.filesOf(m)

		return slices.ContainsFunc(complete, func(path string) bool { return backupID(path) == id })
	})
}
