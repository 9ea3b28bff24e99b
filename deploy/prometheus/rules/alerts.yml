# Each alert has a page in docs/runbooks under its name, and a test in ../tests/alerts.yml.
groups:
  - name: raftcluster.alerts
    rules:
      - alert: RaftClusterNoLeader
        expr: 'max by (job) (raftcluster_has_leader) == 0'
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: 'no node of {{ $labels.job }} knows a leader: nothing can be written'
          runbook: docs/runbooks/RaftClusterNoLeader.md
      - alert: RaftClusterNodeWithoutLeader
        expr: 'raftcluster_has_leader == 0 and on (job) max by (job) (raftcluster_has_leader) == 1'
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has no leader, although other nodes have one'
          runbook: docs/runbooks/RaftClusterNodeWithoutLeader.md
      - alert: RaftClusterFrequentLeaderChanges
        expr: 'max by (job) (increase(raftcluster_leader_changes_total[15m])) > 4'
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: 'the leader of {{ $labels.job }} changed more than four times in 15 minutes'
          runbook: docs/runbooks/RaftClusterFrequentLeaderChanges.md
      - alert: RaftClusterNodeDown
        expr: 'up{job=~"raftcluster.*"} == 0 unless on (job, instance) last_over_time(raftcluster_is_replica[7d]) == 1'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} does not respond'
          runbook: docs/runbooks/RaftClusterNodeDown.md
      - alert: RaftClusterTargetsMissing
        expr: 'count by (job) (last_over_time(raftcluster_is_replica[1d]) == 0) unless on (job) up'
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'Prometheus no longer finds any node of {{ $labels.job }}'
          runbook: docs/runbooks/RaftClusterTargetsMissing.md
      - alert: RaftClusterQuorumAtRisk
        expr: 'raftcluster_voters > 2 and raftcluster_voters_in_contact - floor(raftcluster_voters / 2) - 1 < 1'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.job }} will lose its quorum if one more voter fails'
          runbook: docs/runbooks/RaftClusterQuorumAtRisk.md
      - alert: RaftClusterRedundancyDegraded
        expr: 'raftcluster_redundancy_degraded == 1'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.job }} lacks a voter or replicas: stop no other node'
          runbook: docs/runbooks/RaftClusterRedundancyDegraded.md
      - alert: RaftClusterLinkDown
        expr: 'raftcluster_peer_link_up == 0 and on (job, peer) label_replace(raftcluster_node_info, "peer", "$1", "node", "(.*)")'
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} cannot connect to {{ $labels.peer }}, although both are running'
          runbook: docs/runbooks/RaftClusterLinkDown.md
      - alert: RaftClusterLeaderUnreachable
        expr: 'min without (check) (raftcluster_health_check{check="leader"}) == 0 and on (job, instance) raftcluster_has_leader == 1'
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} knows the leader, but cannot connect to it'
          runbook: docs/runbooks/RaftClusterLeaderUnreachable.md
      - alert: RaftClusterTwoLeaders
        expr: 'count by (job) (raftcluster_is_leader == 1) > 1'
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'more than one node of {{ $labels.job }} is a leader: clients write to separate clusters'
          runbook: docs/runbooks/RaftClusterTwoLeaders.md
      - alert: RaftClusterIdChanged
        expr: 'count by (job) (count by (job, incarnation) (last_over_time(raftcluster_incarnation_info[6h]))) > 1 or count by (job) (last_over_time(raftcluster_incarnation_info[6h])) and on (job) (raftcluster_revision == 0 and on (job, instance) raftcluster_is_leader == 1)'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.job }} was restored, recovered or started without its data'
          runbook: docs/runbooks/RaftClusterIdChanged.md
      - alert: RaftClusterNodeWithoutAuthentication
        expr: 'raftcluster_authentication_level < on (job) group_left () max by (job) (raftcluster_authentication_level)'
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} accepts unauthenticated clients that the other nodes reject'
          runbook: docs/runbooks/RaftClusterNodeWithoutAuthentication.md
      - alert: RaftClusterOptionsDiffer
        expr: 'max by (job) (count by (job, version) (count_values by (job, version) ("hash", raftcluster_options_hash * on (job, instance) group_left (version) raftcluster_build_info and on (job, instance) raftcluster_is_voter == 1))) > 1'
        for: 20m
        labels:
          severity: warning
        annotations:
          summary: 'the voters of {{ $labels.job }} differ in an option that must be equal'
          runbook: docs/runbooks/RaftClusterOptionsDiffer.md
      - alert: RaftClusterCertificateExpired
        expr: 'last_over_time(raftcluster_certificate_expiry_timestamp_seconds[7d]) < time() and on (job, instance) up'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'the certificate of {{ $labels.instance }} has expired'
          runbook: docs/runbooks/RaftClusterCertificateExpired.md
      - alert: RaftClusterFollowerLagging
        expr: 'max by (job, peer) (raftcluster_follower_lag_seconds) > 10'
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.peer }} is more than ten seconds of writes behind its leader'
          runbook: docs/runbooks/RaftClusterFollowerLagging.md
      - alert: RaftClusterSlowLogSync
        expr: 'raftcluster:log_sync_seconds:p99_5m > 0.1'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'the p99 fsync latency of the Raft log on {{ $labels.instance }} is above 100 ms'
          runbook: docs/runbooks/RaftClusterSlowLogSync.md
      - alert: RaftClusterDiskStalled
        expr: '(raftcluster_disk_stalled == 1 or min without (check) (raftcluster_health_check{check="store"}) == 0) unless on (job, instance) raftcluster_is_replica == 1'
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: 'the disk of {{ $labels.instance }} is stalled, or rejects writes'
          runbook: docs/runbooks/RaftClusterDiskStalled.md
      - alert: RaftClusterDiskSlow
        expr: 'raftcluster_disk_slow == 1'
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'the disk of {{ $labels.instance }} is much slower than those of the other voters'
          runbook: docs/runbooks/RaftClusterDiskSlow.md
      - alert: RaftClusterClockWrong
        expr: 'abs(raftcluster_clock_timestamp_seconds - timestamp(raftcluster_clock_timestamp_seconds)) > 15'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'the clock of {{ $labels.instance }} is more than 15 s from that of Prometheus'
          runbook: docs/runbooks/RaftClusterClockWrong.md
      - alert: RaftClusterSlowCommits
        expr: 'raftcluster:commit_seconds:p99_5m > 0.5'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'the p99 commit latency of {{ $labels.job }} is above 500 ms'
          runbook: docs/runbooks/RaftClusterSlowCommits.md
      - alert: RaftClusterDiskLow
        expr: 'raftcluster_disk_low == 1 unless on (job, instance) raftcluster_is_replica == 1'
        for: 0s
        labels:
          severity: critical
        annotations:
          summary: 'free disk space on {{ $labels.instance }} is below the reserve: only writes that free space are accepted'
          runbook: docs/runbooks/RaftClusterDiskLow.md
      - alert: RaftClusterReplicaDiskFault
        expr: '(raftcluster_disk_low == 1 or raftcluster_disk_stalled == 1 or min without (check) (raftcluster_health_check{check="store"}) == 0 or raftcluster_scrub_damaged == 1) and on (job, instance) raftcluster_is_replica == 1'
        for: 15s
        labels:
          severity: warning
        annotations:
          summary: 'the disk of the read replica {{ $labels.instance }} is almost full, stalled or corrupt'
          runbook: docs/runbooks/RaftClusterReplicaDiskFault.md
      - alert: RaftClusterDiskFilling
        expr: 'raftcluster_disk_free_bytes < 0.5 * raftcluster_disk_size_bytes and predict_linear(raftcluster_disk_free_bytes[1h], 4 * 3600) < raftcluster_disk_reserve_bytes + raftcluster_disk_working_bytes'
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'free disk space on {{ $labels.instance }} will be below the reserve in four hours'
          runbook: docs/runbooks/RaftClusterDiskFilling.md
      - alert: RaftClusterDiverged
        expr: 'raftcluster_state_check_hash != on (job) group_left () max by (job) (raftcluster_state_check_hash and on (job, instance) topk by (job) (1, raftcluster_state_check_index and on (job, instance) raftcluster_is_leader == 1)) and on (job, instance) raftcluster_state_check_index == on (job) group_left () max by (job) (raftcluster_state_check_index and on (job, instance) raftcluster_is_leader == 1)'
        for: 0s
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} has diverged: its rows differ from those of the leader at the same log index'
          runbook: docs/runbooks/RaftClusterDiverged.md
      - alert: RaftClusterNotCompared
        expr: 'increase(raftcluster_state_comparisons_total[10m]) == 0 and on (job, instance) raftcluster_is_leader == 0 and on (job, instance) raftcluster_has_leader == 1'
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has not compared its rows with its leader''s for ten minutes'
          runbook: docs/runbooks/RaftClusterNotCompared.md
      - alert: RaftClusterFeedReaderLagging
        expr: 'raftcluster_feed_reader_lag_seconds > 60'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'a reader of the change feed of {{ $labels.instance }} is more than a minute behind'
          runbook: docs/runbooks/RaftClusterFeedReaderLagging.md
      - alert: RaftClusterStaleNode
        expr: 'raftcluster_staleness_seconds > 5'
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} may be more than five seconds behind its leader'
          runbook: docs/runbooks/RaftClusterStaleNode.md
      - alert: RaftClusterApplyBehind
        expr: 'raftcluster_commit_index - raftcluster_applied_index > 10000'
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has more than 10,000 committed entries to apply'
          runbook: docs/runbooks/RaftClusterApplyBehind.md
      - alert: RaftClusterStoreStalled
        expr: 'raftcluster_rocksdb_write_stopped == 1 or raftcluster_rocksdb_delayed_write_rate_bytes > 0'
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'RocksDB on {{ $labels.instance }} is stalling writes'
          runbook: docs/runbooks/RaftClusterStoreStalled.md
      - alert: RaftClusterDamaged
        expr: 'raftcluster_scrub_damaged == 1 unless on (job, instance) raftcluster_is_replica == 1'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} has a corrupt file'
          runbook: docs/runbooks/RaftClusterDamaged.md
      - alert: RaftClusterRebuilding
        expr: 'raftcluster_rebuilding == 1'
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has been rebuilding its data from the other nodes for half an hour'
          runbook: docs/runbooks/RaftClusterRebuilding.md
      - alert: RaftClusterSnapshotFailing
        expr: '(increase(raftcluster_snapshots_sent_total{result="broken"}[15m]) >= 3 unless on (job, instance) increase(raftcluster_snapshots_sent_total{result="installed"}[15m]) > 0) or increase(raftcluster_snapshots_received_total{result="unfit"}[15m]) > 0'
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: 'snapshots of {{ $labels.instance }} fail to transfer or to install'
          runbook: docs/runbooks/RaftClusterSnapshotFailing.md
      - alert: RaftClusterBackupFailed
        expr: 'raftcluster_backup_failing == 1'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'backups of {{ $labels.instance }} fail'
          runbook: docs/runbooks/RaftClusterBackupFailed.md
      - alert: RaftClusterBackupTooOld
        expr: 'time() - raftcluster_backup_last_success_timestamp_seconds > 2 * raftcluster_backup_interval_seconds or (raftcluster_backup_interval_seconds unless raftcluster_backup_last_success_timestamp_seconds)'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'the newest backup of {{ $labels.instance }} is older than twice the backup interval'
          runbook: docs/runbooks/RaftClusterBackupTooOld.md
      - alert: RaftClusterArchiveBehind
        expr: 'raftcluster_archive_lag_seconds > 2 * raftcluster_archive_interval_seconds + 60'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'the archive of {{ $labels.instance }} is {{ $value | humanizeDuration }} behind'
          runbook: docs/runbooks/RaftClusterArchiveBehind.md
      - alert: RaftClusterCertificateExpires
        expr: 'raftcluster_certificate_expiry_timestamp_seconds - time() < 14 * 86400'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'the certificate of {{ $labels.instance }} expires in less than two weeks'
          runbook: docs/runbooks/RaftClusterCertificateExpires.md
      - alert: RaftClusterHighErrorRate
        expr: 'raftcluster:http_errors:ratio_5m > 0.05 or raftcluster:etcd_errors:ratio_5m > 0.05'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'more than one in twenty requests to {{ $labels.job }} fails'
          runbook: docs/runbooks/RaftClusterHighErrorRate.md
      - alert: RaftClusterCopyIncomplete
        expr: 'raftcluster_leaderless_incomplete_tables > 0'
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has an incomplete replica of a leaderless table'
          runbook: docs/runbooks/RaftClusterCopyIncomplete.md
      - alert: RaftClusterRowsSetAside
        expr: 'raftcluster_leaderless_lost_files > 0'
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has quarantined rows of a leaderless table'
          runbook: docs/runbooks/RaftClusterRowsSetAside.md
      - alert: RaftClusterCopyBehind
        expr: 'raftcluster_leaderless_waiting_rows > 0'
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.peer }} does not accept rows of leaderless tables from {{ $labels.instance }}'
          runbook: docs/runbooks/RaftClusterCopyBehind.md
      - alert: RaftClusterInternalErrors
        expr: 'increase(raftcluster_internal_errors_total[15m]) > 0'
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has had an internal error, which indicates a bug'
          runbook: docs/runbooks/RaftClusterInternalErrors.md
      - alert: RaftClusterOverloaded
        expr: 'sum by (job) (rate(raftcluster_proposals_total{outcome="overloaded"}[5m])) > 0'
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.job }} rejects writes because too many are pending'
          runbook: docs/runbooks/RaftClusterOverloaded.md
      - alert: RaftClusterIndexFailed
        expr: 'max by (job) (raftcluster_failed_indexes) > 0'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.job }} has an index that has failed'
          runbook: docs/runbooks/RaftClusterIndexFailed.md
      - alert: RaftClusterIdempotencyKeysFull
        expr: 'raftcluster_idempotency_keys >= raftcluster_idempotency_keys_limit or raftcluster_idempotency_keys_bytes > 250 * 2^20'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} evicts idempotency keys early, so a late retry loses its outcome'
          runbook: docs/runbooks/RaftClusterIdempotencyKeysFull.md
      - alert: RaftClusterSiteLinkWaits
        expr: 'max by (job, site) (raftcluster_site_waiting) > 0'
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'replication to {{ $labels.job }} from the site {{ $labels.site }} is suspended'
          runbook: docs/runbooks/RaftClusterSiteLinkWaits.md
      - alert: RaftClusterSiteBacklogHigh
        expr: 'raftcluster_site_backlog_ratio > 0.5'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.job }} has used half of its replication backlog limit for the site {{ $labels.site }}'
          runbook: docs/runbooks/RaftClusterSiteBacklogHigh.md
      - alert: RaftClusterSiteClocksApart
        expr: 'abs(raftcluster_site_clock_offset_seconds) > 1'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'the clocks of {{ $labels.job }} and the site {{ $labels.site }} are more than a second apart'
          runbook: docs/runbooks/RaftClusterSiteClocksApart.md
      - alert: RaftClusterSiteBehind
        expr: 'raftcluster_site_lag_seconds > 60'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.job }} has not yet replicated what the site {{ $labels.site }} wrote more than a minute ago'
          runbook: docs/runbooks/RaftClusterSiteBehind.md
      - alert: RaftClusterSiteRowsAtRisk
        expr: 'max by (job, site, kind) (raftcluster_site_warning) > 0'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'the site {{ $labels.site }} puts shared rows of {{ $labels.job }} at risk: {{ $labels.kind }}'
          runbook: docs/runbooks/RaftClusterSiteRowsAtRisk.md
      - alert: RaftClusterConflictsOpen
        expr: 'max by (job) (raftcluster_conflicts_open) > 0'
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'rows of {{ $labels.job }} have had unresolved conflicts for an hour'
          runbook: docs/runbooks/RaftClusterConflictsOpen.md
      - alert: RaftClusterSubscriptionLagging
        expr: 'max by (job, subscription) (raftcluster_subscription_lag_seconds) > 600'
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'the subscription {{ $labels.subscription }} of {{ $labels.job }} is more than ten minutes behind'
          runbook: docs/runbooks/RaftClusterSubscriptionLagging.md
      - alert: RaftClusterSubscriptionFailing
        expr: 'max by (job, subscription) (raftcluster_subscription_failing_seconds) > 3600'
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'the subscription {{ $labels.subscription }} of {{ $labels.job }} has had no successful delivery for an hour'
          runbook: docs/runbooks/RaftClusterSubscriptionFailing.md
      - alert: RaftClusterSubscriptionHoldEnding
        expr: 'max by (job, subscription) (raftcluster_subscription_hold_ratio) > 0.8'
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'the subscription {{ $labels.subscription }} of {{ $labels.job }} is about to lose undelivered events to compaction'
          runbook: docs/runbooks/RaftClusterSubscriptionHoldEnding.md
      - alert: RaftClusterSubscriptionLost
        expr: 'max by (job, subscription) (raftcluster_subscription_state{state="lost"}) > 0'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'the subscription {{ $labels.subscription }} of {{ $labels.job }} has lost the history that it needs, and delivers nothing'
          runbook: docs/runbooks/RaftClusterSubscriptionLost.md
      - alert: RaftClusterSubscriptionDeadLetters
        expr: 'max by (job, subscription) (raftcluster_subscription_dead_letters) > 0'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'the subscription {{ $labels.subscription }} of {{ $labels.job }} has dead letters'
          runbook: docs/runbooks/RaftClusterSubscriptionDeadLetters.md
