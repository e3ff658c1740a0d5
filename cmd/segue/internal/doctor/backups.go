package doctor

import (
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// backupTrouble reports that the cluster's own backups have failed, are late, or lack processes.
func backupTrouble(s *Survey) []Finding {
	switch b := s.status.Backups; {
	case b == nil:
		return nil
	case b.Failure != "":
		return findingf(risky, "remove the cause, and the cluster tries again by itself; meanwhile run segue backup FILE",
			"the latest backup failed (%s); %s", b.Failure, phrase.Backups(b))
	case b.Overdue:
		return findingf(risky, "segue backups", "the scheduled backup is overdue; %s", phrase.Backups(b))
	case b.Unread > 0:
		return findingf(risky, "segue trouble; the log of the node that took it names them",
			"the newest backup lacks the state of %s that it could not read", phrase.Plural(b.Unread, "process", "processes"))
	}

	return nil
}

// BackupText gives the age of the newest backup, or is empty if the cluster takes none.
func (s *Survey) BackupText() string {
	if s.status.Backups == nil {
		return ""
	}

	return phrase.Backups(s.status.Backups) + "\n"
}
