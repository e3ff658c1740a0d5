package outbox

import (
	"encoding/binary"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// markerFile holds the serial number of the latest attempt to run an activation hook, as 8 bytes in big-endian
// order.
const markerFile = "activation-attempt"

// A CrashMarker distinguishes a crash of the program, which an activation hook can cause, from a power loss or a
// clean stop, which it cannot. Each attempt to run a hook is written to a file that is never synced. A power loss
// discards that write and a clean stop removes the file, so only a crash leaves the attempt behind. Without a data
// directory, or if the kernel has flushed the file before a power loss, an interrupted attempt counts as a crash.
type CrashMarker struct {
	path  string // empty without a data directory
	node  string
	log   *slog.Logger
	found uint64 // the serial in the file at the start

	mu     sync.Mutex // guards the fields below
	file   *os.File   // nil until the first attempt
	serial uint64
}

var _ host.CrashMarker = (*CrashMarker)(nil)

// NewCrashMarker reads the marker that the previous start of a node has left in dataDir.
func NewCrashMarker(dataDir string, node segue.NodeID, log *slog.Logger) *CrashMarker {
	m := &CrashMarker{node: node.String(), log: log}
	if dataDir == "" {
		return m
	}

	m.path = filepath.Join(dataDir, markerFile)

	saved, _ := os.ReadFile(m.path) // it is absent after a clean stop
	if len(saved) == binary.Size(m.found) {
		m.found = binary.BigEndian.Uint64(saved)
	}

	m.serial = m.found

	return m
}

// Mark implements [host.CrashMarker].
func (m *CrashMarker) Mark() host.AttemptMark {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.path == "" {
		return host.AttemptMark{}
	}

	// Using the clock keeps serials rising even if a power loss or a clean stop has erased the latest ones.
	m.serial = max(m.serial+1, uint64(time.Now().UnixNano()))

	if err := m.write(); err != nil {
		m.log.Warn("failed to write the crash marker; a power loss will count against activation hooks", "err", err)
		m.path = ""

		return host.AttemptMark{}
	}

	return host.AttemptMark{Node: m.node, Serial: m.serial}
}

// write overwrites the file in place, because ext4 flushes one that is truncated or renamed.
func (m *CrashMarker) write() (err error) {
	if m.file == nil {
		m.file, err = os.OpenFile(m.path, os.O_WRONLY|os.O_CREATE, 0o600)
		if err != nil {
			return err
		}
	}

	_, err = m.file.WriteAt(binary.BigEndian.AppendUint64(nil, m.serial), 0)

	return err
}

// Acquits implements [host.CrashMarker]. It reports whether an attempt of this node is missing from the file, and
// so did not end in a crash.
func (m *CrashMarker) Acquits(a host.AttemptMark) bool { return a.Node == m.node && a.Serial > m.found }

// Close removes the marker at a clean stop.
func (m *CrashMarker) Close() {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.path = ""

	if m.file != nil {
		_ = m.file.Close()
		_ = os.Remove(m.file.Name()) //nolint:forbidigo // the marker holds no state; if it stays, the stop counts as a crash
	}
}
