# Alerts for Fairlead. Load them with rule_files in prometheus.yml. What each means, and what to do, is behind its
# runbook_url. Thresholds are starting points: change those that say how old or how many to what your work needs.
#
#   critical   somebody has to look now: work stands still, or may be lost
#   warning    somebody should look today
#   info       worth knowing; wake nobody
#
# fairlead.rules.test.yaml has a series that fires each one, and one that must not: promtool test rules runs it.
groups:
  - name: fairlead-agent
    rules:
      - alert: FairleadAgentDown
        # Pods that were deleted are no targets any more, and do not count.
        expr: up == 0 and on (job, instance) last_over_time(fairlead_info[1h])
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The agent at {{ $labels.instance }} does not answer
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadagentdown
      - alert: FairleadBrokerDisconnected
        expr: fairlead_broker_connected == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The agent at {{ $labels.instance }} has no connection to NATS
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadbrokerdisconnected
      - alert: FairleadBrokerFlapping
        expr: increase(fairlead_broker_reconnects_total[15m]) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The agent at {{ $labels.instance }} connected to NATS {{ $value | humanize }} times in 15 minutes
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadbrokerflapping
      - alert: FairleadNotReady
        expr: fairlead_ready == 0 and fairlead_broker_connected == 1 and fairlead_draining == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The agent at {{ $labels.instance }} is connected and not ready
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadnotready
      - alert: FairleadDrainHangs
        expr: fairlead_draining == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The agent at {{ $labels.instance }} has been draining for 10 minutes
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleaddrainhangs
      - alert: FairleadWarnings
        expr: fairlead_warnings > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The status of the agent at {{ $labels.instance }} has {{ $value }} warnings
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadwarnings
      - alert: FairleadReloadRefused
        expr: increase(fairlead_reloads_total{result="refused"}[30m]) > 0 unless on (job, instance) increase(fairlead_reloads_total{result="applied"}[30m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The agent at {{ $labels.instance }} refused its new configuration and still uses the old one
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadreloadrefused
      - alert: FairleadOutboxFails
        expr: fairlead_outbox_working == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The agent at {{ $labels.instance }} cannot use the database of its outbox
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadoutboxfails
      - alert: FairleadOutboxStuck
        # Every agent measures the same table.
        expr: max by (job, namespace) (fairlead_outbox_oldest_age_seconds) >= 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A row of the outbox has waited {{ $value | humanizeDuration }} to become a job
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadoutboxstuck
      - alert: FairleadSamplesFail
        expr: increase(fairlead_sample_failures_total[10m]) > 3 and on (job, instance) fairlead_broker_connected == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The agent at {{ $labels.instance }} cannot measure the backlog of its queues
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadsamplesfail

  - name: fairlead-queues
    rules:
      - alert: FairleadQueueCannotServe
        # The range bridges gaps between retries. A queue that agents know but have no figures for counts as without a leader.
        expr: |
          max by (job, namespace, queue, reason) (max_over_time(fairlead_queue_problem{reason!="store_full"}[1m])) > 0
          or on (job, namespace, queue) label_replace(
            max by (job, namespace, queue) (fairlead_paused) unless max by (job, namespace, queue) (fairlead_waiting_messages),
            "reason", "no_leader", "", ""
          )
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: Queue {{ $labels.queue }} cannot serve, {{ $labels.reason }}
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadqueuecannotserve
      - alert: FairleadNATSFull
        # All queues share the store, and so one alert. The range bridges the moments in which a write fits.
        expr: max by (job, namespace) (max_over_time(fairlead_queue_problem{reason="store_full"}[1m])) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: NATS is full, and stores nothing. Give it more storage
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadnatsfull
      - alert: FairleadReplicaUnhealthy
        # One server holds replicas of many queues, so they share one alert. The range bridges a change of leader.
        expr: max by (job, namespace, state) (max_over_time(fairlead_unhealthy_replicas[1m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A NATS replica is {{ $labels.state }}
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadreplicaunhealthy
      - alert: FairleadQueueStuck
        # Nothing is taken: apps that are only slow have something in flight. Paused and capped jobs are not runnable.
        expr: |
          max by (job, namespace, queue) (sum by (job, namespace, instance, queue) (fairlead_runnable_messages)) > 0
          and max by (job, namespace, queue) (sum by (job, namespace, instance, queue) (fairlead_in_flight_messages)) == 0
          unless sum by (job, namespace, queue) (increase(fairlead_delivered_total[10m])) > 0
          unless max by (job, namespace, queue) (fairlead_paused) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} jobs wait in queue {{ $labels.queue }}, and none is running"
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadqueuestuck
      - alert: FairleadAppsHang
        # A long job is healthy while it stays within its lease and its timeout. Hung handlers either ignore
        # the order to stop, or lose job after job and settle none.
        expr: |
          sum by (job, namespace, instance, queue) (fairlead_overdue_messages) > 0
          or (
            sum by (job, namespace, instance, queue) (increase(fairlead_settled_total{result=~"timeout|expired"}[15m])) > 2
            unless sum by (job, namespace, instance, queue) (increase(fairlead_settled_total{result=~"ack|nack|reject|snooze"}[15m])) > 0
          )
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Handlers of queue {{ $labels.queue }} at {{ $labels.instance }} hang
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadappshang
      - alert: FairleadMessagesOld
        expr: max by (job, namespace, queue, priority) (fairlead_oldest_age_seconds) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The oldest job of level {{ $labels.priority }} in queue {{ $labels.queue }} is {{ $value | humanizeDuration }} old
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadmessagesold
      - alert: FairleadQueueNearlyFull
        expr: |
          max by (job, namespace, queue) (fairlead_stored_messages) / max by (job, namespace, queue) (fairlead_limit_messages) > 0.8
          or max by (job, namespace, queue) (fairlead_stored_bytes) / max by (job, namespace, queue) (fairlead_limit_bytes) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Queue {{ $labels.queue }} is {{ $value | humanizePercentage }} full
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadqueuenearlyfull
      - alert: FairleadTenantAtShare
        # A tenant dips below its share whenever some of its jobs end. The range bridges those gaps.
        expr: max by (job, namespace, queue, store) (max_over_time(fairlead_tenants_at_share[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A tenant holds its share of the store {{ $labels.store }}. Run fairlead queues {{ $labels.queue }} to see who, and what to do
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadtenantatshare
      - alert: FairleadStorageStopsJobs
        # A job starts whenever another one ends. The range bridges those gaps.
        expr: max by (job, namespace, queue, store) (max_over_time(fairlead_storage_stopped[1m])) > 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: Jobs do not start, because the store {{ $labels.store }} is full. Run fairlead queues {{ $labels.queue }} to see what to do
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadstoragestopsjobs
      - alert: FairleadLeaderMemoryLow
        # The range keeps the alert firing while a killed leader is replaced.
        expr: max by (job, namespace, queue) (max_over_time(fairlead_leader_memory_needed_bytes[5m])) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The leader of queue {{ $labels.queue }} is near its memory limit. Its agents need {{ $value | humanize1024 }}B
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadleadermemorylow
      - alert: FairleadPublishesRefused
        # A refusal at a share affects only one tenant, and FairleadTenantAtShare reports it.
        expr: sum by (job, namespace, queue, reason) (increase(fairlead_refused_total{reason!="share"}[5m])) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Queue {{ $labels.queue }} refuses jobs, {{ $labels.reason }}
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadpublishesrefused
      - alert: FairleadScheduleTicksFail
        expr: sum by (job, namespace, queue) (increase(fairlead_schedule_ticks_total{result="failed"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A schedule of queue {{ $labels.queue }} cannot publish its job
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadscheduleticksfail
      - alert: FairleadScheduleTicksSkipped
        # One skip is enough, because it can be the only tick of the day.
        expr: sum by (job, namespace, queue) (increase(fairlead_schedule_ticks_total{result="skipped"}[1h])) > 0
        for: 5m
        labels: {severity: info}
        annotations:
          summary: A schedule of queue {{ $labels.queue }} skipped a tick behind an unfinished job
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadscheduleticksskipped
      - alert: FairleadMessagesEvicted
        expr: sum by (job, namespace, queue, priority) (increase(fairlead_evicted_total[15m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The full ring {{ $labels.queue }} dropped {{ $value | humanize }} jobs of level {{ $labels.priority }} in 15 minutes
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadmessagesevicted
      - alert: FairleadMessagesExpired
        expr: sum by (job, namespace, queue, priority) (increase(fairlead_expired_total[15m])) > 0
        for: 5m
        labels: {severity: info}
        annotations:
          summary: In queue {{ $labels.queue }}, {{ $value | humanize }} jobs of level {{ $labels.priority }} expired before they ran in 15 minutes
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadmessagesexpired
      - alert: FairleadPaused
        expr: max by (job, namespace, queue) (fairlead_paused) == 1
        for: 4h
        labels: {severity: info}
        annotations:
          summary: Queue {{ $labels.queue }} has been paused for four hours
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadpaused
      - alert: FairleadKindPaused
        # The series has a gap while the queue cannot be sampled, which must not restart the four hours.
        expr: max by (job, namespace, queue, kind) (max_over_time(fairlead_kind_paused[5m])) == 1
        for: 4h
        labels: {severity: info}
        annotations:
          summary: Kind {{ $labels.kind }} of queue {{ $labels.queue }} has been paused for four hours
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadkindpaused
      - alert: FairleadUnusableMetadata
        expr: sum by (job, namespace) (increase(fairlead_unusable_weights_total[15m])) > 0
        for: 1m
        labels: {severity: info}
        annotations:
          summary: Plain NATS publishers send jobs with an invalid weight
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadunusablemetadata

  - name: fairlead-work
    rules:
      - alert: FairleadDeliveriesFail
        expr: |
          sum by (job, namespace, queue) (rate(fairlead_settled_total{result=~"nack|reject|timeout|expired|session_lost"}[10m]))
          / sum by (job, namespace, queue) (rate(fairlead_settled_total[10m])) > 0.2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the deliveries of queue {{ $labels.queue }} fail"
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleaddeliveriesfail
      - alert: FairleadKindFails
        # Three failures without a success, in an hour or, for a rarer kind, in a day. The bound allows for extrapolation.
        expr: |
          (sum by (job, namespace, queue, kind) (increase(fairlead_kind_settled_total{result=~"nack|reject|timeout|expired|session_lost"}[1h])) > 2.5
          unless sum by (job, namespace, queue, kind) (increase(fairlead_kind_settled_total{result="ack"}[1h])) > 0)
          or (sum by (job, namespace, queue, kind) (increase(fairlead_kind_settled_total{result=~"nack|reject|timeout|expired|session_lost"}[1d])) > 2.5
          unless sum by (job, namespace, queue, kind) (increase(fairlead_kind_settled_total{result="ack"}[1d])) > 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Every job of kind {{ $labels.kind }} in queue {{ $labels.queue }} fails
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadkindfails
      - alert: FairleadCapsuleFailing
        # A run of bad jobs also sets the flag at a healthy worker, for up to five minutes. So the failures must go on.
        expr: |
          fairlead_capsule_failing == 1
          unless on (job, instance) sum by (job, instance) (increase(fairlead_settled_total{result=~"nack|reject|timeout|expired|session_lost"}[3m])) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Capsule {{ $labels.capsule }} at {{ $labels.instance }} fails every job
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadcapsulefailing
      - alert: FairleadLeasesExpire
        expr: sum by (job, namespace, queue) (increase(fairlead_settled_total{result="expired"}[15m])) > 3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Handlers of queue {{ $labels.queue }} take longer than their lease, {{ $value | humanize }} times in 15 minutes
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadleasesexpire
      - alert: FairleadDeadLetters
        expr: sum by (job, namespace, queue, reason) (increase(fairlead_dead_total{reason!="evicted"}[15m])) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Jobs of queue {{ $labels.queue }} became dead letters, {{ $labels.reason }}
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleaddeadletters
      - alert: FairleadFailedJobsWait
        expr: max by (job, namespace, queue) (fairlead_failed_jobs_waiting) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanize }} failed jobs stay in queue {{ $labels.queue }}, because its dead letters have no room'
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadfailedjobswait
      - alert: FairleadMessagesDropped
        expr: sum by (job, namespace, queue, reason) (increase(fairlead_dropped_total{reason!="evicted"}[15m])) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Jobs of queue {{ $labels.queue }} failed permanently and were not kept, {{ $labels.reason }}
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadmessagesdropped
      - alert: FairleadBurialsFail
        expr: increase(fairlead_burial_failures_total[10m]) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The agent at {{ $labels.instance }} cannot move jobs to the dead letters
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadburialsfail
      - alert: FairleadSettlementsUnavailable
        expr: increase(fairlead_unavailable_settlements_total[5m]) > 0 and on (job, instance) fairlead_broker_connected == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: NATS does not confirm the settlements of the agent at {{ $labels.instance }}
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadsettlementsunavailable
      - alert: FairleadDamagedPayloads
        expr: increase(fairlead_damaged_payloads_total[15m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The agent at {{ $labels.instance }} got payloads that cannot be decompressed
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleaddamagedpayloads
      - alert: FairleadJobsLost
        expr: max by (job, namespace, queue) (fairlead_lost_jobs) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Queue {{ $labels.queue }} has lost {{ $value }} jobs
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadjobslost
      - alert: FairleadStoreLost
        # The range keeps the alert through a restart of the agents, which forget the loss.
        expr: max by (job, namespace) (max_over_time(fairlead_store_lost[1h])) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: NATS has come back without its data
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadstorelost

  - name: fairlead-fairness
    rules:
      - alert: FairleadQuietTenantsWait
        # While a noisy neighbour is there, those with little waiting should hardly notice it.
        expr: |
          histogram_quantile(0.95, sum by (job, namespace, queue, le) (rate(fairlead_wait_seconds_bucket{tenants="quiet"}[10m]))) > 5
          and
          histogram_quantile(0.95, sum by (job, namespace, queue, le) (rate(fairlead_wait_seconds_bucket{tenants="quiet"}[10m])))
          >= histogram_quantile(0.5, sum by (job, namespace, queue, le) (rate(fairlead_wait_seconds_bucket{tenants="noisy"}[10m])))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Quiet tenants of queue {{ $labels.queue }} wait {{ $value | humanizeDuration }}, as long as noisy ones
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadquiettenantswait
      - alert: FairleadEmptyPulls
        expr: |
          sum by (job, namespace, queue) (rate(fairlead_empty_takes_total[10m]))
          / sum by (job, namespace, queue) (rate(fairlead_takes_total[10m])) > 0.5
          and sum by (job, namespace, queue) (rate(fairlead_takes_total[10m])) > 20
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to the leader of queue {{ $labels.queue }} return no job"
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleademptypulls

  - name: fairlead-leases
    rules:
      - alert: FairleadNoActiveConsumer
        expr: |
          max by (job, namespace, queue) (fairlead_lease_state{state=~"holder|handing_over"}) == 0
          and max by (job, namespace, queue) (sum by (job, namespace, instance, queue) (fairlead_runnable_messages)) > 0
          unless max by (job, namespace, queue) (fairlead_paused) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Jobs wait in queue {{ $labels.queue }}, and nobody is its active consumer
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadnoactiveconsumer
      - alert: FairleadTwoHolders
        # Scrapes of two agents are not of one moment, so a takeover can look like this for an interval.
        expr: sum by (job, namespace, queue) (fairlead_lease_state{state=~"holder|handing_over"}) > 1
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} capsules say that they are the active consumer of queue {{ $labels.queue }}"
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadtwoholders
      - alert: FairleadLeaseFlapping
        expr: max by (job, namespace, queue) (changes(fairlead_lease_fence[15m])) > 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The active consumer of queue {{ $labels.queue }} changed {{ $value }} times in 15 minutes
          runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadleaseflapping
