# Prometheus rules for `perjury watch --metrics`, scraped as the job perjury-watch.
groups:
  - name: perjury-watch
    interval: 10s
    rules:
      - alert: KafkaRecordsLost
        # A counter would miss a loss that is found before the first scrape.
        expr: time() - max_over_time(perjury_watch_last_loss_timestamp_seconds[1h]) < 3600
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.cluster }} has lost acknowledged records"
      - alert: KafkaOffsetsLost
        expr: time() - max_over_time(perjury_watch_last_offset_loss_timestamp_seconds[1h]) < 3600
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.cluster }} has lost committed offsets"
      - alert: KafkaSettingWeakened
        expr: increase(perjury_watch_incidents_total{kind="setting"}[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "A setting of {{ $labels.cluster }} now removes more records or promises less"
      - alert: KafkaRecordsDuplicated
        expr: sum by (cluster) (increase(perjury_watch_records_duplicated_total[1h])) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.cluster }} has duplicated records"
      - alert: KafkaWritesStopped
        expr: perjury_watch_write_wait_seconds > 60
        labels: { severity: critical }
        annotations:
          summary: "A partition of broker {{ $labels.broker }} in {{ $labels.cluster }} accepts no writes"
      - alert: KafkaCommitsStopped
        expr: perjury_watch_commit_wait_seconds > 60
        labels: { severity: critical }
        annotations:
          summary: "A coordinator of {{ $labels.cluster }} commits no {{ $labels.kind }}"
      - alert: KafkaUnderReplicated
        expr: perjury_watch_under_replicated_partitions > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.cluster }} has under-replicated partitions"
      - alert: KafkaBrokerAway
        expr: perjury_watch_broker_up == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Broker {{ $labels.broker }} of {{ $labels.cluster }} does not answer"
      - alert: PerjuryWatchNotChecking
        expr: time() - perjury_watch_last_read_timestamp_seconds > 300 or up{job="perjury-watch"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not read its records back, so a loss would go unnoticed"
      - alert: PerjuryWatchRunNotValid
        expr: increase(perjury_watch_runs_total{verdict!="valid"}[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "A run on {{ $labels.cluster }} was {{ $labels.verdict }}: read its report"
      - alert: PerjuryWatchGone
        # Without a pod there is no target, and so no `up`. With several canaries, repeat this rule with the label `cluster` of each.
        expr: absent(perjury_watch_runs_total)
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "No canary reports, so a loss would go unnoticed"
