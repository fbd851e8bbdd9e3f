# Every alert fires on a series that calls for it, and on no healthy one: promtool test rules fairlead.rules.test.yaml
rule_files: [fairlead.rules.yaml]
evaluation_interval: 1m
tests:
  - name: all is well, under load
    interval: 1m
    input_series:
      - {series: 'up{job="fairlead",instance="a:9464"}', values: '1x360'}
      - {series: 'fairlead_info{job="fairlead",instance="a:9464",version="1"}', values: '1x360'}
      - {series: 'fairlead_broker_connected{job="fairlead",instance="a:9464"}', values: '1x360'}
      - {series: 'fairlead_broker_reconnects_total{job="fairlead",instance="a:9464"}', values: '1x360'}
      - {series: 'fairlead_ready{job="fairlead",instance="a:9464"}', values: '1x360'}
      - {series: 'fairlead_draining{job="fairlead",instance="a:9464"}', values: '0x360'}
      - {series: 'fairlead_warnings{job="fairlead",instance="a:9464"}', values: '0x360'}
      - {series: 'fairlead_unhealthy_replicas{job="fairlead",instance="a:9464",queue="jobs",state="down"}', values: '0x360'}
      - {series: 'fairlead_unhealthy_replicas{job="fairlead",instance="a:9464",queue="jobs",state="behind"}', values: '0x360'}
      - {series: 'fairlead_reloads_total{job="fairlead",instance="a:9464",result="refused"}', values: '0x360'}
      - {series: 'fairlead_reloads_total{job="fairlead",instance="a:9464",result="applied"}', values: '2x360'}
      - {series: 'fairlead_sample_failures_total{job="fairlead",instance="a:9464"}', values: '0x360'}
      - {series: 'fairlead_waiting_messages{job="fairlead",instance="a:9464",queue="jobs",priority="0"}', values: '40x360'}
      - {series: 'fairlead_in_flight_messages{job="fairlead",instance="a:9464",queue="jobs",priority="0"}', values: '10x360'}
      - {series: 'fairlead_delivered_total{job="fairlead",instance="a:9464",queue="jobs",priority="0"}', values: '0+600x360'}
      - {series: 'fairlead_paused{job="fairlead",instance="a:9464",queue="jobs"}', values: '0x360'}
      - {series: 'fairlead_capsule_in_flight_messages{job="fairlead",instance="a:9464",capsule="main"}', values: '10x360'}
      - {series: 'fairlead_capsule_concurrency{job="fairlead",instance="a:9464",capsule="main"}', values: '10x360'}
      - {series: 'fairlead_settled_total{job="fairlead",instance="a:9464",queue="jobs",result="ack"}', values: '0+595x360'}
      - {series: 'fairlead_settled_total{job="fairlead",instance="a:9464",queue="jobs",result="nack"}', values: '0+5x360'}
      - {series: 'fairlead_settled_total{job="fairlead",instance="a:9464",queue="jobs",result="expired"}', values: '0x360'}
      - {series: 'fairlead_oldest_age_seconds{job="fairlead",instance="a:9464",queue="jobs",priority="0"}', values: '30x360'}
      - {series: 'fairlead_stored_messages{job="fairlead",instance="a:9464",queue="jobs"}', values: '50x360'}
      - {series: 'fairlead_limit_messages{job="fairlead",instance="a:9464",queue="jobs"}', values: '1000x360'}
      - {series: 'fairlead_stored_bytes{job="fairlead",instance="a:9464",queue="jobs"}', values: '5000x360'}
      - {series: 'fairlead_limit_bytes{job="fairlead",instance="a:9464",queue="jobs"}', values: '100000x360'}
      - {series: 'fairlead_refused_total{job="fairlead",instance="a:9464",queue="jobs",reason="max_messages"}', values: '3x360'}
      - {series: 'fairlead_evicted_total{job="fairlead",instance="a:9464",queue="jobs",priority="0"}', values: '3x360'}
      - {series: 'fairlead_expired_total{job="fairlead",instance="a:9464",queue="jobs",priority="0"}', values: '3x360'}
      - {series: 'fairlead_unusable_weights_total{job="fairlead",instance="a:9464"}', values: '3x360'}
      - {series: 'fairlead_dead_total{job="fairlead",instance="a:9464",queue="jobs",reason="rejected"}', values: '3x360'}
      - {series: 'fairlead_dropped_total{job="fairlead",instance="a:9464",queue="jobs",reason="rejected"}', values: '3x360'}
      - {series: 'fairlead_burial_failures_total{job="fairlead",instance="a:9464"}', values: '3x360'}
      - {series: 'fairlead_unavailable_settlements_total{job="fairlead",instance="a:9464"}', values: '3x360'}
      - {series: 'fairlead_damaged_payloads_total{job="fairlead",instance="a:9464"}', values: '3x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="quiet",le="0.1"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="quiet",le="1"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="quiet",le="5"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="quiet",le="60"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="quiet",le="+Inf"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="noisy",le="0.1"}', values: '0+0x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="noisy",le="1"}', values: '0+0x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="noisy",le="5"}', values: '0+0x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="noisy",le="60"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="noisy",le="+Inf"}', values: '0+100x360'}
      - {series: 'fairlead_empty_takes_total{job="fairlead",instance="a:9464",queue="jobs"}', values: '0+60x360'}
      - {series: 'fairlead_takes_total{job="fairlead",instance="a:9464",queue="jobs"}', values: '0+3000x360'}
      - {series: 'fairlead_lease_state{job="fairlead",instance="a:9464",capsule="main",queue="one",state="holder"}', values: '1x360'}
      - {series: 'fairlead_lease_state{job="fairlead",instance="b:9464",capsule="main",queue="one",state="holder"}', values: '0x360'}
      - {series: 'fairlead_lease_state{job="fairlead",instance="b:9464",capsule="main",queue="one",state="standby"}', values: '1x360'}
      - {series: 'fairlead_lease_fence{job="fairlead",instance="a:9464",capsule="main",queue="one"}', values: '17x360'}
      - {series: 'fairlead_waiting_messages{job="fairlead",instance="a:9464",queue="one",priority="0"}', values: '5x360'}
    alert_rule_test:
      - {eval_time: 6h, alertname: FairleadAgentDown, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadBrokerDisconnected, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadBrokerFlapping, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadNotReady, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadDrainHangs, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadWarnings, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadReloadRefused, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadSamplesFail, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadQueueStuck, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadAppsHang, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadMessagesOld, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadQueueNearlyFull, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadPublishesRefused, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadScheduleTicksFail, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadScheduleTicksSkipped, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadMessagesEvicted, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadMessagesExpired, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadPaused, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadUnusableMetadata, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadDeliveriesFail, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadLeasesExpire, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadDeadLetters, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadFailedJobsWait, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadMessagesDropped, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadBurialsFail, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadSettlementsUnavailable, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadDamagedPayloads, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadJobsLost, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadQuietTenantsWait, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadEmptyPulls, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadNoActiveConsumer, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadTwoHolders, exp_alerts: []}
      - {eval_time: 6h, alertname: FairleadLeaseFlapping, exp_alerts: []}
  - name: FairleadAgentDown
    interval: 1m
    input_series:
      - {series: 'up{job="fairlead",instance="a:9464"}', values: '1x5 0x360'}
      - {series: 'fairlead_info{job="fairlead",instance="a:9464",version="1"}', values: '1x5'}
      - {series: 'up{job="fairlead",instance="db:5432"}', values: '0x360'}
    alert_rule_test:
      - {eval_time: 9m, alertname: FairleadAgentDown, exp_alerts: []}
      - eval_time: 12m
        alertname: FairleadAgentDown
        exp_alerts:
          - {exp_labels: {severity: "critical", job: "fairlead", instance: "a:9464"}, exp_annotations: {summary: 'The agent at a:9464 does not answer', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadagentdown'}}
  - name: FairleadBrokerDisconnected
    interval: 1m
    input_series:
      - {series: 'fairlead_broker_connected{job="fairlead",instance="a:9464"}', values: '1x5 0x360'}
      - {series: 'fairlead_broker_connected{job="fairlead",instance="b:9464"}', values: '1x5 0x0 1x360'}
    alert_rule_test:
      - {eval_time: 5m, alertname: FairleadBrokerDisconnected, exp_alerts: []}
      - eval_time: 8m
        alertname: FairleadBrokerDisconnected
        exp_alerts:
          - {exp_labels: {severity: "critical", job: "fairlead", instance: "a:9464"}, exp_annotations: {summary: 'The agent at a:9464 has no connection to NATS', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadbrokerdisconnected'}}
  - name: FairleadBrokerFlapping
    interval: 1m
    input_series:
      - {series: 'fairlead_broker_reconnects_total{job="fairlead",instance="a:9464"}', values: '0+1x360'}
      - {series: 'fairlead_broker_reconnects_total{job="fairlead",instance="b:9464"}', values: '0x9 1x360'}
    alert_rule_test:
      - eval_time: 30m
        alertname: FairleadBrokerFlapping
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", instance: "a:9464"}, exp_annotations: {summary: 'The agent at a:9464 connected to NATS 15 times in 15 minutes', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadbrokerflapping'}}
  - name: FairleadNotReady
    interval: 1m
    input_series:
      - {series: 'fairlead_ready{job="fairlead",instance="a:9464"}', values: '0x60'}
      - {series: 'fairlead_broker_connected{job="fairlead",instance="a:9464"}', values: '1x60'}
      - {series: 'fairlead_draining{job="fairlead",instance="a:9464"}', values: '0x60'}
      - {series: 'fairlead_ready{job="fairlead",instance="b:9464"}', values: '0x60'}
      - {series: 'fairlead_broker_connected{job="fairlead",instance="b:9464"}', values: '1x60'}
      - {series: 'fairlead_draining{job="fairlead",instance="b:9464"}', values: '1x60'}
      - {series: 'fairlead_ready{job="fairlead",instance="c:9464"}', values: '0x60'}
      - {series: 'fairlead_broker_connected{job="fairlead",instance="c:9464"}', values: '0x60'}
      - {series: 'fairlead_draining{job="fairlead",instance="c:9464"}', values: '0x60'}
    alert_rule_test:
      - {eval_time: 4m, alertname: FairleadNotReady, exp_alerts: []}
      - eval_time: 6m
        alertname: FairleadNotReady
        exp_alerts:
          - {exp_labels: {severity: "critical", job: "fairlead", instance: "a:9464"}, exp_annotations: {summary: 'The agent at a:9464 is connected and not ready', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadnotready'}}
  - name: FairleadDrainHangs
    interval: 1m
    input_series:
      - {series: 'fairlead_draining{job="fairlead",instance="a:9464"}', values: '1x60'}
      - {series: 'fairlead_draining{job="fairlead",instance="b:9464"}', values: '1x3'}
    alert_rule_test:
      - {eval_time: 9m, alertname: FairleadDrainHangs, exp_alerts: []}
      - eval_time: 11m
        alertname: FairleadDrainHangs
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", instance: "a:9464"}, exp_annotations: {summary: 'The agent at a:9464 has been draining for 10 minutes', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleaddrainhangs'}}
  - name: FairleadWarnings
    interval: 1m
    input_series:
      - {series: 'fairlead_warnings{job="fairlead",instance="a:9464"}', values: '2x60'}
      - {series: 'fairlead_warnings{job="fairlead",instance="b:9464"}', values: '1x10 0x60'}
    alert_rule_test:
      - {eval_time: 14m, alertname: FairleadWarnings, exp_alerts: []}
      - eval_time: 20m
        alertname: FairleadWarnings
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", instance: "a:9464"}, exp_annotations: {summary: 'The status of the agent at a:9464 has 2 warnings', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadwarnings'}}
  - name: FairleadReloadRefused
    interval: 1m
    input_series:
      - {series: 'fairlead_reloads_total{job="fairlead",instance="a:9464",result="refused"}', values: '0x3 1x60'}
      - {series: 'fairlead_reloads_total{job="fairlead",instance="a:9464",result="applied"}', values: '0x60'}
      - {series: 'fairlead_reloads_total{job="fairlead",instance="b:9464",result="refused"}', values: '0x3 1x60'}
      - {series: 'fairlead_reloads_total{job="fairlead",instance="b:9464",result="applied"}', values: '0x6 1x60'}
    alert_rule_test:
      - {eval_time: 3m, alertname: FairleadReloadRefused, exp_alerts: []}
      - eval_time: 10m
        alertname: FairleadReloadRefused
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", instance: "a:9464", result: "refused"}, exp_annotations: {summary: 'The agent at a:9464 refused its new configuration and still uses the old one', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadreloadrefused'}}
  - name: FairleadOutboxFails
    interval: 1m
    input_series:
      - {series: 'fairlead_outbox_working{job="fairlead",instance="a:9464"}', values: '1x3 0x60'}
      - {series: 'fairlead_outbox_working{job="fairlead",instance="b:9464"}', values: '1x3 0x3 1x60'}
    alert_rule_test:
      - {eval_time: 8m, alertname: FairleadOutboxFails, exp_alerts: []}
      - eval_time: 10m
        alertname: FairleadOutboxFails
        exp_alerts:
          - {exp_labels: {severity: "critical", job: "fairlead", instance: "a:9464"}, exp_annotations: {summary: 'The agent at a:9464 cannot use the database of its outbox', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadoutboxfails'}}
  - name: FairleadOutboxStuck
    interval: 1m
    input_series:
      - {series: 'fairlead_outbox_oldest_age_seconds{job="fairlead",instance="a:9464"}', values: '0+60x60'}
      - {series: 'fairlead_outbox_oldest_age_seconds{job="fairlead",instance="b:9464"}', values: '0+60x60'}
    alert_rule_test:
      - {eval_time: 5m, alertname: FairleadOutboxStuck, exp_alerts: []}
      - eval_time: 7m
        alertname: FairleadOutboxStuck
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead"}, exp_annotations: {summary: 'A row of the outbox has waited 7m 0s to become a job', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadoutboxstuck'}}
  - name: FairleadSamplesFail
    interval: 1m
    input_series:
      - {series: 'fairlead_sample_failures_total{job="fairlead",instance="a:9464"}', values: '0+4x60'}
      - {series: 'fairlead_broker_connected{job="fairlead",instance="a:9464"}', values: '1x60'}
      - {series: 'fairlead_sample_failures_total{job="fairlead",instance="b:9464"}', values: '0+4x60'}
      - {series: 'fairlead_broker_connected{job="fairlead",instance="b:9464"}', values: '0x60'}
    alert_rule_test:
      - eval_time: 30m
        alertname: FairleadSamplesFail
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", instance: "a:9464"}, exp_annotations: {summary: 'The agent at a:9464 cannot measure the backlog of its queues', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadsamplesfail'}}
  - name: FairleadQueueStuck
    interval: 1m
    input_series:
      - {series: 'fairlead_runnable_messages{job="fairlead",instance="a:9464",queue="stuck",priority="0"}', values: '7x60'}
      - {series: 'fairlead_in_flight_messages{job="fairlead",instance="a:9464",queue="stuck",priority="0"}', values: '0x60'}
      - {series: 'fairlead_delivered_total{job="fairlead",instance="a:9464",queue="stuck",priority="0"}', values: '9x60'}
      - {series: 'fairlead_paused{job="fairlead",instance="a:9464",queue="stuck"}', values: '0x60'}
      - {series: 'fairlead_runnable_messages{job="fairlead",instance="a:9464",queue="paused",priority="0"}', values: '7x60'}
      - {series: 'fairlead_in_flight_messages{job="fairlead",instance="a:9464",queue="paused",priority="0"}', values: '0x60'}
      - {series: 'fairlead_delivered_total{job="fairlead",instance="a:9464",queue="paused",priority="0"}', values: '9x60'}
      - {series: 'fairlead_paused{job="fairlead",instance="a:9464",queue="paused"}', values: '1x60'}
      - {series: 'fairlead_runnable_messages{job="fairlead",instance="a:9464",queue="slow",priority="0"}', values: '7x60'}
      - {series: 'fairlead_in_flight_messages{job="fairlead",instance="a:9464",queue="slow",priority="0"}', values: '1x60'}
      - {series: 'fairlead_delivered_total{job="fairlead",instance="a:9464",queue="slow",priority="0"}', values: '9x60'}
      - {series: 'fairlead_paused{job="fairlead",instance="a:9464",queue="slow"}', values: '0x60'}
      - {series: 'fairlead_runnable_messages{job="fairlead",instance="a:9464",queue="idle",priority="0"}', values: '0x60'}
      - {series: 'fairlead_in_flight_messages{job="fairlead",instance="a:9464",queue="idle",priority="0"}', values: '0x60'}
      - {series: 'fairlead_delivered_total{job="fairlead",instance="a:9464",queue="idle",priority="0"}', values: '9x60'}
      - {series: 'fairlead_paused{job="fairlead",instance="a:9464",queue="idle"}', values: '0x60'}
      - {series: 'fairlead_runnable_messages{job="fairlead",instance="a:9464",queue="busy",priority="0"}', values: '7x60'}
      - {series: 'fairlead_in_flight_messages{job="fairlead",instance="a:9464",queue="busy",priority="0"}', values: '0x60'}
      - {series: 'fairlead_delivered_total{job="fairlead",instance="a:9464",queue="busy",priority="0"}', values: '0+1x60'}
      - {series: 'fairlead_paused{job="fairlead",instance="a:9464",queue="busy"}', values: '0x60'}
    alert_rule_test:
      - {eval_time: 4m, alertname: FairleadQueueStuck, exp_alerts: []}
      - eval_time: 20m
        alertname: FairleadQueueStuck
        exp_alerts:
          - {exp_labels: {severity: "critical", job: "fairlead", queue: "stuck"}, exp_annotations: {summary: '7 jobs wait in queue stuck, and none is running', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadqueuestuck'}}
  - name: FairleadQueueStuck goes by what could run
    interval: 1m
    input_series:
      - {series: 'fairlead_waiting_messages{job="fairlead",instance="a:9464",queue="held",priority="0"}', values: '7x60'}
      - {series: 'fairlead_waiting_messages{job="fairlead",instance="b:9464",queue="held",priority="0"}', values: '7x60'}
      - {series: 'fairlead_runnable_messages{job="fairlead",instance="a:9464",queue="held",priority="0"}', values: '0x60'}
      - {series: 'fairlead_in_flight_messages{job="fairlead",instance="a:9464",queue="held",priority="0"}', values: '0x60'}
      - {series: 'fairlead_waiting_messages{job="fairlead",instance="a:9464",queue="unserved",priority="0"}', values: '7x60'}
      - {series: 'fairlead_waiting_messages{job="fairlead",instance="b:9464",queue="unserved",priority="0"}', values: '7x60'}
      - {series: 'fairlead_runnable_messages{job="fairlead",instance="a:9464",queue="unserved",priority="0"}', values: '3x60'}
      - {series: 'fairlead_in_flight_messages{job="fairlead",instance="a:9464",queue="unserved",priority="0"}', values: '0x60'}
      - {series: 'fairlead_delivered_total{job="fairlead",instance="a:9464",queue="held",priority="0"}', values: '9x60'}
    alert_rule_test:
      - {eval_time: 2m, alertname: FairleadQueueStuck, exp_alerts: []}
      - eval_time: 25m
        alertname: FairleadQueueStuck
        exp_alerts:
          - {exp_labels: {severity: "critical", job: "fairlead", queue: "unserved"}, exp_annotations: {summary: '3 jobs wait in queue unserved, and none is running', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadqueuestuck'}}
  - name: FairleadQueueCannotServe
    interval: 1m
    input_series:
      - {series: 'fairlead_queue_problem{job="fairlead",instance="a:9464",queue="new",reason="not_set_up"}', values: '1x60'}
      - {series: 'fairlead_queue_problem{job="fairlead",instance="a:9464",queue="new",reason="store_full"}', values: '1x60'}
      - {series: 'fairlead_paused{job="fairlead",instance="a:9464",queue="new"}', values: '0x60'}
      - {series: 'fairlead_paused{job="fairlead",instance="b:9464",queue="silent"}', values: '0x60'}
      - {series: 'fairlead_paused{job="fairlead",instance="a:9464",queue="failover"}', values: '0x60'}
      - {series: 'fairlead_waiting_messages{job="fairlead",instance="a:9464",queue="failover",priority="0"}', values: '0x60'}
      - {series: 'fairlead_queue_problem{job="fairlead",instance="a:9464",queue="failover",reason="no_leader"}', values: '_x24 1 1'}
    alert_rule_test:
      - {eval_time: 2m, alertname: FairleadQueueCannotServe, exp_alerts: []}
      - eval_time: 25m
        alertname: FairleadQueueCannotServe
        exp_alerts:
          - {exp_labels: {severity: "critical", job: "fairlead", queue: "new", reason: "not_set_up"}, exp_annotations: {summary: 'Queue new cannot serve, not_set_up', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadqueuecannotserve'}}
          - {exp_labels: {severity: "critical", job: "fairlead", queue: "silent", reason: "no_leader"}, exp_annotations: {summary: 'Queue silent cannot serve, no_leader', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadqueuecannotserve'}}
  - name: FairleadNATSFull
    interval: 1m
    input_series:
      - {series: 'fairlead_queue_problem{job="fairlead",instance="a:9464",queue="jobs",reason="store_full"}', values: '1x60'}
      - {series: 'fairlead_queue_problem{job="fairlead",instance="b:9464",queue="mails",reason="store_full"}', values: '1x60'}
      - {series: 'fairlead_queue_problem{job="leaderless",instance="c:9464",queue="jobs",reason="no_leader"}', values: '1x60'}
      - {series: 'fairlead_queue_problem{job="briefly",instance="d:9464",queue="jobs",reason="store_full"}', values: '_x24 1 1'}
    alert_rule_test:
      - {eval_time: 1m, alertname: FairleadNATSFull, exp_alerts: []}
      - eval_time: 25m
        alertname: FairleadNATSFull
        exp_alerts:
          - {exp_labels: {severity: "critical", job: "fairlead"}, exp_annotations: {summary: 'NATS is full, and stores nothing. Give it more storage', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadnatsfull'}}
  - name: FairleadAppsHang
    interval: 1m
    input_series:
      - {series: 'fairlead_capsule_in_flight_messages{job="fairlead",instance="b:9464",capsule="long"}', values: '10x60'}
      - {series: 'fairlead_capsule_concurrency{job="fairlead",instance="b:9464",capsule="long"}', values: '10x60'}
      - {series: 'fairlead_settled_total{job="fairlead",instance="b:9464",queue="long",result="ack"}', values: '9x60'}
      - {series: 'fairlead_overdue_messages{job="fairlead",instance="b:9464",queue="long"}', values: '0x60'}
      - {series: 'fairlead_overdue_messages{job="fairlead",instance="a:9464",queue="overdue"}', values: '1x60'}
      - {series: 'fairlead_settled_total{job="fairlead",instance="a:9464",queue="frozen",result="expired"}', values: '0+1x60'}
      - {series: 'fairlead_settled_total{job="fairlead",instance="a:9464",queue="busy",result="timeout"}', values: '0+1x60'}
      - {series: 'fairlead_settled_total{job="fairlead",instance="a:9464",queue="busy",result="ack"}', values: '0+50x60'}
      - {series: 'fairlead_settled_total{job="fairlead",instance="a:9464",queue="once",result="timeout"}', values: '0x15 1x45'}
    alert_rule_test:
      - {eval_time: 2m, alertname: FairleadAppsHang, exp_alerts: []}
      - eval_time: 25m
        alertname: FairleadAppsHang
        exp_alerts:
          - {exp_labels: {severity: "critical", job: "fairlead", instance: "a:9464", queue: "overdue"}, exp_annotations: {summary: 'Handlers of queue overdue at a:9464 hang', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadappshang'}}
          - {exp_labels: {severity: "critical", job: "fairlead", instance: "a:9464", queue: "frozen"}, exp_annotations: {summary: 'Handlers of queue frozen at a:9464 hang', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadappshang'}}
  - name: FairleadMessagesOld
    interval: 1m
    input_series:
      - {series: 'fairlead_oldest_age_seconds{job="fairlead",instance="a:9464",queue="jobs",priority="2"}', values: '0+60x60'}
      - {series: 'fairlead_oldest_age_seconds{job="fairlead",instance="a:9464",queue="jobs",priority="0"}', values: '899x60'}
    alert_rule_test:
      - {eval_time: 15m, alertname: FairleadMessagesOld, exp_alerts: []}
      - eval_time: 30m
        alertname: FairleadMessagesOld
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", queue: "jobs", priority: "2"}, exp_annotations: {summary: 'The oldest job of level 2 in queue jobs is 30m 0s old', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadmessagesold'}}
  - name: FairleadQueueNearlyFull
    interval: 1m
    input_series:
      - {series: 'fairlead_stored_messages{job="fairlead",instance="a:9464",queue="jobs"}', values: '900x60'}
      - {series: 'fairlead_limit_messages{job="fairlead",instance="a:9464",queue="jobs"}', values: '1000x60'}
      - {series: 'fairlead_stored_messages{job="fairlead",instance="a:9464",queue="unlimited"}', values: '900x60'}
      - {series: 'fairlead_stored_bytes{job="fairlead",instance="a:9464",queue="other"}', values: '79x60'}
      - {series: 'fairlead_limit_bytes{job="fairlead",instance="a:9464",queue="other"}', values: '100x60'}
    alert_rule_test:
      - {eval_time: 4m, alertname: FairleadQueueNearlyFull, exp_alerts: []}
      - eval_time: 6m
        alertname: FairleadQueueNearlyFull
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", queue: "jobs"}, exp_annotations: {summary: 'Queue jobs is 90% full', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadqueuenearlyfull'}}
  - name: FairleadQueueNearlyFull by bytes
    interval: 1m
    input_series:
      - {series: 'fairlead_stored_bytes{job="fairlead",instance="a:9464",queue="jobs"}', values: '81x60'}
      - {series: 'fairlead_limit_bytes{job="fairlead",instance="a:9464",queue="jobs"}', values: '100x60'}
    alert_rule_test:
      - eval_time: 6m
        alertname: FairleadQueueNearlyFull
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", queue: "jobs"}, exp_annotations: {summary: 'Queue jobs is 81% full', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadqueuenearlyfull'}}
  - name: FairleadPublishesRefused
    interval: 1m
    input_series:
      - {series: 'fairlead_refused_total{job="fairlead",instance="a:9464",queue="jobs",reason="max_messages"}', values: '0x5 2+0x60'}
      - {series: 'fairlead_refused_total{job="fairlead",instance="a:9464",queue="jobs",reason="share"}', values: '0+9x60'}
      - {series: 'fairlead_refused_total{job="fairlead",instance="a:9464",queue="jobs",reason="max_bytes"}', values: '0x60'}
    alert_rule_test:
      - {eval_time: 5m, alertname: FairleadPublishesRefused, exp_alerts: []}
      - eval_time: 9m
        alertname: FairleadPublishesRefused
        exp_alerts:
          - {exp_labels: {severity: "critical", job: "fairlead", queue: "jobs", reason: "max_messages"}, exp_annotations: {summary: 'Queue jobs refuses jobs, max_messages', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadpublishesrefused'}}
  - name: FairleadScheduleTicksFail
    interval: 1m
    input_series:
      - {series: 'fairlead_schedule_ticks_total{job="fairlead",instance="a:9464",queue="jobs",result="failed"}', values: '0+1x60'}
      - {series: 'fairlead_schedule_ticks_total{job="fairlead",instance="a:9464",queue="mail",result="failed"}', values: '0 3x60'}
      - {series: 'fairlead_schedule_ticks_total{job="fairlead",instance="a:9464",queue="mail",result="skipped"}', values: '0+1x60'}
    alert_rule_test:
      - {eval_time: 5m, alertname: FairleadScheduleTicksFail, exp_alerts: []}
      - eval_time: 15m
        alertname: FairleadScheduleTicksFail
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", queue: "jobs"}, exp_annotations: {summary: 'A schedule of queue jobs cannot publish its job', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadscheduleticksfail'}}
  - name: FairleadScheduleTicksSkipped
    interval: 1m
    input_series:
      - {series: 'fairlead_schedule_ticks_total{job="fairlead",instance="a:9464",queue="jobs",result="skipped"}', values: '0x5 1x60'}
      - {series: 'fairlead_schedule_ticks_total{job="fairlead",instance="a:9464",queue="mail",result="published"}', values: '0+1x60'}
    alert_rule_test:
      - {eval_time: 5m, alertname: FairleadScheduleTicksSkipped, exp_alerts: []}
      - eval_time: 15m
        alertname: FairleadScheduleTicksSkipped
        exp_alerts:
          - {exp_labels: {severity: "info", job: "fairlead", queue: "jobs"}, exp_annotations: {summary: 'A schedule of queue jobs skipped a tick behind an unfinished job', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadscheduleticksskipped'}}
  - name: FairleadMessagesEvicted
    interval: 1m
    input_series:
      - {series: 'fairlead_evicted_total{job="fairlead",instance="a:9464",queue="jobs",priority="2"}', values: '0+1x60'}
      - {series: 'fairlead_evicted_total{job="fairlead",instance="a:9464",queue="jobs",priority="1"}', values: '8x60'}
    alert_rule_test:
      - eval_time: 30m
        alertname: FairleadMessagesEvicted
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", queue: "jobs", priority: "2"}, exp_annotations: {summary: 'The full ring jobs dropped 15 jobs of level 2 in 15 minutes', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadmessagesevicted'}}
  - name: FairleadMessagesExpired
    interval: 1m
    input_series:
      - {series: 'fairlead_expired_total{job="fairlead",instance="a:9464",queue="jobs",priority="1"}', values: '0+2x60'}
      - {series: 'fairlead_expired_total{job="fairlead",instance="a:9464",queue="jobs",priority="0"}', values: '8x60'}
    alert_rule_test:
      - eval_time: 30m
        alertname: FairleadMessagesExpired
        exp_alerts:
          - {exp_labels: {severity: "info", job: "fairlead", queue: "jobs", priority: "1"}, exp_annotations: {summary: 'In queue jobs, 30 jobs of level 1 expired before they ran in 15 minutes', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadmessagesexpired'}}
  - name: FairleadPaused
    interval: 1m
    input_series:
      - {series: 'fairlead_paused{job="fairlead",instance="a:9464",queue="jobs"}', values: '1x300'}
      - {series: 'fairlead_paused{job="fairlead",instance="b:9464",queue="jobs"}', values: '1x300'}
      - {series: 'fairlead_paused{job="fairlead",instance="a:9464",queue="other"}', values: '1x60 0x300'}
    alert_rule_test:
      - {eval_time: 239m, alertname: FairleadPaused, exp_alerts: []}
      - eval_time: 241m
        alertname: FairleadPaused
        exp_alerts:
          - {exp_labels: {severity: "info", job: "fairlead", queue: "jobs"}, exp_annotations: {summary: 'Queue jobs has been paused for four hours', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadpaused'}}
  - name: FairleadUnusableMetadata
    interval: 1m
    input_series:
      - {series: 'fairlead_unusable_weights_total{job="fairlead",instance="a:9464"}', values: '0x5 1x60'}
      - {series: 'fairlead_unusable_weights_total{job="fairlead",instance="b:9464"}', values: '0x60'}
    alert_rule_test:
      - {eval_time: 5m, alertname: FairleadUnusableMetadata, exp_alerts: []}
      - eval_time: 10m
        alertname: FairleadUnusableMetadata
        exp_alerts:
          - {exp_labels: {severity: "info", job: "fairlead"}, exp_annotations: {summary: 'Plain NATS publishers send jobs with an invalid weight', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadunusablemetadata'}}
  - name: FairleadDeliveriesFail
    interval: 1m
    input_series:
      - {series: 'fairlead_settled_total{job="fairlead",instance="a:9464",queue="jobs",result="ack"}', values: '0+60x60'}
      - {series: 'fairlead_settled_total{job="fairlead",instance="a:9464",queue="jobs",result="nack"}', values: '0+30x60'}
      - {series: 'fairlead_settled_total{job="fairlead",instance="a:9464",queue="jobs",result="expired"}', values: '0+10x60'}
      - {series: 'fairlead_settled_total{job="fairlead",instance="a:9464",queue="other",result="ack"}', values: '0+81x60'}
      - {series: 'fairlead_settled_total{job="fairlead",instance="a:9464",queue="other",result="nack"}', values: '0+19x60'}
      - {series: 'fairlead_settled_total{job="fairlead",instance="a:9464",queue="other",result="drained"}', values: '0+99x60'}
    alert_rule_test:
      - eval_time: 30m
        alertname: FairleadDeliveriesFail
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", queue: "jobs"}, exp_annotations: {summary: '40% of the deliveries of queue jobs fail', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleaddeliveriesfail'}}
  - name: FairleadKindFails
    interval: 1m
    input_series:
      - {series: 'fairlead_kind_settled_total{job="fairlead",instance="a:9464",queue="jobs",kind="rare",result="reject"}', values: '0x59 1x59 2x59 3x59'}
      - {series: 'fairlead_kind_settled_total{job="fairlead",instance="a:9464",queue="jobs",kind="broken",result="nack"}', values: '0x99 0+1x140'}
      - {series: 'fairlead_kind_settled_total{job="fairlead",instance="a:9464",queue="jobs",kind="broken",result="ack"}', values: '0+1x99 99x140'}
      - {series: 'fairlead_kind_settled_total{job="fairlead",instance="a:9464",queue="jobs",kind="flaky",result="nack"}', values: '0+1x240'}
      - {series: 'fairlead_kind_settled_total{job="fairlead",instance="a:9464",queue="jobs",kind="flaky",result="ack"}', values: '0+9x240'}
    alert_rule_test:
      - {eval_time: 2h, alertname: FairleadKindFails, exp_alerts: []}
      - eval_time: 200m
        alertname: FairleadKindFails
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", queue: "jobs", kind: "broken"}, exp_annotations: {summary: 'Every job of kind broken in queue jobs fails', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadkindfails'}}
          - {exp_labels: {severity: "warning", job: "fairlead", queue: "jobs", kind: "rare"}, exp_annotations: {summary: 'Every job of kind rare in queue jobs fails', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadkindfails'}}
  - name: FairleadKindPaused
    interval: 1m
    input_series:
      - {series: 'fairlead_kind_paused{job="fairlead",instance="a:9464",queue="jobs",kind="mail"}', values: '1x100 stale 1x200'}
      - {series: 'fairlead_kind_paused{job="fairlead",instance="a:9464",queue="jobs",kind="sms"}', values: '1x100 stale'}
    alert_rule_test:
      - {eval_time: 3h, alertname: FairleadKindPaused, exp_alerts: []}
      - eval_time: 250m
        alertname: FairleadKindPaused
        exp_alerts:
          - {exp_labels: {severity: "info", job: "fairlead", queue: "jobs", kind: "mail"}, exp_annotations: {summary: 'Kind mail of queue jobs has been paused for four hours', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadkindpaused'}}
  - name: FairleadCapsuleFailing
    interval: 1m
    input_series:
      - {series: 'fairlead_capsule_failing{job="fairlead",instance="a:9464",capsule="main"}', values: '1x10'}
      - {series: 'fairlead_capsule_failing{job="fairlead",instance="b:9464",capsule="main"}', values: '1 1 1 0 1 1 1 0 1 1 1'}
      - {series: 'fairlead_settled_total{job="fairlead",instance="a:9464",queue="jobs",result="nack"}', values: '0+60x10'}
      - {series: 'fairlead_capsule_failing{job="fairlead",instance="c:9464",capsule="main"}', values: '0x4 1x5'}
      - {series: 'fairlead_settled_total{job="fairlead",instance="c:9464",queue="jobs",result="nack"}', values: '0x4 30 75x4'}
    alert_rule_test:
      - {eval_time: 4m, alertname: FairleadCapsuleFailing, exp_alerts: []}
      - eval_time: 10m
        alertname: FairleadCapsuleFailing
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", instance: "a:9464", capsule: "main"}, exp_annotations: {summary: 'Capsule main at a:9464 fails every job', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadcapsulefailing'}}
  - name: FairleadLeasesExpire
    interval: 1m
    input_series:
      - {series: 'fairlead_settled_total{job="fairlead",instance="a:9464",queue="jobs",result="expired"}', values: '0+1x60'}
      - {series: 'fairlead_settled_total{job="fairlead",instance="a:9464",queue="other",result="expired"}', values: '0x9 1x60'}
    alert_rule_test:
      - eval_time: 30m
        alertname: FairleadLeasesExpire
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", queue: "jobs"}, exp_annotations: {summary: 'Handlers of queue jobs take longer than their lease, 15 times in 15 minutes', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadleasesexpire'}}
  - name: FairleadDeadLetters
    interval: 1m
    input_series:
      - {series: 'fairlead_dead_total{job="fairlead",instance="a:9464",queue="jobs",reason="max_attempts"}', values: '0x5 1x60'}
      - {series: 'fairlead_dead_total{job="fairlead",instance="a:9464",queue="ring",reason="evicted"}', values: '0+1x60'}
    alert_rule_test:
      - {eval_time: 5m, alertname: FairleadDeadLetters, exp_alerts: []}
      - eval_time: 15m
        alertname: FairleadDeadLetters
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", queue: "jobs", reason: "max_attempts"}, exp_annotations: {summary: 'Jobs of queue jobs became dead letters, max_attempts', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleaddeadletters'}}
  - name: FairleadFailedJobsWait
    interval: 1m
    input_series:
      - {series: 'fairlead_failed_jobs_waiting{job="fairlead",instance="a:9464",queue="jobs"}', values: '0x5 30x60'}
    alert_rule_test:
      - {eval_time: 9m, alertname: FairleadFailedJobsWait, exp_alerts: []}
      - eval_time: 15m
        alertname: FairleadFailedJobsWait
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", queue: "jobs"}, exp_annotations: {summary: '30 failed jobs stay in queue jobs, because its dead letters have no room', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadfailedjobswait'}}
  - name: FairleadMessagesDropped
    interval: 1m
    input_series:
      - {series: 'fairlead_dropped_total{job="fairlead",instance="a:9464",queue="jobs",reason="rejected"}', values: '0x5 1x60'}
      - {series: 'fairlead_dropped_total{job="fairlead",instance="a:9464",queue="ring",reason="evicted"}', values: '0+1x60'}
    alert_rule_test:
      - {eval_time: 5m, alertname: FairleadMessagesDropped, exp_alerts: []}
      - eval_time: 15m
        alertname: FairleadMessagesDropped
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", queue: "jobs", reason: "rejected"}, exp_annotations: {summary: 'Jobs of queue jobs failed permanently and were not kept, rejected', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadmessagesdropped'}}
  - name: FairleadBurialsFail
    interval: 1m
    input_series:
      - {series: 'fairlead_burial_failures_total{job="fairlead",instance="a:9464"}', values: '0+1x60'}
      - {series: 'fairlead_burial_failures_total{job="fairlead",instance="b:9464"}', values: '4x60'}
    alert_rule_test:
      - eval_time: 20m
        alertname: FairleadBurialsFail
        exp_alerts:
          - {exp_labels: {severity: "critical", job: "fairlead", instance: "a:9464"}, exp_annotations: {summary: 'The agent at a:9464 cannot move jobs to the dead letters', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadburialsfail'}}
  - name: FairleadSettlementsUnavailable
    interval: 1m
    input_series:
      - {series: 'fairlead_unavailable_settlements_total{job="fairlead",instance="a:9464"}', values: '0+1x60'}
      - {series: 'fairlead_broker_connected{job="fairlead",instance="a:9464"}', values: '1x60'}
      - {series: 'fairlead_unavailable_settlements_total{job="fairlead",instance="b:9464"}', values: '0+1x60'}
      - {series: 'fairlead_broker_connected{job="fairlead",instance="b:9464"}', values: '0x60'}
    alert_rule_test:
      - eval_time: 20m
        alertname: FairleadSettlementsUnavailable
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", instance: "a:9464"}, exp_annotations: {summary: 'NATS does not confirm the settlements of the agent at a:9464', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadsettlementsunavailable'}}
  - name: FairleadDamagedPayloads
    interval: 1m
    input_series:
      - {series: 'fairlead_damaged_payloads_total{job="fairlead",instance="a:9464"}', values: '0x5 1x60'}
      - {series: 'fairlead_damaged_payloads_total{job="fairlead",instance="b:9464"}', values: '2x60'}
    alert_rule_test:
      - {eval_time: 5m, alertname: FairleadDamagedPayloads, exp_alerts: []}
      - eval_time: 10m
        alertname: FairleadDamagedPayloads
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", instance: "a:9464"}, exp_annotations: {summary: 'The agent at a:9464 got payloads that cannot be decompressed', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleaddamagedpayloads'}}
  - name: FairleadReplicaUnhealthy
    interval: 1m
    input_series:
      # A server restarts, and later dies. Another agent takes over the queues meanwhile, and the server then catches up slowly.
      - {series: 'fairlead_unhealthy_replicas{job="fairlead",instance="a:9464",queue="jobs",state="down"}', values: '0 1 1 0x7 1x2 stale'}
      - {series: 'fairlead_unhealthy_replicas{job="fairlead",instance="a:9464",queue="mail",state="down"}', values: '0 1 1 0x7 1x2 stale'}
      - {series: 'fairlead_unhealthy_replicas{job="fairlead",instance="b:9464",queue="jobs",state="down"}', values: '_x14 1x6 0x30'}
      - {series: 'fairlead_unhealthy_replicas{job="fairlead",instance="b:9464",queue="jobs",state="behind"}', values: '_x14 0x6 1x30'}
    alert_rule_test:
      - {eval_time: 8m, alertname: FairleadReplicaUnhealthy, exp_alerts: []}
      - eval_time: 17m
        alertname: FairleadReplicaUnhealthy
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", state: "down"}, exp_annotations: {summary: 'A NATS replica is down', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadreplicaunhealthy'}}
      - eval_time: 30m
        alertname: FairleadReplicaUnhealthy
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", state: "behind"}, exp_annotations: {summary: 'A NATS replica is behind', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadreplicaunhealthy'}}
  - name: FairleadTenantAtShare
    interval: 1m
    input_series:
      # One tenant hovers at its share of the steps. Another touches its share of the delayed jobs once.
      - {series: 'fairlead_tenants_at_share{job="fairlead",instance="a:9464",queue="mail",store="steps"}', values: '0 1 0 1 0 1 0 1 1 0x20'}
      - {series: 'fairlead_tenants_at_share{job="fairlead",instance="a:9464",queue="mail",store="delayed"}', values: '0 1 0x30'}
    alert_rule_test:
      - {eval_time: 4m, alertname: FairleadTenantAtShare, exp_alerts: []}
      - eval_time: 8m
        alertname: FairleadTenantAtShare
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", queue: "mail", store: "steps"}, exp_annotations: {summary: 'A tenant holds its share of the store steps. Run fairlead queues mail to see who, and what to do', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadtenantatshare'}}
      - {eval_time: 15m, alertname: FairleadTenantAtShare, exp_alerts: []}
  - name: FairleadStorageStopsJobs
    interval: 1m
    input_series:
      - {series: 'fairlead_storage_stopped{job="fairlead",instance="a:9464",queue="mail",store="steps"}', values: '0 1x8 0x20'}
      - {series: 'fairlead_storage_stopped{job="fairlead",instance="a:9464",queue="mail",store="journal"}', values: '0 1 0x30'}
    alert_rule_test:
      - {eval_time: 2m, alertname: FairleadStorageStopsJobs, exp_alerts: []}
      - eval_time: 6m
        alertname: FairleadStorageStopsJobs
        exp_alerts:
          - {exp_labels: {severity: "critical", job: "fairlead", queue: "mail", store: "steps"}, exp_annotations: {summary: 'Jobs do not start, because the store steps is full. Run fairlead queues mail to see what to do', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadstoragestopsjobs'}}
      - {eval_time: 15m, alertname: FairleadStorageStopsJobs, exp_alerts: []}
  - name: FairleadLeaderMemoryLow
    interval: 1m
    input_series:
      - {series: 'fairlead_leader_memory_needed_bytes{job="fairlead",instance="a:9464",queue="mail"}', values: '0x2 402653184x2 0x20'}
    alert_rule_test:
      - {eval_time: 2m, alertname: FairleadLeaderMemoryLow, exp_alerts: []}
      - eval_time: 7m
        alertname: FairleadLeaderMemoryLow
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", queue: "mail"}, exp_annotations: {summary: 'The leader of queue mail is near its memory limit. Its agents need 384MiB', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadleadermemorylow'}}
      - {eval_time: 15m, alertname: FairleadLeaderMemoryLow, exp_alerts: []}
  - name: FairleadJobsLost
    interval: 1m
    input_series:
      - {series: 'fairlead_lost_jobs{job="fairlead",instance="a:9464",queue="jobs"}', values: '0x5 12x60'}
      - {series: 'fairlead_lost_jobs{job="fairlead",instance="b:9464",queue="jobs"}', values: '0x5 12x60'}
      - {series: 'fairlead_lost_jobs{job="fairlead",instance="a:9464",queue="mail"}', values: '0x60'}
    alert_rule_test:
      - {eval_time: 5m, alertname: FairleadJobsLost, exp_alerts: []}
      - eval_time: 10m
        alertname: FairleadJobsLost
        exp_alerts:
          - {exp_labels: {severity: "critical", job: "fairlead", queue: "jobs"}, exp_annotations: {summary: 'Queue jobs has lost 12 jobs', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadjobslost'}}
  - name: FairleadStoreLost
    interval: 1m
    input_series:
      - {series: 'fairlead_store_lost{job="fairlead",instance="a:9464"}', values: '0x5 1x2 0x120'}
      - {series: 'fairlead_store_lost{job="fairlead",instance="b:9464"}', values: '0x130'}
    alert_rule_test:
      - {eval_time: 5m, alertname: FairleadStoreLost, exp_alerts: []}
      - eval_time: 30m
        alertname: FairleadStoreLost
        exp_alerts:
          - {exp_labels: {severity: "critical", job: "fairlead"}, exp_annotations: {summary: 'NATS has come back without its data', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadstorelost'}}
      - {eval_time: 90m, alertname: FairleadStoreLost, exp_alerts: []}
  - name: FairleadQuietTenantsWait
    interval: 1m
    input_series:
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="quiet",le="0.1"}', values: '0+0x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="quiet",le="1"}', values: '0+0x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="quiet",le="5"}', values: '0+0x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="quiet",le="60"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="quiet",le="+Inf"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="noisy",le="0.1"}', values: '0+0x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="noisy",le="1"}', values: '0+0x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="noisy",le="5"}', values: '0+50x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="noisy",le="60"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="jobs",tenants="noisy",le="+Inf"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="patient",tenants="quiet",le="0.1"}', values: '0+0x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="patient",tenants="quiet",le="1"}', values: '0+0x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="patient",tenants="quiet",le="5"}', values: '0+0x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="patient",tenants="quiet",le="60"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="patient",tenants="quiet",le="300"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="patient",tenants="quiet",le="+Inf"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="patient",tenants="noisy",le="0.1"}', values: '0+0x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="patient",tenants="noisy",le="1"}', values: '0+0x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="patient",tenants="noisy",le="5"}', values: '0+0x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="patient",tenants="noisy",le="60"}', values: '0+0x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="patient",tenants="noisy",le="300"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="patient",tenants="noisy",le="+Inf"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="quick",tenants="quiet",le="0.1"}', values: '0+0x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="quick",tenants="quiet",le="1"}', values: '0+0x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="quick",tenants="quiet",le="5"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="quick",tenants="quiet",le="60"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="quick",tenants="quiet",le="+Inf"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="quick",tenants="noisy",le="0.1"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="quick",tenants="noisy",le="1"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="quick",tenants="noisy",le="5"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="quick",tenants="noisy",le="60"}', values: '0+100x360'}
      - {series: 'fairlead_wait_seconds_bucket{job="fairlead",instance="a:9464",queue="quick",tenants="noisy",le="+Inf"}', values: '0+100x360'}
    alert_rule_test:
      - eval_time: 30m
        alertname: FairleadQuietTenantsWait
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", queue: "jobs"}, exp_annotations: {summary: 'Quiet tenants of queue jobs wait 57.25s, as long as noisy ones', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadquiettenantswait'}}
  - name: FairleadEmptyPulls
    interval: 1m
    input_series:
      - {series: 'fairlead_empty_takes_total{job="fairlead",instance="a:9464",queue="jobs"}', values: '0+1800x60'}
      - {series: 'fairlead_takes_total{job="fairlead",instance="a:9464",queue="jobs"}', values: '0+3000x60'}
      - {series: 'fairlead_empty_takes_total{job="fairlead",instance="a:9464",queue="idle"}', values: '0+9x60'}
      - {series: 'fairlead_takes_total{job="fairlead",instance="a:9464",queue="idle"}', values: '0+10x60'}
    alert_rule_test:
      - eval_time: 40m
        alertname: FairleadEmptyPulls
        exp_alerts:
          - {exp_labels: {severity: "info", job: "fairlead", queue: "jobs"}, exp_annotations: {summary: '60% of the requests to the leader of queue jobs return no job', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleademptypulls'}}
  - name: FairleadNoActiveConsumer
    interval: 1m
    input_series:
      - {series: 'fairlead_lease_state{job="fairlead",instance="a:9464",capsule="main",queue="one",state="holder"}', values: '0x60'}
      - {series: 'fairlead_lease_state{job="fairlead",instance="a:9464",capsule="main",queue="one",state="idle"}', values: '1x60'}
      - {series: 'fairlead_runnable_messages{job="fairlead",instance="a:9464",queue="one",priority="0"}', values: '5x60'}
      - {series: 'fairlead_lease_state{job="fairlead",instance="a:9464",capsule="main",queue="empty",state="holder"}', values: '0x60'}
      - {series: 'fairlead_runnable_messages{job="fairlead",instance="a:9464",queue="empty",priority="0"}', values: '0x60'}
      - {series: 'fairlead_lease_state{job="fairlead",instance="a:9464",capsule="main",queue="held",state="handing_over"}', values: '1x60'}
      - {series: 'fairlead_lease_state{job="fairlead",instance="a:9464",capsule="main",queue="held",state="holder"}', values: '0x60'}
      - {series: 'fairlead_runnable_messages{job="fairlead",instance="a:9464",queue="held",priority="0"}', values: '5x60'}
    alert_rule_test:
      - {eval_time: 1m, alertname: FairleadNoActiveConsumer, exp_alerts: []}
      - eval_time: 5m
        alertname: FairleadNoActiveConsumer
        exp_alerts:
          - {exp_labels: {severity: "critical", job: "fairlead", queue: "one"}, exp_annotations: {summary: 'Jobs wait in queue one, and nobody is its active consumer', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadnoactiveconsumer'}}
  - name: FairleadTwoHolders
    interval: 1m
    input_series:
      - {series: 'fairlead_lease_state{job="fairlead",instance="a:9464",capsule="main",queue="one",state="holder"}', values: '1x60'}
      - {series: 'fairlead_lease_state{job="fairlead",instance="b:9464",capsule="main",queue="one",state="holder"}', values: '0x5 1x60'}
      - {series: 'fairlead_lease_state{job="fairlead",instance="a:9464",capsule="main",queue="two",state="holder"}', values: '1x10 0x60'}
      - {series: 'fairlead_lease_state{job="fairlead",instance="b:9464",capsule="main",queue="two",state="holder"}', values: '0x9 1x60'}
    alert_rule_test:
      - {eval_time: 7m, alertname: FairleadTwoHolders, exp_alerts: []}
      - eval_time: 12m
        alertname: FairleadTwoHolders
        exp_alerts:
          - {exp_labels: {severity: "critical", job: "fairlead", queue: "one"}, exp_annotations: {summary: '2 capsules say that they are the active consumer of queue one', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadtwoholders'}}
  - name: FairleadLeaseFlapping
    interval: 1m
    input_series:
      - {series: 'fairlead_lease_fence{job="fairlead",instance="a:9464",capsule="main",queue="one"}', values: '100x19 107 114 121 128 135x60'}
      - {series: 'fairlead_lease_fence{job="fairlead",instance="a:9464",capsule="main",queue="two"}', values: '100x20 200x60'}
    alert_rule_test:
      - eval_time: 30m
        alertname: FairleadLeaseFlapping
        exp_alerts:
          - {exp_labels: {severity: "warning", job: "fairlead", queue: "one"}, exp_annotations: {summary: 'The active consumer of queue one changed 5 times in 15 minutes', runbook_url: 'https://github.com/fairlead/fairlead/blob/main/docs/operations.md#fairleadleaseflapping'}}
