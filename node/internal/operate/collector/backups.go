package collector

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/segue-cluster/segue/admin"
)

var (
	backupAge = prometheus.NewDesc("segue_backup_age_seconds",
		"Age of the newest backup of all processes that the cluster keeps; absent if there is none.", nil, nil)
	backupFailing = prometheus.NewDesc("segue_backup_failing",
		"1 while the latest backup that the cluster tried to take has failed.", nil, nil)
	backupOverdue = prometheus.NewDesc("segue_backup_overdue",
		"1 while the newest backup is older than twice --backup-every and ten minutes.", nil, nil)
)

// Backups reports the status of the cluster's own backups. The function returns nil if they are off.
type Backups func() *admin.BackupStatus

// Describe implements [prometheus.Collector].
func (Backups) Describe(ch chan<- *prometheus.Desc) {
	ch <- backupAge
	ch <- backupFailing
	ch <- backupOverdue
}

// Collect implements [prometheus.Collector].
func (b Backups) Collect(ch chan<- prometheus.Metric) {
	s := b()
	if s == nil {
		s = &admin.BackupStatus{}
	}

	if s.Newest != "" {
		ch <- prometheus.MustNewConstMetric(backupAge, prometheus.GaugeValue, float64(s.AgeMS)/1000)
	}

	ch <- prometheus.MustNewConstMetric(backupFailing, prometheus.GaugeValue, truth(s.Failure != ""))
	ch <- prometheus.MustNewConstMetric(backupOverdue, prometheus.GaugeValue, truth(s.Overdue))
}
