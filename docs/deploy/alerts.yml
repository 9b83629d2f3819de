# Generated: make generate
groups:
  - name: sluice
    rules:
      - alert: SluiceDown
        expr: 'up{job="sluice"} == 0'
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The relay is down, unreachable or has a stuck loop."
          description: "up: 1 if the last scrape succeeded."

      - alert: SluiceNotScraped
        expr: 'absent(up{job="sluice"})'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus has no target in the job sluice."
          description: "up: 1 if the last scrape succeeded."

      - alert: SluiceNotReady
        expr: 'sluice_ready == 0'
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The relay is not ready. /readyz on the admin listener says why."
          description: "sluice_ready: 1 if the relay is ready for traffic, otherwise 0."

      - alert: SluiceRestarting
        expr: 'changes(process_start_time_seconds{job="sluice"}[15m]) > 2'
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "The relay keeps restarting."
          description: "process_start_time_seconds: Start time of the process since unix epoch in seconds."

      - alert: SluicePanic
        expr: 'increase(sluice_loop_panics_total[10m]) > 0'
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "Loop {{ $labels.loop }} recovered from a panic. The log has the stack."
          description: "sluice_loop_panics_total: Panics recovered. Each is a bug; please report it."

      - alert: SluiceLoopSaturated
        expr: 'rate(sluice_loop_busy_seconds_total[5m]) > 0.9'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Loop {{ $labels.loop }} is over 90% busy."
          description: "sluice_loop_busy_seconds_total: Time that the loop spent on fan-out, timers, input, and opening and closing connections."

      - alert: SluiceDeliverySlow
        expr: 'rate(sluice_loop_delivery_seconds_sum[5m]) / rate(sluice_loop_delivery_seconds_count[5m]) > 0.5'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Loop {{ $labels.loop }} takes over 0.5 s on average to deliver events."
          description: "sluice_loop_delivery_seconds: Time from the ingest of a pass's oldest event to the pass's last write, without the delay that a subscriber asked for."

      - alert: SluiceConnectionsNearLimit
        expr: 'sluice_connections / sluice_connections_limit > 0.8'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Connections are above 80% of SLUICE_MAX_CONNS."
          description: "sluice_connections: Open client connections. sluice_connections_limit: Maximum client connections (SLUICE_MAX_CONNS, or derived from the descriptor limit)."

      - alert: SluiceDescriptorsNearLimit
        expr: 'sluice_descriptors_open / sluice_descriptors_limit > 0.8'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Open files are above 80% of ulimit -n."
          description: "sluice_descriptors_open: File descriptors in use. sluice_descriptors_limit: Limit on open file descriptors."

      - alert: SluiceAcceptQueueOverflows
        expr: 'increase(sluice_accept_overflows_total[10m]) > 0'
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "New clients had to wait for a full accept queue. Raise net.core.somaxconn."
          description: "sluice_accept_overflows_total: Packets of new connections that Linux dropped because an accept queue was full. Raise net.core.somaxconn."

      - alert: SluiceDrainTooShort
        expr: 'sluice_drain_needed_seconds > sluice_drain_seconds'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A shutdown could not close all connections in time. Raise SLUICE_DRAIN."
          description: "sluice_drain_needed_seconds: Estimate of the least SLUICE_DRAIN with which a shutdown closes the open connections in time. sluice_drain_seconds: Time over which a shutdown spreads its disconnects (SLUICE_DRAIN)."

      - alert: SluiceInputNearLimit
        expr: 'sluice_held_bytes / sluice_held_limit_bytes > 0.8'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Pending input is above 80% of its limit. Posts will get 503."
          description: "sluice_held_bytes: Bytes buffered for incomplete or waiting requests. sluice_held_limit_bytes: Limit of sluice_held_bytes, beyond which posts get 503."

      - alert: SluiceMemoryNearLimit
        expr: 'sluice_memory_needed_bytes / (sluice_memory_limit_bytes > 0) > 0.7'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The relay needs over 70% of its memory limit, and will soon refuse connections. Raise the limit."
          description: "sluice_memory_needed_bytes: sluice_memory_used_bytes less what Go has not yet freed. At 75 % of the limit, memory is short. sluice_memory_limit_bytes: Memory that the relay may use (SLUICE_MEMORY_LIMIT, or the container's limit), or 0 without a limit."

      - alert: SluiceMemoryWasShort
        expr: 'increase(sluice_memory_shortages_total[10m]) > 0'
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "The relay ran short of memory. Raise the limit, or find the slow readers at /consumers on the admin listener."
          description: "sluice_memory_shortages_total: Times that memory has become short."

      - alert: SluiceMemoryShort
        expr: 'sluice_memory_short == 1'
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The relay refuses all new connections for lack of memory. Raise the limit."
          description: "sluice_memory_short: 1 while memory is short, otherwise 0. The relay then disconnects stalled readers. If that does not help, it disconnects slow ones too, and refuses new connections."

      - alert: SluiceFleetHeld
        expr: 'sluice_fleet_held_seconds{for!="history"} > 3'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The fleet {{ $labels.fleet }} keeps being held for {{ $labels.for }}. sluice doctor says what to do."
          description: "sluice_fleet_held_seconds: How long a fleet has been held without a pause. Absent while it is not held."

      - alert: SluiceFleetRefused
        expr: 'rate(sluice_fleet_held_total{for=~"bodies|filters"}[5m]) > 0'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The fleet {{ $labels.fleet }} keeps being refused, because its {{ $labels.for }} fill its share of memory."
          description: "sluice_fleet_held_total: Times that a fleet waited, was trimmed or was refused, because it used most of something that fleets share."

      - alert: SluiceServerErrors
        expr: 'sum without (status) (rate(sluice_http_responses_total{status=~"5..",surface!="admin",route!="/readyz"}[5m])) > 0.05'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Requests to {{ $labels.route }} ({{ $labels.surface }}) keep failing with 5xx."
          description: "sluice_http_responses_total: HTTP responses, counted when they start: a stream as 200, a WebSocket as 101."

      - alert: SluiceUnauthorized
        expr: 'sum without (status) (rate(sluice_http_responses_total{status=~"401|403",route!="other"}[5m])) > 0.1'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Requests to {{ $labels.route }} ({{ $labels.surface }}) keep getting 401 or 403."
          description: "sluice_http_responses_total: HTTP responses, counted when they start: a stream as 200, a WebSocket as 101."

      - alert: SluiceIssuerKeysFailing
        expr: 'sluice_issuer_keys_failing == 1'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The relay cannot load the keys of {{ $labels.issuer }}, so it misses new and withdrawn ones. The log says why."
          description: "sluice_issuer_keys_failing: 1 if the latest attempt to fetch or read an issuer's keys failed, otherwise 0."

      - alert: SluiceReloadFailing
        expr: 'sluice_reload_failing == 1'
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The relay cannot reload its {{ $labels.kind }} and still uses the old file. The log says why."
          description: "sluice_reload_failing: 1 while a changed file of secrets cannot be loaded and its previous contents stay in force, otherwise 0."

      - alert: SluiceCertificateExpiring
        expr: 'sluice_tls_certificate_expiry_timestamp_seconds - time() < clamp_max(sluice_tls_certificate_lifetime_seconds / 4, 14 * 86400)'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The certificate for {{ $labels.name }} is overdue for renewal."
          description: "sluice_tls_certificate_expiry_timestamp_seconds: Unix time at which the certificate in use expires, or 0 while there is none. sluice_tls_certificate_lifetime_seconds: Whole period of validity of the certificate in use."

      - alert: SluiceCertificateInvalid
        expr: 'sluice_tls_certificate_expiry_timestamp_seconds < time()'
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "The certificate for {{ $labels.name }} is missing or has expired. The log says why."
          description: "sluice_tls_certificate_expiry_timestamp_seconds: Unix time at which the certificate in use expires, or 0 while there is none."

      - alert: SluiceHandshakesEvicted
        expr: 'rate(sluice_tls_handshakes_total{result="evicted"}[5m]) > 0'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Unfinished TLS handshakes keep filling their limit. Set SLUICE_MAX_CONNS_PER_IP."
          description: "sluice_tls_handshakes_total: TLS handshakes that ended: completed, failed, timeout, evicted (to make room for others) or plain (the client sent plain HTTP)."

      - alert: SluiceProxyHeadersInvalid
        expr: 'rate(sluice_proxy_protocol_refusals_total{reason="invalid"}[5m]) > 0'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A trusted proxy keeps connecting without a valid PROXY header."
          description: "sluice_proxy_protocol_refusals_total: Connections closed by the PROXY protocol: untrusted (not in SLUICE_TRUSTED_PROXIES), invalid (no valid header) or timeout."

      - alert: SluiceEventsRefused
        expr: 'rate(sluice_refused_events_total[5m]) > 0'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A publisher keeps sending events that are refused. The log names it."
          description: "sluice_refused_events_total: Events refused as invalid or unauthorised, or for exceeding AEP_MAX_BATCH. A refused batch counts once."

      - alert: SluiceEventsShed
        expr: 'rate(sluice_shed_events_total[5m]) > 0'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Slow consumers keep missing events. The admin listener lists them."
          description: "sluice_shed_events_total: Events of severity debug or info dropped for slow consumers, which are notified."

      - alert: SluiceConsumersDisconnected
        expr: 'rate(sluice_cuts_total{reason=~"hard-limit|log-overrun|stalled"}[5m]) > 0'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The relay keeps disconnecting slow consumers ({{ $labels.reason }})."
          description: "sluice_cuts_total: Consumers that the relay disconnected."

      - alert: SluiceFleetsNearLimit
        expr: 'sluice_fleets / sluice_fleets_limit > 0.8'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The relay has over 80% of its fleets. Raise max_fleets in the access file."
          description: "sluice_fleets: Fleets that are in use, or that the access file names. sluice_fleets_limit: Maximum number of fleets: max_fleets in the access file."

      - alert: SluiceFleetsFull
        expr: 'increase(sluice_fleets_refused_total[10m]) > 0'
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "New fleets are refused. Raise max_fleets in the access file."
          description: "sluice_fleets_refused_total: Requests refused because their fleet would exceed max_fleets."

      - alert: SluiceFleetWithheld
        expr: 'sluice_fleets_withheld > 0'
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "A fleet gets 503, because the relay has missed its erasure. Run sluice doctor."
          description: "sluice_fleets_withheld: Fleets that get 503, because this node may hold data from before their name was erased."

      - alert: SluiceActiveSessionsEvicted
        expr: 'increase(sluice_sessions_returned_total[10m]) > 0'
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "Sessions are evicted while still in use."
          description: "sluice_sessions_returned_total: Evicted sessions that were written again. If it grows, raise AEP_MAX_SESSIONS."

      - alert: SluiceCommitsSlow
        expr: 'rate(sluice_store_commit_seconds_total[5m]) / rate(sluice_store_commits_total[5m]) > 0.5'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Commits of the {{ $labels.store }} store take over 0.5 s on average."
          description: "sluice_store_commit_seconds_total: Time that a store spent in commits. sluice_store_commits_total: Commits of a store: sync, aepws, firehose or history."

      - alert: SluiceHistoryStalled
        expr: 'sluice_history_stalled_seconds > 12'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The history cannot be written. Check the disk or NATS."
          description: "sluice_history_stalled_seconds: How long the current append has been waiting."

      - alert: SluiceHistoryDamaged
        expr: 'increase(sluice_history_damaged_batches_total[10m]) > 0'
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "Part of the history is unreadable."
          description: "sluice_history_damaged_batches_total: Unreadable batches that were skipped. Their events are lost."

      - alert: SluiceHistoryDropsEarly
        expr: 'increase(sluice_history_dropped_early_events_total[10m]) > 0'
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "The history drops events before their age. Raise SLUICE_HISTORY, limit the largest writer, or lower SLUICE_HISTORY_AGE."
          description: "sluice_history_dropped_early_events_total: About how many events the history dropped for space before SLUICE_HISTORY_AGE. The log names the largest writer."

      - alert: SluiceCheckpointFailing
        expr: 'rate(sluice_checkpoint_failures_total[5m]) > 0'
        for: 6m
        labels:
          severity: warning
        annotations:
          summary: "The relay keeps failing to save its checkpoint. The log says why."
          description: "sluice_checkpoint_failures_total: Saves of the checkpoint that failed. The history is trimmed anyway."

      - alert: SluiceCheckpointOvertaken
        expr: 'sluice_checkpoint_overtaken == 1'
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "A restart would lose questions and usage. Keep the relay running, and let it save: the log says what fails."
          description: "sluice_checkpoint_overtaken: 1 while the history has dropped events that no checkpoint covers, so that a restart would lose their questions and usage, otherwise 0."

      - alert: SluiceNodeIsolated
        expr: 'sluice_cluster_silence_seconds > 12'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The node has lost contact with NATS."
          description: "sluice_cluster_silence_seconds: Time since this node's heartbeat last came back from NATS. At 6 s it refuses commands, at 12 s it is unready."

      - alert: SluiceBucketMissing
        expr: 'sluice_cluster_bucket_missing == 1'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The node has no bucket in NATS for the totals of usage. The log says why."
          description: "sluice_cluster_bucket_missing: 1 while this node has no key-value bucket for the totals of usage, otherwise 0."

      - alert: SluiceBucketFull
        expr: 'sluice_cluster_bucket_full == 1'
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The bucket for the totals of usage is full. Give it more room in NATS."
          description: "sluice_cluster_bucket_full: 1 if NATS had no room for this node's latest save of the totals of usage, otherwise 0."

      - alert: SluiceAEPWSStoreFailing
        expr: 'increase(sluice_aepws_failed_total[10m]) > 0'
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "The aepws store is failing. Check the disk."
          description: "sluice_aepws_failed_total: Requests that failed with a disk or database error."

      - alert: SluiceDeadLetters
        expr: 'increase(sluice_aepws_dead_letters_total[10m]) > 0'
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "Subscribers of aepws do not acknowledge events."
          description: "sluice_aepws_dead_letters_total: Dead letters stored."

      - alert: SluiceSyncStoreFailing
        expr: 'increase(sluice_sync_refused_total{reason="internal"}[10m]) > 0'
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "The sync store is failing. Check the disk."
          description: "sluice_sync_refused_total: Requests refused, by error code: for example busy (the disk or the writer is behind), relay_full or internal (a disk error)."

      - alert: SluiceSyncFull
        expr: 'increase(sluice_sync_refused_total{reason="relay_full"}[10m]) > 0'
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "The sync store is full."
          description: "sluice_sync_refused_total: Requests refused, by error code: for example busy (the disk or the writer is behind), relay_full or internal (a disk error)."

      - alert: SluiceFirehoseStoreFailing
        expr: 'increase(sluice_firehose_upstream_write_failures_total[10m]) > 0'
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "The firehose cannot save its state."
          description: "sluice_firehose_upstream_write_failures_total: Failed saves of upstream cursors and repository state. The relay retries; check the disk."

      - alert: SluiceUpstreamDown
        expr: 'sluice_firehose_upstream_connected == 0'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The firehose is not connected to {{ $labels.host }}."
          description: "sluice_firehose_upstream_connected: 1 while the host is connected, otherwise 0. Reported for the first 100 hosts."
