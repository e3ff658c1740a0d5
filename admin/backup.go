package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/backupfile"
)

var (
	// ErrBackupDamaged means that a file is not a backup, is truncated or has been altered.
	ErrBackupDamaged = backupfile.ErrDamaged
	// ErrBackupVersion means that a backup has a format that only a newer version of Segue reads.
	ErrBackupVersion = backupfile.ErrVersion
)

// Backup describes a backup, or the part of it that has been read so far.
type Backup struct {
	ID        string    `json:"id"`
	Cluster   string    `json:"cluster"`  // name
	Releases  []string  `json:"releases"` // releases that owned shards
	Started   time.Time `json:"started"`
	Expected  uint64    `json:"expected"`  // processes in the cluster when the backup began; 0 if unknown
	Processes uint64    `json:"processes"` // including parked and poisoned ones
	Parked    uint64    `json:"parked"`    // processes that their owners could not decode
	Poisoned  uint64    `json:"poisoned"`  // processes whose handler had panicked, possibly leaving the state half changed
	Bytes     uint64    `json:"bytes"`
	// Losses are the shards that had unaccepted losses. The backup lacks their processes, unless
	// these had been restored or recreated.
	Losses []BackupLoss `json:"losses,omitempty"`
}

// BackupLoss is what one shard had lost when a backup began.
type BackupLoss struct {
	Shard     segue.ShardID `json:"shard"`
	Count     uint64        `json:"count"`               // number of lost processes
	Processes []string      `json:"processes,omitempty"` // their addresses, where known
}

// Backup writes all processes of the cluster to w while they keep serving, and verifies what it
// writes. It calls progress, if not nil, after each process. After an error, w holds no usable backup.
func (c *Client) Backup(ctx context.Context, w io.Writer, progress func(Backup)) (Backup, error) {
	return c.download(ctx, nil, w, progress)
}

// download writes a retained copy or, if that is nil, a new backup.
func (c *Client) download(ctx context.Context, retained *CopyRequest, w io.Writer, progress func(Backup)) (_ Backup, err error) {
	var resp *http.Response
	if retained == nil {
		resp, err = c.send(ctx, http.MethodPost, "/v1/backups", nil)
	} else {
		resp, err = c.send(ctx, http.MethodPost, "/v1/losses/copies/fetch", retained)
	}

	if err != nil {
		return Backup{}, err
	}
	defer resp.Body.Close()

	if resp.Header.Get("Content-Type") != backupfile.MediaType {
		answer, _ := io.ReadAll(io.LimitReader(resp.Body, maxResponse)) // a truncated body fails to decode
		if err := c.read(resp, answer, &struct{}{}); err != nil {
			return Backup{}, err
		}

		return Backup{}, c.transportError(ctx, errors.New("the answer is not a backup"))
	}

	out := &checkedWriter{w: w}
	b, err := VerifyBackup(io.TeeReader(resp.Body, out), progress)

	var problem Problem

	switch failure, failed := errors.AsType[*backupfile.FailureError](err); {
	case out.err != nil:
		return b, fmt.Errorf("failed to write the backup: %w", out.err)
	case failed && json.Unmarshal(failure.Reason, &problem) == nil:
		return b, &ProblemError{Problem: problem}
	case err != nil && !errors.Is(err, ErrBackupVersion):
		return b, c.transportError(ctx, err)
	}

	return b, err
}

// checkedWriter remembers the error of its last write, so that [Client.Backup] can distinguish a failure to write
// the backup from a failure to download it.
type checkedWriter struct {
	w   io.Writer
	err error
}

// Write implements [io.Writer].
func (c *checkedWriter) Write(b []byte) (n int, err error) {
	n, c.err = c.w.Write(b)

	return n, c.err
}

// BackupToFile is [Client.Backup] into a file with mode 0600. The file appears, or replaces an existing one, only
// when the backup is complete and synced to disk. It never replaces a backup that may be the only copy of some state: that of
// another cluster, or any file while the cluster has lost more than its last async writes.
func (c *Client) BackupToFile(ctx context.Context, path string, progress func(Backup)) (Backup, error) {
	return c.downloadToFile(ctx, nil, path, progress)
}

func (c *Client) downloadToFile(ctx context.Context, retained *CopyRequest, path string, progress func(Backup)) (Backup, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return Backup{}, fmt.Errorf("failed to write the backup: %s is not a regular file", path)
	}

	tmp, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".partial-*")
	if err != nil {
		return Backup{}, fmt.Errorf("failed to write the backup: %w", err)
	}

	defer os.RemoveAll(tmp.Name())
	defer tmp.Close()

	b, err := c.download(ctx, retained, tmp, progress)
	if err != nil {
		return b, err
	}

	if err := mayReplace(path, tmp.Name(), b.Processes); err != nil {
		return b, err
	}

	if err := publish(tmp, path); err != nil {
		return b, fmt.Errorf("failed to write the backup: %w", err)
	}

	return b, nil
}

// mayReplace returns an error if the file at path may hold state that the downloaded backup lacks.
func mayReplace(path, downloaded string, processes uint64) error {
	if _, err := os.Lstat(path); errors.Is(err, os.ErrNotExist) {
		return nil
	}

	next, err := backupfile.ReadHeader(downloaded)
	if err != nil {
		return fmt.Errorf("failed to write the backup: %w", err)
	}

	if next.Lossy() {
		return fmt.Errorf(`%s may hold processes that the cluster has lost, and was kept; choose another name, `+
			`or restore them and run "segue losses accept": %w`, path, segue.ErrRefused)
	}

	former, err := backupfile.ReadHeader(path)
	if errors.Is(err, ErrBackupDamaged) || errors.Is(err, os.ErrNotExist) { // it is no backup, or a dangling link
		return nil
	} else if err != nil {
		return fmt.Errorf("%s was kept, because it may be the backup of another cluster: %w", path, err)
	}

	foreign := former.ClusterID != next.ClusterID
	if former.ClusterID == "" || next.ClusterID == "" { // a cluster with under half of the processes is taken to have formed since
		foreign = former.Cluster != next.Cluster || 2*processes < former.Expected
	}

	if foreign {
		return fmt.Errorf("%s is the backup of another cluster, or of this one before it formed again, and was kept; "+
			"restore it, move it away or choose another name: %w", path, segue.ErrRefused)
	}

	return nil
}

func publish(tmp *os.File, path string) error {
	if err := errors.Join(tmp.Sync(), tmp.Close()); err != nil {
		return err
	}

	if err := os.Rename(tmp.Name(), path); err != nil {
		return err
	}

	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}

	return errors.Join(dir.Sync(), dir.Close())
}

// VerifyBackup reads a backup to its end and checks all its checksums. It needs no cluster. It calls
// progress, if not nil, after each process.
func VerifyBackup(in io.Reader, progress func(Backup)) (Backup, error) {
	r, err := backupfile.NewReader(in)
	if err != nil {
		return Backup{}, err
	}

	var losses []BackupLoss
	for _, l := range r.Header.Losses {
		losses = append(losses, BackupLoss(l))
	}

	describe := func() Backup {
		h, t := &r.Header, &r.Totals

		return Backup{
			ID: h.ID, Cluster: h.Cluster, Releases: h.Releases, Started: h.Started, Expected: h.Expected,
			Processes: t.Processes, Parked: t.Parked, Poisoned: t.Poisoned, Bytes: t.Bytes, Losses: losses,
		}
	}

	for _, err := range r.All() {
		if err != nil {
			return describe(), err
		}

		if progress != nil {
			progress(describe())
		}
	}

	return describe(), nil
}
