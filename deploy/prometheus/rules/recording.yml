# What the alerts and dashboards ask for again and again, worked out once.
groups:
  - name: raftcluster.recording
    rules:
      - record: raftcluster:log_sync_seconds:p99_5m
        expr: 'histogram_quantile(0.99, sum by (job, instance, le) (rate(raftcluster_log_sync_duration_seconds_bucket[5m])))'
      - record: raftcluster:commit_seconds:p99_5m
        expr: 'histogram_quantile(0.99, sum by (job, le) (rate(raftcluster_commit_duration_seconds_bucket[5m])))'
      - record: raftcluster:apply_seconds:p99_5m
        expr: 'histogram_quantile(0.99, sum by (job, instance, le) (rate(raftcluster_apply_duration_seconds_bucket[5m])))'
      - record: raftcluster:http_request_seconds:p99_5m
        expr: 'histogram_quantile(0.99, sum by (job, route, method, le) (rate(raftcluster_http_request_duration_seconds_bucket[5m])))'
      - record: raftcluster:http_requests:rate_5m
        expr: 'sum by (job, route, method, code) (rate(raftcluster_http_requests_total[5m]))'
      - record: raftcluster:http_errors:ratio_5m
        expr: '(sum by (job) (rate(raftcluster_http_requests_total{route=~"/v1/.*",code=~"5.."}[5m])) or 0 * sum by (job) (rate(raftcluster_http_requests_total{route=~"/v1/.*"}[5m]))) / sum by (job) (rate(raftcluster_http_requests_total{route=~"/v1/.*"}[5m]))'
      # A call fails where HTTP has a 5xx. A wait that times out is no failure, and neither is a caller's own limit.
      - record: raftcluster:etcd_errors:ratio_5m
        expr: >-
          clamp_min(
            sum by (job) (
              rate(raftcluster_etcd_requests_total{code=~"ResourceExhausted|Internal|DataLoss"}[5m])
              or rate(raftcluster_etcd_requests_total{code="Unavailable",method!~".*/(Lock|Campaign)"}[5m])
              or rate(raftcluster_etcd_requests_total{code=~"DeadlineExceeded|Unknown",method=~"KV/.*"}[5m])
              or 0 * rate(raftcluster_etcd_requests_total[5m])
              or -rate(raftcluster_etcd_limited_requests_total[5m])
            ), 0
          ) / (sum by (job) (rate(raftcluster_etcd_requests_total[5m])) > 0)
      - record: raftcluster:proposals:rate_5m
        expr: 'sum by (job, outcome) (rate(raftcluster_proposals_total[5m]))'
