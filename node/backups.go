package node

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/segue-cluster/segue/internal/file/volume"
	"github.com/segue-cluster/segue/internal/text/input"
	"github.com/segue-cluster/segue/node/internal/operate/archive"
)

// Defaults of [BackupPolicy].
const (
	DefaultBackupKeep   = 5
	DefaultBackupMaxAge = 7 * 24 * time.Hour
)

const maxBackupKeep = 1000

// BackupPolicy configures the backups that the cluster takes by itself: before each rollout, before a restore replaces processes, and
// optionally at an interval. A volatile node takes them only if a field other than Off is set.
type BackupPolicy struct {
	// Dir holds the backups, unencrypted, in a subdirectory for each cluster. Nodes may share it. Default: "backups" in Config.DataDir.
	Dir string
	// Every is the interval between backups. Default: none.
	Every time.Duration
	// Keep is the number of backups that are kept for each of the three reasons. Default: [DefaultBackupKeep].
	Keep int
	// MaxAge is the age at which any backup is deleted. Default: [DefaultBackupMaxAge].
	MaxAge time.Duration
	// Off keeps the node from taking and copying backups. Those that it has still expire.
	Off bool
}

func backupFlags(p *BackupPolicy, f *flag.FlagSet) {
	f.StringVar(&p.Dir, "backup-dir", "", "`directory` for the cluster's own backups (default: backups in --data-dir)")
	f.DurationVar(&p.Every, "backup-every", 0, "`time` between scheduled backups (default: only before rollouts and restores)")
	f.Var((*backupRetention)(p), "backup-keep", "how many backups are kept and for how long, as `count[,age]`, or off (default: 5,7d)")
}

// backupRetention is the flag --backup-keep.
type backupRetention BackupPolicy

// String implements [flag.Value].
func (r *backupRetention) String() string {
	switch {
	case r.Off:
		return "off"
	case r.MaxAge != 0:
		return fmt.Sprint(cmp.Or(r.Keep, DefaultBackupKeep), ",", r.MaxAge)
	case r.Keep != 0:
		return strconv.Itoa(r.Keep)
	}

	return ""
}

// Set implements [flag.Value]. The items of a YAML list arrive one by one.
func (r *backupRetention) Set(text string) error {
	for item := range strings.SplitSeq(text, ",") {
		item = strings.TrimSpace(item)

		count, notCount := strconv.Atoi(item)
		on, notBool := input.Bool(item)
		age, notAge := input.Duration(item)

		switch {
		case item == "":
		case notCount == nil && count >= 0:
			r.Keep, r.Off = count, count == 0
		case notBool == nil && !on:
			r.Off = true
		case notAge == nil && age > 0:
			r.MaxAge, r.Off = age, false
		default:
			return fmt.Errorf("%q is neither a count nor an age; write 5,7d to keep five backups for up to a week, or off", item)
		}
	}

	return nil
}

func (p *BackupPolicy) requested() bool { return !p.Off && *p != BackupPolicy{} }

// validBackups is checked after the program has had its chance to add a data directory.
func (c Config) validBackups() error {
	var errs []error

	p := &c.Backups

	if p.Keep < 0 || p.Keep > maxBackupKeep || p.MaxAge < 0 {
		errs = append(errs, fmt.Errorf("backup-keep is %d,%v: give a count from 1 to %d and a positive age",
			p.Keep, p.MaxAge, maxBackupKeep))
	}

	if maxAge := cmp.Or(p.MaxAge, DefaultBackupMaxAge); p.Every != 0 && (p.Every < time.Minute || p.Every > maxAge) {
		errs = append(errs, fmt.Errorf("backup-every is %v: give at least 1m, and at most the age in backup-keep, %v", p.Every, maxAge))
	}

	if p.requested() && p.Dir == "" && c.lacksDataDir() && len(c.Kinds) > 0 {
		errs = append(errs, errors.New("backups need a directory: set data-dir or backup-dir"))
	}

	return errors.Join(errs...)
}

func (c Config) backupPolicy() archive.Policy {
	b := &c.Backups
	p := archive.Policy{Dir: b.Dir, Mounted: b.Dir != "", MaxAge: cmp.Or(b.MaxAge, DefaultBackupMaxAge), Space: volume.Space}

	if !p.Mounted && c.DataDir != "" {
		p.Dir = filepath.Join(c.DataDir, "backups")
	}

	if p.Dir != "" && len(c.Kinds) > 0 && (b.requested() || (!c.Volatile && !b.Off)) {
		p.Keep, p.Every = cmp.Or(b.Keep, DefaultBackupKeep), b.Every
	}

	if simulated, ok := c.Network.(archive.SimulatedVolume); ok {
		p.Space = simulated.Space
	}

	return p
}
