rule_files: [../../../../deploy/prometheus/segue.rules.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'segue_slow{instance="a", part="disk"}', values: 1 1 1 1 stale}
      - {series: 'segue_slow{instance="b", part="link", peer="c"}', values: 1 1 1 1 stale}
      - {series: 'segue_slow{instance="c", part="cpu"}', values: _ _ 1 1 stale}
      - {series: 'segue_slow{job="shop", instance="a", part="disks"}', values: 1 1 1 1 stale}
      - {series: 'segue_slow{job="shop", instance="b", part="disks"}', values: 1 1 1 1 stale}
    alert_rule_test:
      - {eval_time: 1m, alertname: SeguePartSlow}
      - eval_time: 3m
        alertname: SeguePartSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, part: disk}
            exp_annotations:
              summary: The disk of a is far slower than those of its peers.
              action: &action "segue doctor gives the times and the remedy, such as segue drain; see docs/runbooks/cluster.md#a-node-disk-or-link-is-slow"
          - exp_labels: {severity: warning, instance: b, part: link, peer: c}
            exp_annotations:
              summary: The link of b to c is far slower than those of its peers.
              action: *action
      - eval_time: 3m
        alertname: SegueDisksSlow
        exp_alerts:
          - exp_labels: {severity: warning, job: shop}
            exp_annotations:
              summary: Most disks sync slowly, which delays durable writes, failovers and deploys.
              action: "Give the volumes more IOPS; see docs/runbooks/cluster.md#a-node-disk-or-link-is-slow"
      - {eval_time: 4m, alertname: SeguePartSlow}
      - {eval_time: 4m, alertname: SegueDisksSlow}
  - interval: 1m
    input_series:
      - {series: 'segue_backup_failing{job="shop", instance="a"}', values: 0 1 1 1 0x9}
      - {series: 'segue_backup_failing{job="shop", instance="b"}', values: 0 1 1 1 0x9}
      - {series: 'segue_backup_age_seconds{job="shop", instance="a"}', values: 7500+60x12}
      - {series: 'segue_backup_overdue{job="shop", instance="a"}', values: 0x4 1x7}
    alert_rule_test:
      - eval_time: 3m
        alertname: SegueBackupFailed
        exp_alerts:
          - exp_labels: {severity: warning, job: shop}
            exp_annotations:
              summary: The cluster failed to take a backup, so the writes of a bad release may be impossible to undo.
              action: "segue backups gives the cause; see docs/runbooks/cluster.md#a-backup-failed"
      - {eval_time: 5m, alertname: SegueBackupFailed}
      - {eval_time: 9m, alertname: SegueBackupOverdue}
      - eval_time: 10m
        alertname: SegueBackupOverdue
        exp_alerts:
          - exp_labels: {severity: warning, job: shop}
            exp_annotations:
              summary: The newest backup is 2h 15m 0s old, despite --backup-every.
              action: "segue backups lists them; see docs/runbooks/cluster.md#a-backup-failed"
