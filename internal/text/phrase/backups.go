package phrase

import (
	"time"

	"github.com/segue-cluster/segue/admin"
)

// Backups gives the age of the newest backup that a cluster keeps.
func Backups(b *admin.BackupStatus) string {
	if b.Newest == "" {
		return "the cluster has no backup of its own yet"
	}

	return "the newest backup is " + Duration(time.Duration(b.AgeMS)*time.Millisecond) + " old"
}
