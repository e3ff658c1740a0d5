# Alerts for Segue clusters, based on the metrics that each node serves at --ops.
groups:
  - name: segue
    rules:
      - alert: SegueLostProcesses
        expr: max(increase(segue_lost_processes_total[10m])) > 0
        labels: {severity: critical}
        annotations:
          summary: State was lost with a node.
          action: "segue losses; see docs/runbooks/processes.md#processes-were-lost"
      - alert: SegueShardsLossy
        expr: max(segue_shards_lossy) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} shards have losses that no operator has accepted; calls to missing processes may be refused."
          action: "segue losses; with a backup, segue restore --lost; then segue losses accept; see docs/runbooks/processes.md#processes-were-lost"
      - alert: SegueShardsUnowned
        expr: max(segue_shards_unowned) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Some shards have no serving owner, so calls to them wait.
          action: "segue status; see docs/runbooks/cluster.md#a-node-is-down"
      - alert: SegueNoLeader
        expr: segue_raft_has_leader == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} sees no leader: no node can join, leave or take shards."
          action: "segue members; see docs/runbooks/cluster.md#there-is-no-leader"
      - alert: SegueSecondCluster
        expr: max(segue_cluster_conflict) > 0
        labels: {severity: critical}
        annotations:
          summary: Two clusters have the same name and cookie. Clients may be writing to both.
          action: "segue status identifies the other cluster; stop the nodes of the unwanted one"
      - alert: SegueNotLeased
        expr: segue_leased == 0 and segue_shards + segue_processes > 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot serve its shards because it has no lease from the leader."
          action: "Check the network between this node and the leader"
      - alert: SegueRolloutFailed
        expr: max(segue_rollout{phase="failed"}) > 0
        labels: {severity: critical}
        annotations:
          summary: A rollout can neither finish nor roll back. Both releases own shards and serve them.
          action: "segue rollout status gives the reason; start nodes of the old release and run segue rollout undo, or roll out again"
      - alert: SegueRolloutPaused
        expr: max(segue_rollout{phase="paused"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A rollout is paused and needs an operator. Both releases own shards and serve them.
          action: "segue rollout status gives the reason; then segue rollout resume or abort; see docs/runbooks/rollouts.md"
      - alert: SegueDiskFull
        expr: segue_disk_free_bytes < 64 * 1024 * 1024
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is low on disk space for its data directory."
          action: "Free disk space before stopping the node; see docs/runbooks/cluster.md#a-disk-is-full"
      - alert: SegueCheckpointAtRisk
        expr: segue_checkpoint_at_risk == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} could not write its checkpoint, so a stop of all nodes may lose state."
          action: "segue status gives the cause; see docs/runbooks/cluster.md#a-checkpoint-would-fail"
      - alert: SegueBackupFailed
        expr: max by (job) (segue_backup_failing) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The cluster failed to take a backup, so rollouts and restores may have to wait."
          action: "segue backups gives the cause; see docs/runbooks/cluster.md#a-backup-failed"
      - alert: SegueBackupOverdue
        expr: max by (job) (segue_backup_age_seconds and segue_backup_overdue == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The newest backup is {{ $value | humanizeDuration }} old, despite --backup-every."
          action: "segue backups lists them; see docs/runbooks/cluster.md#a-backup-failed"
      - alert: SegueMembersRelayed
        expr: segue_members_relayed > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reaches some nodes only through a relay."
          action: "segue members on that node lists them; check the network between their data ports"
      - alert: SeguePartSlow
        expr: segue_slow{part!="disks"} == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.part }} of {{ $labels.instance }}{{ with $labels.peer }} to {{ . }}{{ end }} is far slower than those of its peers."
          action: "segue doctor gives the times and the remedy, such as segue drain; see docs/runbooks/cluster.md#a-node-disk-or-link-is-slow"
      - alert: SegueDisksSlow
        expr: max by (job) (segue_slow{part="disks"}) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Most disks sync slowly, which delays durable writes, failovers and deploys.
          action: "Give the volumes more IOPS; see docs/runbooks/cluster.md#a-node-disk-or-link-is-slow"
      - alert: SegueHandoffsAborted
        expr: sum(increase(segue_shard_handoffs_total{result="aborted"}[10m])) > 20
        labels: {severity: warning}
        annotations:
          summary: Many handoffs are being aborted and retried.
          action: "segue rollout status; the source node's log gives the reason"
      - alert: SegueShardsUnmirrored
        expr: sum(segue_shards_unmirrored) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Some shards lack a required mirror. Their state is lost if the owner crashes.
          action: "segue owners; see docs/guides/persist.md#mirrors"
      - alert: SegueGivenUp
        expr: sum by (what) (increase(segue_given_up_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "A timer, message or activation failed permanently: {{ $labels.what }}."
          action: "The log gives the process and the reason; see docs/runbooks/processes.md#a-handler-crashes-its-node"
      - alert: SegueMemoryLow
        expr: segue_memory_low == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is near its memory limit. It declines shards and mirrors and may refuse new processes."
          action: "segue members; add nodes or raise the memory limit"
      - alert: SegueReleaseIncompatible
        expr: segue_release_incompatible == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The release of {{ $labels.instance }} cannot take the cluster's state."
          action: "segue members; deploy a compatible release, or override with segue allow-release"
      - alert: SegueReleaseNotApproved
        expr: segue_unserved_shards > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} holds {{ $value }} shards and serves none, because its release is not approved."
          action: "segue status; start a node of the approved release, or let this one serve with segue allow-release RELEASE"
      - alert: SegueProcessesPoisoned
        expr: sum(segue_poisoned_processes) > 0
        labels: {severity: critical}
        annotations:
          summary: A panic may have half changed the state of a process, whose calls now fail.
          action: "segue trouble; see docs/runbooks/processes.md#a-process-is-poisoned"
      - alert: SegueHandlersStuck
        expr: sum(segue_stuck_handlers) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A handler does not return, so calls to its process wait.
          action: "segue trouble shows the stack; see docs/runbooks/processes.md#a-handler-does-not-return"
      - alert: SegueMailboxesFull
        expr: sum(segue_full_mailboxes) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A process keeps refusing requests because its mailbox is full.
          action: "segue trouble; segue top"
      - alert: SegueStoreFailing
        expr: segue_store_failing == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write to or read from its store."
          action: "segue members gives the error"
      - alert: SegueDeadLetters
        expr: sum(segue_dead_letters) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Failed timers or messages are waiting to be retried or discarded.
          action: "segue dead-letters"
      - alert: SegueQuarantined
        expr: max(segue_quarantined_processes) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Some processes are quarantined and still need a node of their old release.
          action: "segue processes --quarantined; see docs/runbooks/rollouts.md"
      - alert: SeguePausesLong
        expr: histogram_quantile(0.99, sum by (le) (rate(segue_pause_seconds_bucket[5m]))) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The p99 handoff pause exceeds 250 ms.
          action: "Check for large states and for CPU saturation"
      - alert: SegueDrainLong
        expr: segue_draining == 1 and segue_shards + segue_processes > 0
        for: 4m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} still owns shards or processes after draining for 4 min. At the drain timeout (5 min by default), state with no mirror, store or data directory is lost."
          action: "segue owners --state held; segue processes --quarantined; check that another node can take its shards"
