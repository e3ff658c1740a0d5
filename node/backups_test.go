package node_test

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

func TestBackupRetentionSetting(t *testing.T) {
	t.Parallel()

	week := node.BackupPolicy{Keep: 3, MaxAge: 7 * 24 * time.Hour}

	for value, want := range map[string]node.BackupPolicy{
		"3": {Keep: 3}, "1": {Keep: 1}, "3,7d": week, "7d, 3": week, "[3, 7d]": week, "36h": {MaxAge: 36 * time.Hour},
		"off": {Off: true}, "0": {Off: true}, "false": {Off: true},
	} {
		file := filepath.Join(t.TempDir(), "segue.yaml")
		os.WriteFile(file, []byte("backup-keep: "+value), 0o600)

		if cfg, err := node.LoadConfig([]string{"--config", file, "--cookie-file", "cookie"}, nil, io.Discard); err != nil || cfg.Backups != want {
			t.Errorf("backup-keep: %s = %+v, %v; want %+v", value, cfg.Backups, err, want)
		}
	}
}

func TestBadBackupSettings(t *testing.T) {
	t.Parallel()

	type state struct{ N int }

	for flags, want := range map[string]string{
		"--backup-keep -1":                   "neither a count nor an age",
		"--backup-keep many":                 "neither a count nor an age",
		"--backup-keep 5000":                 "count from 1 to 1000",
		"--backup-every 5s":                  "at least 1m",
		"--backup-every 2d --backup-keep 1d": "at most the age",
		"--backup-every 1h --volatile":       "set data-dir or backup-dir",
	} {
		cfg, err := node.LoadConfig(strings.Fields(flags+" --cookie-file cookie"), nil, io.Discard)
		if err == nil {
			cfg.Kinds = []node.Kind{node.NewKind(schema.MustDefine[state]("state", 1))}
			err = cfg.Validate()
		}

		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s = %v, want an error with %q", flags, err, want)
		}
	}
}
