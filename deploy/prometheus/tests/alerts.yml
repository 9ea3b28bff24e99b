# promtool test rules deploy/prometheus/tests/alerts.yml: each alert when it must fire, and when it must not.
rule_files:
  - ../rules/recording.yml
  - ../rules/alerts.yml
evaluation_interval: 15s
tests:
  - name: RaftClusterNoLeader fires
    interval: 5s
    input_series:
      - series: 'raftcluster_has_leader{job="raftcluster",instance="n1:8001"}'
        values: '1x5 0x100'
      - series: 'raftcluster_has_leader{job="raftcluster",instance="n2:8001"}'
        values: '1x5 0x100'
      - series: 'raftcluster_has_leader{job="raftcluster",instance="n3:8001"}'
        values: '1x5 0x100'
    alert_rule_test:
      - eval_time: 2m
        alertname: RaftClusterNoLeader
        exp_alerts:
          - exp_labels:
              severity: critical
              job: 'raftcluster'
            exp_annotations:
              summary: 'no node of raftcluster knows a leader: nothing can be written'
              runbook: docs/runbooks/RaftClusterNoLeader.md
  - name: RaftClusterNoLeader stays quiet
    interval: 5s
    input_series:
      - series: 'raftcluster_has_leader{job="raftcluster",instance="n1:8001"}'
        values: '0x200'
      - series: 'raftcluster_has_leader{job="raftcluster",instance="n2:8001"}'
        values: '1x200'
      - series: 'raftcluster_has_leader{job="raftcluster",instance="n3:8001"}'
        values: '1x200'
    alert_rule_test:
      - eval_time: 2m
        alertname: RaftClusterNoLeader
        exp_alerts: []
  - name: RaftClusterNodeWithoutLeader fires
    interval: 1m
    input_series:
      - series: 'raftcluster_has_leader{job="raftcluster",instance="n1:8001"}'
        values: '0x200'
      - series: 'raftcluster_has_leader{job="raftcluster",instance="n2:8001"}'
        values: '1x200'
      - series: 'raftcluster_has_leader{job="raftcluster",instance="n3:8001"}'
        values: '1x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterNodeWithoutLeader
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'n1:8001 has no leader, although other nodes have one'
              runbook: docs/runbooks/RaftClusterNodeWithoutLeader.md
  - name: RaftClusterNodeWithoutLeader stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_has_leader{job="raftcluster",instance="n1:8001"}'
        values: '0x200'
      - series: 'raftcluster_has_leader{job="raftcluster",instance="n2:8001"}'
        values: '0x200'
      - series: 'raftcluster_has_leader{job="raftcluster",instance="n3:8001"}'
        values: '0x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterNodeWithoutLeader
        exp_alerts: []
  - name: RaftClusterFrequentLeaderChanges fires
    interval: 1m
    input_series:
      - series: 'raftcluster_leader_changes_total{job="raftcluster",instance="n1:8001"}'
        values: '0+1x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterFrequentLeaderChanges
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
            exp_annotations:
              summary: 'the leader of raftcluster changed more than four times in 15 minutes'
              runbook: docs/runbooks/RaftClusterFrequentLeaderChanges.md
  - name: RaftClusterFrequentLeaderChanges stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_leader_changes_total{job="raftcluster",instance="n1:8001"}'
        values: '0x20 1x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterFrequentLeaderChanges
        exp_alerts: []
  - name: RaftClusterNodeDown fires
    interval: 1m
    input_series:
      - series: 'raftcluster_is_replica{job="raftcluster",instance="n1:8001"}'
        values: '0x5 stale'
      - series: 'up{job="raftcluster",instance="n1:8001"}'
        values: '1x5 0x200'
      - series: 'up{job="raftcluster",instance="n2:8001"}'
        values: '1x200'
      - series: 'up{job="raftcluster",instance="n3:8001"}'
        values: '1x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterNodeDown
        exp_alerts:
          - exp_labels:
              severity: critical
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'n1:8001 does not respond'
              runbook: docs/runbooks/RaftClusterNodeDown.md
  - name: RaftClusterNodeDown stays quiet
    interval: 1m
    input_series:
      - series: 'up{job="raftcluster",instance="n1:8001"}'
        values: '1x5 0x0 1x200'
      - series: 'up{job="raftcluster",instance="r1:8001"}'
        values: '1x5 0x200'
      - series: 'raftcluster_is_replica{job="raftcluster",instance="r1:8001"}'
        values: '1x5 stale'
      - series: 'up{job="raftcluster",instance="n2:8001"}'
        values: '1x200'
      - series: 'up{job="raftcluster",instance="n3:8001"}'
        values: '1x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterNodeDown
        exp_alerts: []
  - name: RaftClusterTargetsMissing fires
    interval: 1m
    input_series:
      - series: 'raftcluster_is_replica{job="raftcluster",instance="n1:8001"}'
        values: '0x5 stale'
      - series: 'up{job="raftcluster",instance="n1:8001"}'
        values: '1x5 stale'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterTargetsMissing
        exp_alerts:
          - exp_labels:
              severity: critical
              job: 'raftcluster'
            exp_annotations:
              summary: 'Prometheus no longer finds any node of raftcluster'
              runbook: docs/runbooks/RaftClusterTargetsMissing.md
  - name: RaftClusterTargetsMissing stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_is_replica{job="raftcluster",instance="n1:8001"}'
        values: '0x5 stale'
      - series: 'up{job="raftcluster",instance="n2:8001"}'
        values: '0x200'
      - series: 'raftcluster_is_replica{job="raftcluster-read",instance="r1:8001"}'
        values: '1x5 stale'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterTargetsMissing
        exp_alerts: []
  - name: RaftClusterQuorumAtRisk fires
    interval: 1m
    input_series:
      - series: 'raftcluster_voters{job="raftcluster",instance="n1:8001"}'
        values: '3x200'
      - series: 'raftcluster_voters_in_contact{job="raftcluster",instance="n1:8001"}'
        values: '3x5 2x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterQuorumAtRisk
        exp_alerts:
          - exp_labels:
              severity: critical
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'raftcluster will lose its quorum if one more voter fails'
              runbook: docs/runbooks/RaftClusterQuorumAtRisk.md
  - name: RaftClusterQuorumAtRisk stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_voters{job="raftcluster",instance="n1:8001"}'
        values: '3x200'
      - series: 'raftcluster_voters_in_contact{job="raftcluster",instance="n1:8001"}'
        values: '3x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterQuorumAtRisk
        exp_alerts: []
  - name: RaftClusterLinkDown fires
    interval: 1m
    input_series:
      - series: 'raftcluster_peer_link_up{job="raftcluster",instance="n1:8001",peer="n2"}'
        values: '0x60'
      - series: 'raftcluster_node_info{job="raftcluster",instance="n2:8001",node="n2"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterLinkDown
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
              peer: 'n2'
            exp_annotations:
              summary: 'n1:8001 cannot connect to n2, although both are running'
              runbook: docs/runbooks/RaftClusterLinkDown.md
  - name: RaftClusterLinkDown stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_peer_link_up{job="raftcluster",instance="n1:8001",peer="n2"}'
        values: '0x60'
      - series: 'raftcluster_peer_link_up{job="raftcluster",instance="n1:8001",peer="n3"}'
        values: '1x60'
      - series: 'raftcluster_node_info{job="raftcluster",instance="n3:8001",node="n3"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterLinkDown
        exp_alerts: []
  - name: RaftClusterLeaderUnreachable fires
    interval: 1m
    input_series:
      - series: 'raftcluster_health_check{job="raftcluster",instance="n1:8001",check="leader"}'
        values: '0x60'
      - series: 'raftcluster_has_leader{job="raftcluster",instance="n1:8001"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterLeaderUnreachable
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'n1:8001 knows the leader, but cannot connect to it'
              runbook: docs/runbooks/RaftClusterLeaderUnreachable.md
  - name: RaftClusterLeaderUnreachable stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_health_check{job="raftcluster",instance="n1:8001",check="leader"}'
        values: '0x60'
      - series: 'raftcluster_has_leader{job="raftcluster",instance="n1:8001"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterLeaderUnreachable
        exp_alerts: []
  - name: RaftClusterTwoLeaders fires
    interval: 1m
    input_series:
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n1:8001"}'
        values: '1x60'
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n2:8001"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterTwoLeaders
        exp_alerts:
          - exp_labels:
              severity: critical
              job: 'raftcluster'
            exp_annotations:
              summary: 'more than one node of raftcluster is a leader: clients write to separate clusters'
              runbook: docs/runbooks/RaftClusterTwoLeaders.md
  - name: RaftClusterTwoLeaders stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n1:8001"}'
        values: '1x30 0x30'
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n2:8001"}'
        values: '0x29 1x30'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterTwoLeaders
        exp_alerts: []
  - name: RaftClusterIdChanged fires
    interval: 1m
    input_series:
      - series: 'raftcluster_incarnation_info{job="raftcluster",instance="n1:8001",incarnation="a"}'
        values: '1x10'
      - series: 'raftcluster_incarnation_info{job="raftcluster",instance="n1:8001",incarnation="b"}'
        values: '_x20 1x40'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterIdChanged
        exp_alerts:
          - exp_labels:
              severity: critical
              job: 'raftcluster'
            exp_annotations:
              summary: 'raftcluster was restored, recovered or started without its data'
              runbook: docs/runbooks/RaftClusterIdChanged.md
  - name: RaftClusterIdChanged fires before the first write
    interval: 1m
    input_series:
      - series: 'raftcluster_incarnation_info{job="raftcluster",instance="n1:8001",incarnation="a"}'
        values: '1x10'
      - series: 'raftcluster_revision{job="raftcluster",instance="n1:8001"}'
        values: '9x10 0x50'
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n1:8001"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterIdChanged
        exp_alerts:
          - exp_labels:
              severity: critical
              job: 'raftcluster'
            exp_annotations:
              summary: 'raftcluster was restored, recovered or started without its data'
              runbook: docs/runbooks/RaftClusterIdChanged.md
  - name: RaftClusterIdChanged stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_incarnation_info{job="raftcluster",instance="n1:8001",incarnation="a"}'
        values: '_x10 1x50'
      - series: 'raftcluster_incarnation_info{job="raftcluster",instance="n2:8001",incarnation="a"}'
        values: '_x10 1x5'
      - series: 'raftcluster_revision{job="raftcluster",instance="n1:8001"}'
        values: '0x9 9x50'
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n1:8001"}'
        values: '1x60'
      - series: 'raftcluster_revision{job="raftcluster",instance="n2:8001"}'
        values: '0x60'
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n2:8001"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterIdChanged
        exp_alerts: []
  - name: RaftClusterNodeWithoutAuthentication fires
    interval: 1m
    input_series:
      - series: 'raftcluster_authentication_level{job="raftcluster",instance="n1:8001"}'
        values: '0x60'
      - series: 'raftcluster_authentication_level{job="raftcluster",instance="n2:8001"}'
        values: '2x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterNodeWithoutAuthentication
        exp_alerts:
          - exp_labels:
              severity: critical
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'n1:8001 accepts unauthenticated clients that the other nodes reject'
              runbook: docs/runbooks/RaftClusterNodeWithoutAuthentication.md
  - name: RaftClusterNodeWithoutAuthentication stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_authentication_level{job="raftcluster",instance="n1:8001"}'
        values: '0x60'
      - series: 'raftcluster_authentication_level{job="raftcluster",instance="n2:8001"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterNodeWithoutAuthentication
        exp_alerts: []
  - name: RaftClusterOptionsDiffer fires
    interval: 1m
    input_series:
      - series: 'raftcluster_build_info{job="raftcluster",instance="n1:8001",version="0.9.0"}'
        values: '1x60'
      - series: 'raftcluster_build_info{job="raftcluster",instance="n2:8001",version="0.9.0"}'
        values: '1x60'
      - series: 'raftcluster_options_hash{job="raftcluster",instance="n1:8001"}'
        values: '5x60'
      - series: 'raftcluster_options_hash{job="raftcluster",instance="n2:8001"}'
        values: '6x60'
      - series: 'raftcluster_is_voter{job="raftcluster",instance="n1:8001"}'
        values: '1x60'
      - series: 'raftcluster_is_voter{job="raftcluster",instance="n2:8001"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterOptionsDiffer
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
            exp_annotations:
              summary: 'the voters of raftcluster differ in an option that must be equal'
              runbook: docs/runbooks/RaftClusterOptionsDiffer.md
  - name: RaftClusterOptionsDiffer stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_build_info{job="raftcluster",instance="n1:8001",version="0.9.0"}'
        values: '1x60'
      - series: 'raftcluster_build_info{job="raftcluster",instance="n2:8001",version="0.9.0"}'
        values: '1x60'
      - series: 'raftcluster_build_info{job="raftcluster",instance="n3:8001",version="0.8.0"}'
        values: '1x60'
      - series: 'raftcluster_options_hash{job="raftcluster",instance="n3:8001"}'
        values: '7x60'
      - series: 'raftcluster_is_voter{job="raftcluster",instance="n3:8001"}'
        values: '1x60'
      - series: 'raftcluster_options_hash{job="raftcluster",instance="n1:8001"}'
        values: '5x60'
      - series: 'raftcluster_options_hash{job="raftcluster",instance="n2:8001"}'
        values: '6x60'
      - series: 'raftcluster_is_voter{job="raftcluster",instance="n1:8001"}'
        values: '1x60'
      - series: 'raftcluster_is_voter{job="raftcluster",instance="n2:8001"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterOptionsDiffer
        exp_alerts: []
  - name: RaftClusterCertificateExpired fires
    interval: 1m
    input_series:
      - series: 'raftcluster_certificate_expiry_timestamp_seconds{job="raftcluster",instance="n1:8001"}'
        values: '600x10'
      - series: 'up{job="raftcluster",instance="n1:8001"}'
        values: '1x10 0x50'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterCertificateExpired
        exp_alerts:
          - exp_labels:
              severity: critical
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'the certificate of n1:8001 has expired'
              runbook: docs/runbooks/RaftClusterCertificateExpired.md
  - name: RaftClusterCertificateExpired stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_certificate_expiry_timestamp_seconds{job="raftcluster",instance="n1:8001"}'
        values: '600x10 7776000x50'
      - series: 'up{job="raftcluster",instance="n1:8001"}'
        values: '1x60'
      - series: 'raftcluster_certificate_expiry_timestamp_seconds{job="raftcluster",instance="n2:8001"}'
        values: '600x5'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterCertificateExpired
        exp_alerts: []
  - name: RaftClusterFollowerLagging fires
    interval: 1m
    input_series:
      - series: 'raftcluster_follower_lag_seconds{job="raftcluster",instance="n1:8001",peer="n3"}'
        values: '0x5 0+15x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterFollowerLagging
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              peer: 'n3'
            exp_annotations:
              summary: 'n3 is more than ten seconds of writes behind its leader'
              runbook: docs/runbooks/RaftClusterFollowerLagging.md
  - name: RaftClusterFollowerLagging stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_follower_lag_seconds{job="raftcluster",instance="n1:8001",peer="n3"}'
        values: '2x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterFollowerLagging
        exp_alerts: []
  - name: RaftClusterSlowLogSync fires
    interval: 1m
    input_series:
      - series: 'raftcluster_log_sync_duration_seconds_bucket{job="raftcluster",instance="n1:8001",le="0.1"}'
        values: '0+100x100'
      - series: 'raftcluster_log_sync_duration_seconds_bucket{job="raftcluster",instance="n1:8001",le="0.25"}'
        values: '0+150x100'
      - series: 'raftcluster_log_sync_duration_seconds_bucket{job="raftcluster",instance="n1:8001",le="+Inf"}'
        values: '0+150x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSlowLogSync
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'the p99 fsync latency of the Raft log on n1:8001 is above 100 ms'
              runbook: docs/runbooks/RaftClusterSlowLogSync.md
  - name: RaftClusterSlowLogSync stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_log_sync_duration_seconds_bucket{job="raftcluster",instance="n1:8001",le="0.1"}'
        values: '0+150x100'
      - series: 'raftcluster_log_sync_duration_seconds_bucket{job="raftcluster",instance="n1:8001",le="0.25"}'
        values: '0+150x100'
      - series: 'raftcluster_log_sync_duration_seconds_bucket{job="raftcluster",instance="n1:8001",le="+Inf"}'
        values: '0+150x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSlowLogSync
        exp_alerts: []
  - name: RaftClusterSlowCommits fires
    interval: 1m
    input_series:
      - series: 'raftcluster_commit_duration_seconds_bucket{job="raftcluster",instance="n1:8001",le="0.25"}'
        values: '0+10x100'
      - series: 'raftcluster_commit_duration_seconds_bucket{job="raftcluster",instance="n1:8001",le="1"}'
        values: '0+15x100'
      - series: 'raftcluster_commit_duration_seconds_bucket{job="raftcluster",instance="n1:8001",le="+Inf"}'
        values: '0+15x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSlowCommits
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
            exp_annotations:
              summary: 'the p99 commit latency of raftcluster is above 500 ms'
              runbook: docs/runbooks/RaftClusterSlowCommits.md
  - name: RaftClusterSlowCommits stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_commit_duration_seconds_bucket{job="raftcluster",instance="n1:8001",le="0.25"}'
        values: '0+15x100'
      - series: 'raftcluster_commit_duration_seconds_bucket{job="raftcluster",instance="n1:8001",le="1"}'
        values: '0+15x100'
      - series: 'raftcluster_commit_duration_seconds_bucket{job="raftcluster",instance="n1:8001",le="+Inf"}'
        values: '0+15x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSlowCommits
        exp_alerts: []
  - name: RaftClusterDiskLow fires
    interval: 1m
    input_series:
      - series: 'raftcluster_disk_low{job="raftcluster",instance="n1:8001"}'
        values: '0x5 1x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterDiskLow
        exp_alerts:
          - exp_labels:
              severity: critical
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'free disk space on n1:8001 is below the reserve: only writes that free space are accepted'
              runbook: docs/runbooks/RaftClusterDiskLow.md
  - name: RaftClusterDiskLow stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_disk_low{job="raftcluster",instance="n1:8001"}'
        values: '0x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterDiskLow
        exp_alerts: []
  - name: RaftClusterReplicaDiskFault fires
    interval: 1m
    input_series:
      - series: 'raftcluster_disk_low{job="raftcluster",instance="r1:8001"}'
        values: '1x40'
      - series: 'raftcluster_disk_stalled{job="raftcluster",instance="r2:8001"}'
        values: '1x40'
      - series: 'raftcluster_scrub_damaged{job="raftcluster",instance="r3:8001"}'
        values: '1x40'
      - series: 'raftcluster_disk_low{job="raftcluster",instance="r3:8001"}'
        values: '1x40'
      - series: 'raftcluster_is_replica{job="raftcluster",instance="r1:8001"}'
        values: '1x40'
      - series: 'raftcluster_is_replica{job="raftcluster",instance="r2:8001"}'
        values: '1x40'
      - series: 'raftcluster_is_replica{job="raftcluster",instance="r3:8001"}'
        values: '1x40'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterDiskLow
        exp_alerts: []
      - eval_time: 30m
        alertname: RaftClusterDiskStalled
        exp_alerts: []
      - eval_time: 30m
        alertname: RaftClusterDamaged
        exp_alerts: []
      - eval_time: 30m
        alertname: RaftClusterReplicaDiskFault
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'r1:8001'
            exp_annotations:
              summary: 'the disk of the read replica r1:8001 is almost full, stalled or corrupt'
              runbook: docs/runbooks/RaftClusterReplicaDiskFault.md
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'r2:8001'
            exp_annotations:
              summary: 'the disk of the read replica r2:8001 is almost full, stalled or corrupt'
              runbook: docs/runbooks/RaftClusterReplicaDiskFault.md
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'r3:8001'
            exp_annotations:
              summary: 'the disk of the read replica r3:8001 is almost full, stalled or corrupt'
              runbook: docs/runbooks/RaftClusterReplicaDiskFault.md
  - name: RaftClusterReplicaDiskFault stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_disk_low{job="raftcluster",instance="n1:8001"}'
        values: '1x40'
      - series: 'raftcluster_is_replica{job="raftcluster",instance="n1:8001"}'
        values: '0x40'
      - series: 'raftcluster_disk_low{job="raftcluster",instance="r1:8001"}'
        values: '0x40'
      - series: 'raftcluster_is_replica{job="raftcluster",instance="r1:8001"}'
        values: '1x40'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterReplicaDiskFault
        exp_alerts: []
  - name: RaftClusterDiskFilling fires
    interval: 1m
    input_series:
      - series: 'raftcluster_disk_free_bytes{job="raftcluster",instance="n1:8001"}'
        values: '4000-10x300'
      - series: 'raftcluster_disk_size_bytes{job="raftcluster",instance="n1:8001"}'
        values: '10000x300'
      - series: 'raftcluster_disk_reserve_bytes{job="raftcluster",instance="n1:8001"}'
        values: '1000x300'
      - series: 'raftcluster_disk_working_bytes{job="raftcluster",instance="n1:8001"}'
        values: '0x300'
    alert_rule_test:
      - eval_time: 120m
        alertname: RaftClusterDiskFilling
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'free disk space on n1:8001 will be below the reserve in four hours'
              runbook: docs/runbooks/RaftClusterDiskFilling.md
  - name: RaftClusterDiskFilling stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_disk_free_bytes{job="raftcluster",instance="n1:8001"}'
        values: '4000-1x300'
      - series: 'raftcluster_disk_size_bytes{job="raftcluster",instance="n1:8001"}'
        values: '10000x300'
      - series: 'raftcluster_disk_reserve_bytes{job="raftcluster",instance="n1:8001"}'
        values: '1000x300'
      - series: 'raftcluster_disk_working_bytes{job="raftcluster",instance="n1:8001"}'
        values: '0x300'
    alert_rule_test:
      - eval_time: 120m
        alertname: RaftClusterDiskFilling
        exp_alerts: []
  - name: RaftClusterDiverged fires
    interval: 1m
    input_series:
      - series: 'raftcluster_state_check_hash{job="raftcluster",instance="n1:8001"}'
        values: '7x200'
      - series: 'raftcluster_state_check_hash{job="raftcluster",instance="n2:8001"}'
        values: '7x200'
      - series: 'raftcluster_state_check_hash{job="raftcluster",instance="n3:8001"}'
        values: '7x5 8x200'
      - series: 'raftcluster_state_check_index{job="raftcluster",instance="n1:8001"}'
        values: '1024x200'
      - series: 'raftcluster_state_check_index{job="raftcluster",instance="n2:8001"}'
        values: '1024x200'
      - series: 'raftcluster_state_check_index{job="raftcluster",instance="n3:8001"}'
        values: '1024x200'
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n1:8001"}'
        values: '1x200'
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n2:8001"}'
        values: '0x200'
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n3:8001"}'
        values: '0x200'
    alert_rule_test:
      - eval_time: 10m
        alertname: RaftClusterDiverged
        exp_alerts:
          - exp_labels:
              severity: critical
              job: 'raftcluster'
              instance: 'n3:8001'
            exp_annotations:
              summary: 'n3:8001 has diverged: its rows differ from those of the leader at the same log index'
              runbook: docs/runbooks/RaftClusterDiverged.md
  - name: RaftClusterDiverged stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_state_check_hash{job="raftcluster",instance="n1:8001"}'
        values: '7x200'
      - series: 'raftcluster_state_check_hash{job="raftcluster",instance="n2:8001"}'
        values: '7x200'
      - series: 'raftcluster_state_check_hash{job="raftcluster",instance="n3:8001"}'
        values: '8x200'
      - series: 'raftcluster_state_check_index{job="raftcluster",instance="n1:8001"}'
        values: '1024x200'
      - series: 'raftcluster_state_check_index{job="raftcluster",instance="n2:8001"}'
        values: '1024x200'
      - series: 'raftcluster_state_check_index{job="raftcluster",instance="n3:8001"}'
        values: '2048x200'
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n1:8001"}'
        values: '1x200'
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n2:8001"}'
        values: '0x200'
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n3:8001"}'
        values: '0x200'
    alert_rule_test:
      - eval_time: 10m
        alertname: RaftClusterDiverged
        exp_alerts: []
  # Nodes are scraped at different times, so after a change of leader both the old and the new one seem to lead.
  - name: RaftClusterDiverged stays quiet after a change of leader
    interval: 1m
    input_series:
      - series: 'raftcluster_state_check_hash{job="raftcluster",instance="n1:8001"}'
        values: '9x200'
      - series: 'raftcluster_state_check_hash{job="raftcluster",instance="n2:8001"}'
        values: '7x200'
      - series: 'raftcluster_state_check_hash{job="raftcluster",instance="n3:8001"}'
        values: '7x200'
      - series: 'raftcluster_state_check_index{job="raftcluster",instance="n1:8001"}'
        values: '1024x200'
      - series: 'raftcluster_state_check_index{job="raftcluster",instance="n2:8001"}'
        values: '2048x200'
      - series: 'raftcluster_state_check_index{job="raftcluster",instance="n3:8001"}'
        values: '2048x200'
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n1:8001"}'
        values: '1x200'
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n2:8001"}'
        values: '1x200'
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n3:8001"}'
        values: '0x200'
    alert_rule_test:
      - eval_time: 10m
        alertname: RaftClusterDiverged
        exp_alerts: []
  - name: RaftClusterDiverged fires after a change of leader
    interval: 1m
    input_series:
      - series: 'raftcluster_state_check_hash{job="raftcluster",instance="n1:8001"}'
        values: '9x200'
      - series: 'raftcluster_state_check_hash{job="raftcluster",instance="n2:8001"}'
        values: '7x200'
      - series: 'raftcluster_state_check_hash{job="raftcluster",instance="n3:8001"}'
        values: '9x200'
      - series: 'raftcluster_state_check_index{job="raftcluster",instance="n1:8001"}'
        values: '1024x200'
      - series: 'raftcluster_state_check_index{job="raftcluster",instance="n2:8001"}'
        values: '2048x200'
      - series: 'raftcluster_state_check_index{job="raftcluster",instance="n3:8001"}'
        values: '2048x200'
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n1:8001"}'
        values: '1x200'
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n2:8001"}'
        values: '1x200'
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n3:8001"}'
        values: '0x200'
    alert_rule_test:
      - eval_time: 10m
        alertname: RaftClusterDiverged
        exp_alerts:
          - exp_labels:
              severity: critical
              job: 'raftcluster'
              instance: 'n3:8001'
            exp_annotations:
              summary: 'n3:8001 has diverged: its rows differ from those of the leader at the same log index'
              runbook: docs/runbooks/RaftClusterDiverged.md
  - name: RaftClusterNotCompared fires
    interval: 1m
    input_series:
      - series: 'raftcluster_state_comparisons_total{job="raftcluster",instance="n2:8001"}'
        values: '5x200'
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n2:8001"}'
        values: '0x200'
      - series: 'raftcluster_has_leader{job="raftcluster",instance="n2:8001"}'
        values: '1x200'
    alert_rule_test:
      - eval_time: 60m
        alertname: RaftClusterNotCompared
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n2:8001'
            exp_annotations:
              summary: 'n2:8001 has not compared its rows with its leader''s for ten minutes'
              runbook: docs/runbooks/RaftClusterNotCompared.md
  - name: RaftClusterNotCompared stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_state_comparisons_total{job="raftcluster",instance="n2:8001"}'
        values: '5+60x200'
      - series: 'raftcluster_is_leader{job="raftcluster",instance="n2:8001"}'
        values: '0x200'
      - series: 'raftcluster_has_leader{job="raftcluster",instance="n2:8001"}'
        values: '1x200'
    alert_rule_test:
      - eval_time: 60m
        alertname: RaftClusterNotCompared
        exp_alerts: []
  - name: RaftClusterFeedReaderLagging fires
    interval: 1m
    input_series:
      - series: 'raftcluster_feed_reader_lag_seconds{job="raftcluster",instance="n1:8001"}'
        values: '0x5 0+60x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterFeedReaderLagging
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'a reader of the change feed of n1:8001 is more than a minute behind'
              runbook: docs/runbooks/RaftClusterFeedReaderLagging.md
  - name: RaftClusterFeedReaderLagging stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_feed_reader_lag_seconds{job="raftcluster",instance="n1:8001"}'
        values: '3x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterFeedReaderLagging
        exp_alerts: []
  - name: RaftClusterStaleNode fires
    interval: 1m
    input_series:
      - series: 'raftcluster_staleness_seconds{job="raftcluster",instance="n1:8001"}'
        values: '0x5 30x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterStaleNode
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'n1:8001 may be more than five seconds behind its leader'
              runbook: docs/runbooks/RaftClusterStaleNode.md
  - name: RaftClusterStaleNode stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_staleness_seconds{job="raftcluster",instance="n1:8001"}'
        values: '0.2x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterStaleNode
        exp_alerts: []
  - name: RaftClusterApplyBehind fires
    interval: 1m
    input_series:
      - series: 'raftcluster_commit_index{job="raftcluster",instance="n1:8001"}'
        values: '100000x200'
      - series: 'raftcluster_applied_index{job="raftcluster",instance="n1:8001"}'
        values: '0+10x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterApplyBehind
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'n1:8001 has more than 10,000 committed entries to apply'
              runbook: docs/runbooks/RaftClusterApplyBehind.md
  - name: RaftClusterApplyBehind stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_commit_index{job="raftcluster",instance="n1:8001"}'
        values: '100000x200'
      - series: 'raftcluster_applied_index{job="raftcluster",instance="n1:8001"}'
        values: '99990x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterApplyBehind
        exp_alerts: []
  - name: RaftClusterStoreStalled fires
    interval: 1m
    input_series:
      - series: 'raftcluster_rocksdb_write_stopped{job="raftcluster",instance="n1:8001"}'
        values: '0x5 1x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterStoreStalled
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'RocksDB on n1:8001 is stalling writes'
              runbook: docs/runbooks/RaftClusterStoreStalled.md
  - name: RaftClusterStoreStalled stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_rocksdb_write_stopped{job="raftcluster",instance="n1:8001"}'
        values: '0x200'
      - series: 'raftcluster_rocksdb_delayed_write_rate_bytes{job="raftcluster",instance="n1:8001"}'
        values: '0x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterStoreStalled
        exp_alerts: []
  - name: RaftClusterDamaged fires
    interval: 1m
    input_series:
      - series: 'raftcluster_scrub_damaged{job="raftcluster",instance="n1:8001"}'
        values: '1x200'
    alert_rule_test:
      - eval_time: 60m
        alertname: RaftClusterDamaged
        exp_alerts:
          - exp_labels:
              severity: critical
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'n1:8001 has a corrupt file'
              runbook: docs/runbooks/RaftClusterDamaged.md
  - name: RaftClusterDamaged stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_scrub_damaged{job="raftcluster",instance="n1:8001"}'
        values: '1x10 0x200'
    alert_rule_test:
      - eval_time: 60m
        alertname: RaftClusterDamaged
        exp_alerts: []
  - name: RaftClusterRebuilding fires
    interval: 1m
    input_series:
      - series: 'raftcluster_rebuilding{job="raftcluster",instance="n1:8001"}'
        values: '1x200'
    alert_rule_test:
      - eval_time: 60m
        alertname: RaftClusterRebuilding
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'n1:8001 has been rebuilding its data from the other nodes for half an hour'
              runbook: docs/runbooks/RaftClusterRebuilding.md
  - name: RaftClusterRebuilding stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_rebuilding{job="raftcluster",instance="n1:8001"}'
        values: '1x10 0x200'
    alert_rule_test:
      - eval_time: 60m
        alertname: RaftClusterRebuilding
        exp_alerts: []
  - name: RaftClusterSnapshotFailing fires
    interval: 1m
    input_series:
      - series: 'raftcluster_snapshots_sent_total{job="raftcluster",instance="n1:8001",result="broken"}'
        values: '0+1x100'
      - series: 'raftcluster_snapshots_sent_total{job="raftcluster",instance="n1:8001",result="installed"}'
        values: '0x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSnapshotFailing
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
              result: 'broken'
            exp_annotations:
              summary: 'snapshots of n1:8001 fail to transfer or to install'
              runbook: docs/runbooks/RaftClusterSnapshotFailing.md
  - name: RaftClusterSnapshotFailing stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_snapshots_sent_total{job="raftcluster",instance="n1:8001",result="broken"}'
        values: '0+1x100'
      - series: 'raftcluster_snapshots_sent_total{job="raftcluster",instance="n1:8001",result="installed"}'
        values: '0+1x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSnapshotFailing
        exp_alerts: []
  - name: RaftClusterBackupFailed fires
    interval: 1m
    input_series:
      - series: 'raftcluster_backup_failing{job="raftcluster",instance="n1:8001"}'
        values: '0x5 1x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterBackupFailed
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'backups of n1:8001 fail'
              runbook: docs/runbooks/RaftClusterBackupFailed.md
  - name: RaftClusterBackupFailed stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_backup_failing{job="raftcluster",instance="n1:8001"}'
        values: '0x5 1x2 0x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterBackupFailed
        exp_alerts: []
  - name: RaftClusterBackupTooOld fires
    interval: 1m
    input_series:
      - series: 'raftcluster_backup_interval_seconds{job="raftcluster",instance="n1:8001"}'
        values: '600x200'
      - series: 'raftcluster_backup_last_success_timestamp_seconds{job="raftcluster",instance="n1:8001"}'
        values: '0x200'
    alert_rule_test:
      - eval_time: 90m
        alertname: RaftClusterBackupTooOld
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'the newest backup of n1:8001 is older than twice the backup interval'
              runbook: docs/runbooks/RaftClusterBackupTooOld.md
  - name: RaftClusterBackupTooOld stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_backup_interval_seconds{job="raftcluster",instance="n1:8001"}'
        values: '600x200'
      - series: 'raftcluster_backup_last_success_timestamp_seconds{job="raftcluster",instance="n1:8001"}'
        values: '0+60x200'
    alert_rule_test:
      - eval_time: 90m
        alertname: RaftClusterBackupTooOld
        exp_alerts: []
  - name: RaftClusterArchiveBehind fires
    interval: 1m
    input_series:
      - series: 'raftcluster_archive_interval_seconds{job="raftcluster",instance="n1:8001"}'
        values: '10x60'
      - series: 'raftcluster_archive_lag_seconds{job="raftcluster",instance="n1:8001"}'
        values: '0+60x60'
    alert_rule_test:
      - eval_time: 10m
        alertname: RaftClusterArchiveBehind
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'the archive of n1:8001 is 10m 0s behind'
              runbook: docs/runbooks/RaftClusterArchiveBehind.md
  - name: RaftClusterArchiveBehind stays quiet
    interval: 1m
    # n1 has a short outage, and n2 archives once an hour.
    input_series:
      - series: 'raftcluster_archive_interval_seconds{job="raftcluster",instance="n1:8001"}'
        values: '10x60'
      - series: 'raftcluster_archive_lag_seconds{job="raftcluster",instance="n1:8001"}'
        values: '5x5 60+60x4 5x50'
      - series: 'raftcluster_archive_interval_seconds{job="raftcluster",instance="n2:8001"}'
        values: '3600x60'
      - series: 'raftcluster_archive_lag_seconds{job="raftcluster",instance="n2:8001"}'
        values: '3000+60x60'
    alert_rule_test:
      - eval_time: 10m
        alertname: RaftClusterArchiveBehind
        exp_alerts: []
  - name: RaftClusterCertificateExpires fires
    interval: 1m
    input_series:
      - series: 'raftcluster_certificate_expiry_timestamp_seconds{job="raftcluster",instance="n1:8001"}'
        values: '1200000x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterCertificateExpires
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'the certificate of n1:8001 expires in less than two weeks'
              runbook: docs/runbooks/RaftClusterCertificateExpires.md
  - name: RaftClusterCertificateExpires stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_certificate_expiry_timestamp_seconds{job="raftcluster",instance="n1:8001"}'
        values: '7776000x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterCertificateExpires
        exp_alerts: []
  - name: RaftClusterHighErrorRate fires
    interval: 1m
    input_series:
      - series: 'raftcluster_http_requests_total{job="raftcluster",instance="n1:8001",route="/v1/kv/{key}",method="PUT",code="200"}'
        values: '0+90x100'
      - series: 'raftcluster_http_requests_total{job="raftcluster",instance="n1:8001",route="/v1/kv/{key}",method="PUT",code="503"}'
        values: '0+10x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterHighErrorRate
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
            exp_annotations:
              summary: 'more than one in twenty requests to raftcluster fails'
              runbook: docs/runbooks/RaftClusterHighErrorRate.md
  - name: RaftClusterHighErrorRate stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_http_requests_total{job="raftcluster",instance="n1:8001",route="/v1/kv/{key}",method="PUT",code="200"}'
        values: '0+99x100'
      - series: 'raftcluster_http_requests_total{job="raftcluster",instance="n1:8001",route="/v1/kv/{key}",method="PUT",code="503"}'
        values: '0+1x100'
      - series: 'raftcluster_http_requests_total{job="raftcluster",instance="n1:8001",route="/readyz",method="GET",code="503"}'
        values: '0+90x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterHighErrorRate
        exp_alerts: []
  - name: RaftClusterHighErrorRate fires for etcd's calls
    interval: 1m
    input_series:
      - series: 'raftcluster_etcd_requests_total{job="raftcluster",instance="n1:8001",method="KV/Range",code="OK"}'
        values: '0+90x60'
      - series: 'raftcluster_etcd_requests_total{job="raftcluster",instance="n1:8001",method="KV/Put",code="ResourceExhausted"}'
        values: '0+10x60'
      - series: 'raftcluster_http_requests_total{job="raftcluster",instance="n1:8001",route="/v1/kv/{key}",method="PUT",code="200"}'
        values: '0+9000x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterHighErrorRate
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
            exp_annotations:
              summary: 'more than one in twenty requests to raftcluster fails'
              runbook: docs/runbooks/RaftClusterHighErrorRate.md
  - name: RaftClusterHighErrorRate stays quiet for the limits and waits of etcd's clients
    interval: 1m
    input_series:
      - series: 'raftcluster_etcd_requests_total{job="raftcluster",instance="n1:8001",method="KV/Range",code="OutOfRange"}'
        values: '0+50x60'
      - series: 'raftcluster_etcd_requests_total{job="raftcluster",instance="n1:8001",method="KV/Put",code="ResourceExhausted"}'
        values: '0+50x60'
      - series: 'raftcluster_etcd_limited_requests_total{job="raftcluster",instance="n1:8001"}'
        values: '0+50x60'
      - series: 'raftcluster_etcd_requests_total{job="raftcluster",instance="n1:8001",method="Lock/Lock",code="Unavailable"}'
        values: '0+50x60'
      - series: 'raftcluster_etcd_requests_total{job="raftcluster",instance="n1:8001",method="Watch/Watch",code="DeadlineExceeded"}'
        values: '0+50x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterHighErrorRate
        exp_alerts: []
  - name: RaftClusterDiskStalled fires
    interval: 1m
    input_series:
      - series: 'raftcluster_disk_stalled{job="raftcluster",instance="n1:8001"}'
        values: '1x60'
      - series: 'raftcluster_health_check{job="raftcluster",instance="n1:8001",check="store"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterDiskStalled
        exp_alerts:
          - exp_labels:
              severity: critical
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'the disk of n1:8001 is stalled, or rejects writes'
              runbook: docs/runbooks/RaftClusterDiskStalled.md
  - name: RaftClusterDiskStalled fires by the probe alone
    interval: 1m
    input_series:
      - series: 'raftcluster_health_check{job="raftcluster",instance="n1:8001",check="store"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterDiskStalled
        exp_alerts:
          - exp_labels:
              severity: critical
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'the disk of n1:8001 is stalled, or rejects writes'
              runbook: docs/runbooks/RaftClusterDiskStalled.md
  - name: RaftClusterDiskStalled stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_disk_stalled{job="raftcluster",instance="n1:8001"}'
        values: '0x60'
      - series: 'raftcluster_health_check{job="raftcluster",instance="n1:8001",check="store"}'
        values: '1x60'
      - series: 'raftcluster_health_check{job="raftcluster",instance="n1:8001",check="leader"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterDiskStalled
        exp_alerts: []
  - name: RaftClusterDiskSlow fires
    interval: 1m
    input_series:
      - series: 'raftcluster_disk_slow{job="raftcluster",instance="n1:8001"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterDiskSlow
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'the disk of n1:8001 is much slower than those of the other voters'
              runbook: docs/runbooks/RaftClusterDiskSlow.md
  - name: RaftClusterDiskSlow stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_disk_slow{job="raftcluster",instance="n1:8001"}'
        values: '1x10 0x50'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterDiskSlow
        exp_alerts: []
  - name: RaftClusterClockWrong fires
    interval: 1m
    input_series:
      - series: 'raftcluster_clock_timestamp_seconds{job="raftcluster",instance="n1:8001"}'
        values: '172800+60x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterClockWrong
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'the clock of n1:8001 is more than 15 s from that of Prometheus'
              runbook: docs/runbooks/RaftClusterClockWrong.md
  - name: RaftClusterClockWrong stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_clock_timestamp_seconds{job="raftcluster",instance="n1:8001"}'
        values: '2+60x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterClockWrong
        exp_alerts: []
  - name: RaftClusterRedundancyDegraded fires
    interval: 1m
    input_series:
      - series: 'raftcluster_redundancy_degraded{job="raftcluster",instance="n1:8001"}'
        values: '0x10 1x20'
    alert_rule_test:
      - eval_time: 20m
        alertname: RaftClusterRedundancyDegraded
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'raftcluster lacks a voter or replicas: stop no other node'
              runbook: docs/runbooks/RaftClusterRedundancyDegraded.md
  - name: RaftClusterRedundancyDegraded stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_redundancy_degraded{job="raftcluster",instance="n1:8001"}'
        values: '0x10 1x2 0x2 1x2 0x10'
    alert_rule_test:
      - eval_time: 19m
        alertname: RaftClusterRedundancyDegraded
        exp_alerts: []
  - name: RaftClusterCopyIncomplete fires
    interval: 1m
    input_series:
      - series: 'raftcluster_leaderless_incomplete_tables{job="raftcluster",instance="n1:8001"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterCopyIncomplete
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'n1:8001 has an incomplete replica of a leaderless table'
              runbook: docs/runbooks/RaftClusterCopyIncomplete.md
  - name: RaftClusterCopyIncomplete stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_leaderless_incomplete_tables{job="raftcluster",instance="n1:8001"}'
        values: '0x25 1x10'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterCopyIncomplete
        exp_alerts: []
  - name: RaftClusterRowsSetAside fires
    interval: 1m
    input_series:
      - series: 'raftcluster_leaderless_lost_files{job="raftcluster",instance="n1:8001"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterRowsSetAside
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'n1:8001 has quarantined rows of a leaderless table'
              runbook: docs/runbooks/RaftClusterRowsSetAside.md
  - name: RaftClusterRowsSetAside stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_leaderless_lost_files{job="raftcluster",instance="n1:8001"}'
        values: '1x10 0x25'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterRowsSetAside
        exp_alerts: []
  - name: RaftClusterCopyBehind fires
    interval: 1m
    input_series:
      - series: 'raftcluster_leaderless_waiting_rows{job="raftcluster",instance="n1:8001",peer="n2"}'
        values: '40x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterCopyBehind
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
              peer: 'n2'
            exp_annotations:
              summary: 'n2 does not accept rows of leaderless tables from n1:8001'
              runbook: docs/runbooks/RaftClusterCopyBehind.md
  - name: RaftClusterCopyBehind stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_leaderless_waiting_rows{job="raftcluster",instance="n1:8001",peer="n2"}'
        values: '0x25 40x10'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterCopyBehind
        exp_alerts: []
  - name: RaftClusterInternalErrors fires
    interval: 1m
    input_series:
      - series: 'raftcluster_internal_errors_total{job="raftcluster",instance="n1:8001"}'
        values: '0x5 1x200'
    alert_rule_test:
      - eval_time: 10m
        alertname: RaftClusterInternalErrors
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'n1:8001 has had an internal error, which indicates a bug'
              runbook: docs/runbooks/RaftClusterInternalErrors.md
  - name: RaftClusterInternalErrors stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_internal_errors_total{job="raftcluster",instance="n1:8001"}'
        values: '0x5 1x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterInternalErrors
        exp_alerts: []
  - name: RaftClusterOverloaded fires
    interval: 1m
    input_series:
      - series: 'raftcluster_proposals_total{job="raftcluster",instance="n1:8001",outcome="overloaded"}'
        values: '0x5 0+10x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterOverloaded
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
            exp_annotations:
              summary: 'raftcluster rejects writes because too many are pending'
              runbook: docs/runbooks/RaftClusterOverloaded.md
  - name: RaftClusterOverloaded stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_proposals_total{job="raftcluster",instance="n1:8001",outcome="overloaded"}'
        values: '7x100'
      - series: 'raftcluster_proposals_total{job="raftcluster",instance="n1:8001",outcome="done"}'
        values: '0+100x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterOverloaded
        exp_alerts: []
  - name: RaftClusterIndexFailed fires
    interval: 1m
    input_series:
      - series: 'raftcluster_failed_indexes{job="raftcluster",instance="n1:8001"}'
        values: '0x5 1x20'
    alert_rule_test:
      - eval_time: 15m
        alertname: RaftClusterIndexFailed
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
            exp_annotations:
              summary: 'raftcluster has an index that has failed'
              runbook: docs/runbooks/RaftClusterIndexFailed.md
  - name: RaftClusterIndexFailed stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_failed_indexes{job="raftcluster",instance="n1:8001"}'
        values: '0x12 1x3'
    alert_rule_test:
      - eval_time: 15m
        alertname: RaftClusterIndexFailed
        exp_alerts: []
  - name: RaftClusterIdempotencyKeysFull fires
    interval: 1m
    input_series:
      - series: 'raftcluster_idempotency_keys{job="raftcluster",instance="n1:8001"}'
        values: '100x200'
      - series: 'raftcluster_idempotency_keys_limit{job="raftcluster",instance="n1:8001"}'
        values: '100x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterIdempotencyKeysFull
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'n1:8001 evicts idempotency keys early, so a late retry loses its outcome'
              runbook: docs/runbooks/RaftClusterIdempotencyKeysFull.md
  - name: RaftClusterIdempotencyKeysFull fires at the size limit
    interval: 1m
    input_series:
      - series: 'raftcluster_idempotency_keys_bytes{job="raftcluster",instance="n1:8001"}'
        values: '268435000x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterIdempotencyKeysFull
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
            exp_annotations:
              summary: 'n1:8001 evicts idempotency keys early, so a late retry loses its outcome'
              runbook: docs/runbooks/RaftClusterIdempotencyKeysFull.md
  - name: RaftClusterIdempotencyKeysFull stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_idempotency_keys{job="raftcluster",instance="n1:8001"}'
        values: '50x200'
      - series: 'raftcluster_idempotency_keys_limit{job="raftcluster",instance="n1:8001"}'
        values: '100x200'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterIdempotencyKeysFull
        exp_alerts: []
  - name: RaftClusterSiteLinkWaits fires
    interval: 1m
    input_series:
      - series: 'raftcluster_site_waiting{job="raftcluster",instance="n1:8001",site="us",reason="refused"}'
        values: '1x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSiteLinkWaits
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              site: 'us'
            exp_annotations:
              summary: 'replication to raftcluster from the site us is suspended'
              runbook: docs/runbooks/RaftClusterSiteLinkWaits.md
  - name: RaftClusterSiteLinkWaits stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_site_waiting{job="raftcluster",instance="n1:8001",site="us",reason="refused"}'
        values: '1 stale'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSiteLinkWaits
        exp_alerts: []
  - name: RaftClusterSiteBacklogHigh fires
    interval: 1m
    input_series:
      - series: 'raftcluster_site_backlog_ratio{job="raftcluster",instance="n1:8001",site="us"}'
        values: '0.6x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSiteBacklogHigh
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
              site: 'us'
            exp_annotations:
              summary: 'raftcluster has used half of its replication backlog limit for the site us'
              runbook: docs/runbooks/RaftClusterSiteBacklogHigh.md
  - name: RaftClusterSiteBacklogHigh stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_site_backlog_ratio{job="raftcluster",instance="n1:8001",site="us"}'
        values: '0.4x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSiteBacklogHigh
        exp_alerts: []
  - name: RaftClusterSiteClocksApart fires
    interval: 1m
    input_series:
      - series: 'raftcluster_site_clock_offset_seconds{job="raftcluster",instance="n1:8001",site="us"}'
        values: '-3x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSiteClocksApart
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
              site: 'us'
            exp_annotations:
              summary: 'the clocks of raftcluster and the site us are more than a second apart'
              runbook: docs/runbooks/RaftClusterSiteClocksApart.md
  - name: RaftClusterSiteClocksApart stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_site_clock_offset_seconds{job="raftcluster",instance="n1:8001",site="us"}'
        values: '0.2x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSiteClocksApart
        exp_alerts: []
  - name: RaftClusterSiteRowsAtRisk fires
    interval: 1m
    input_series:
      - series: 'raftcluster_site_warning{job="raftcluster",instance="n1:8001",site="us",kind="set-back"}'
        values: '1x27 stale'
      - series: 'raftcluster_site_warning{job="raftcluster",instance="n2:8001",site="us",kind="set-back"}'
        values: '_x28 1x70'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSiteRowsAtRisk
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              site: 'us'
              kind: 'set-back'
            exp_annotations:
              summary: 'the site us puts shared rows of raftcluster at risk: set-back'
              runbook: docs/runbooks/RaftClusterSiteRowsAtRisk.md
  - name: RaftClusterSiteRowsAtRisk stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_site_warning{job="raftcluster",instance="n1:8001",site="us",kind="set-back"}'
        values: '1x20 stale'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSiteRowsAtRisk
        exp_alerts: []
  - name: RaftClusterSiteBehind fires
    interval: 1m
    input_series:
      - series: 'raftcluster_site_lag_seconds{job="raftcluster",instance="n1:8001",site="us"}'
        values: '0+60x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSiteBehind
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              instance: 'n1:8001'
              site: 'us'
            exp_annotations:
              summary: 'raftcluster has not yet replicated what the site us wrote more than a minute ago'
              runbook: docs/runbooks/RaftClusterSiteBehind.md
  - name: RaftClusterSiteBehind stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_site_lag_seconds{job="raftcluster",instance="n1:8001",site="us"}'
        values: '0 90 0x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSiteBehind
        exp_alerts: []
  - name: RaftClusterConflictsOpen fires
    interval: 1m
    input_series:
      - series: 'raftcluster_conflicts_open{job="raftcluster",instance="n1:8001"}'
        values: '2x200'
      - series: 'raftcluster_conflicts_open{job="raftcluster",instance="n2:8001"}'
        values: '1x200'
    alert_rule_test:
      - eval_time: 90m
        alertname: RaftClusterConflictsOpen
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
            exp_annotations:
              summary: 'rows of raftcluster have had unresolved conflicts for an hour'
              runbook: docs/runbooks/RaftClusterConflictsOpen.md
  - name: RaftClusterConflictsOpen stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_conflicts_open{job="raftcluster",instance="n1:8001"}'
        values: '2x30 0x170'
    alert_rule_test:
      - eval_time: 90m
        alertname: RaftClusterConflictsOpen
        exp_alerts: []
  - name: RaftClusterSubscriptionLagging fires
    interval: 1m
    input_series:
      - series: 'raftcluster_subscription_lag_seconds{job="raftcluster",instance="n1:8001",subscription="jobs"}'
        values: '700x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSubscriptionLagging
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              subscription: 'jobs'
            exp_annotations:
              summary: 'the subscription jobs of raftcluster is more than ten minutes behind'
              runbook: docs/runbooks/RaftClusterSubscriptionLagging.md
  - name: RaftClusterSubscriptionLagging stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_subscription_lag_seconds{job="raftcluster",instance="n1:8001",subscription="jobs"}'
        values: '500x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSubscriptionLagging
        exp_alerts: []
  - name: RaftClusterSubscriptionFailing fires
    interval: 1m
    input_series:
      - series: 'raftcluster_subscription_failing_seconds{job="raftcluster",instance="n1:8001",subscription="jobs"}'
        values: '4000x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSubscriptionFailing
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              subscription: 'jobs'
            exp_annotations:
              summary: 'the subscription jobs of raftcluster has had no successful delivery for an hour'
              runbook: docs/runbooks/RaftClusterSubscriptionFailing.md
  - name: RaftClusterSubscriptionFailing stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_subscription_failing_seconds{job="raftcluster",instance="n1:8001",subscription="jobs"}'
        values: '3000x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSubscriptionFailing
        exp_alerts: []
  - name: RaftClusterSubscriptionHoldEnding fires
    interval: 1m
    input_series:
      - series: 'raftcluster_subscription_hold_ratio{job="raftcluster",instance="n1:8001",subscription="jobs"}'
        values: '0.9x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSubscriptionHoldEnding
        exp_alerts:
          - exp_labels:
              severity: critical
              job: 'raftcluster'
              subscription: 'jobs'
            exp_annotations:
              summary: 'the subscription jobs of raftcluster is about to lose undelivered events to compaction'
              runbook: docs/runbooks/RaftClusterSubscriptionHoldEnding.md
  - name: RaftClusterSubscriptionHoldEnding stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_subscription_hold_ratio{job="raftcluster",instance="n1:8001",subscription="jobs"}'
        values: '0.7x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSubscriptionHoldEnding
        exp_alerts: []
  - name: RaftClusterSubscriptionLost fires
    interval: 1m
    input_series:
      - series: 'raftcluster_subscription_state{job="raftcluster",instance="n1:8001",subscription="jobs",state="lost"}'
        values: '1x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSubscriptionLost
        exp_alerts:
          - exp_labels:
              severity: critical
              job: 'raftcluster'
              subscription: 'jobs'
            exp_annotations:
              summary: 'the subscription jobs of raftcluster has lost the history that it needs, and delivers nothing'
              runbook: docs/runbooks/RaftClusterSubscriptionLost.md
  - name: RaftClusterSubscriptionLost stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_subscription_state{job="raftcluster",instance="n1:8001",subscription="jobs",state="lost"}'
        values: '1 stale'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSubscriptionLost
        exp_alerts: []
  - name: RaftClusterSubscriptionDeadLetters fires
    interval: 1m
    input_series:
      - series: 'raftcluster_subscription_dead_letters{job="raftcluster",instance="n1:8001",subscription="jobs"}'
        values: '2x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSubscriptionDeadLetters
        exp_alerts:
          - exp_labels:
              severity: warning
              job: 'raftcluster'
              subscription: 'jobs'
            exp_annotations:
              summary: 'the subscription jobs of raftcluster has dead letters'
              runbook: docs/runbooks/RaftClusterSubscriptionDeadLetters.md
  - name: RaftClusterSubscriptionDeadLetters stays quiet
    interval: 1m
    input_series:
      - series: 'raftcluster_subscription_dead_letters{job="raftcluster",instance="n1:8001",subscription="jobs"}'
        values: '0x100'
    alert_rule_test:
      - eval_time: 30m
        alertname: RaftClusterSubscriptionDeadLetters
        exp_alerts: []
