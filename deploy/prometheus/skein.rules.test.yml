# promtool test rules deploy/prometheus/skein.rules.test.yml
rule_files: [skein.rules.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'skein_health_alert{code="SKEIN_HOST_SILENT",severity="error",about="hv3",instance="hv1"}', values: '1x10'}
      - {series: 'skein_health_alert{code="SKEIN_HOST_SILENT",severity="error",about="hv3",instance="hv2"}', values: '1x10'}
      - {series: 'up{job="skein",instance="hv3"}', values: '1 0x10'}
      - {series: 'skein_certificate_remaining_seconds{instance="hv1"}', values: '345600x10'}
      - {series: 'skein_certificate_remaining_seconds{instance="hv2"}', values: '8640000x10'}
      - {series: 'skein_hypervisor_certificate_remaining_seconds{instance="hv2",use="qemu"}', values: '86400x10'}
      - {series: 'skein_authority_remaining_seconds{instance="hv1",of="people"}', values: '864000x10'}
      - {series: 'skein_authority_remaining_seconds{instance="hv2",of="people"}', values: '864000x10'}
      - {series: 'skein_authority_remaining_seconds{instance="hv2",of="issuer"}', values: '8640000x10'}
      - {series: 'skein_records_total{event="move.failed",code="TIMEOUT",instance="hv1"}', values: '0 2 4 6 8 8x90'}
    alert_rule_test:
      - eval_time: 5m
        alertname: SkeinHealthError # once for the cluster, whoever says it
        exp_alerts:
          - exp_labels: {severity: critical, code: SKEIN_HOST_SILENT, about: hv3}
            exp_annotations:
              summary: SKEIN_HOST_SILENT hv3
              description: Skein reports this health error. Run skein status for the details and the remedy.
      - eval_time: 2m
        alertname: SkeinAgentDown # not yet
        exp_alerts: []
      - eval_time: 5m
        alertname: SkeinAgentDown
        exp_alerts:
          - exp_labels: {severity: critical, job: skein, instance: hv3}
            exp_annotations:
              summary: the agent on hv3 is not responding
              description: VMs on the host are not affected. Skein migrates no VM to or from the host until the agent is back.
      - eval_time: 5m
        alertname: SkeinCertificateEnds
        exp_alerts:
          - exp_labels: {severity: critical, instance: hv1}
            exp_annotations:
              summary: the certificate on hv1 expires in 4d 0h 0m 0s
              description: "The certificate was not renewed: issuer.from is not set on the host, or no issuer is reachable. Fix the cause, then run skein cert rotate."
          - exp_labels: {severity: critical, instance: hv2, use: qemu} # no VM moves from or to it then
            exp_annotations:
              summary: the qemu certificate on hv2 expires in 1d 0h 0m 0s
              description: "The certificate was not renewed: issuer.from is not set on the host, or no issuer is reachable. Fix the cause, then run skein cert rotate."
      - eval_time: 5m
        alertname: SkeinAuthorityEnds # once for the cluster
        exp_alerts:
          - exp_labels: {severity: warning, of: people}
            exp_annotations:
              summary: the certificate of the root CA for people expires in 10d 0h 0m 0s
              description: "Replace the certificate: use skein cert rotate-root for a root CA, or skein cert issuer for an issuer."
      - eval_time: 6m
        alertname: SkeinMovesFail
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: 8 migrations failed within an hour
              description: Run skein report for the cause and the remedy of each failure.
      - eval_time: 80m
        alertname: SkeinMovesFail # they have aged
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'skein_plan_remaining_seconds{plan="1c0b",class="thermal",instance="hv1"}', values: '3600-60x59'}
    alert_rule_test:
      - eval_time: 2m
        alertname: SkeinPlanWaits
        exp_alerts:
          - exp_labels: {severity: info, plan: 1c0b, class: thermal}
            exp_annotations:
              summary: plan 1c0b (thermal) is waiting for approval
              description: "Review with skein plan show 1c0b, then run: skein plan approve 1c0b"
      - eval_time: 44m
        alertname: SkeinPlanExpires # not yet
        exp_alerts: []
      - eval_time: 48m
        alertname: SkeinPlanExpires
        exp_alerts:
          - exp_labels: {severity: warning, plan: 1c0b, class: thermal}
            exp_annotations:
              summary: plan 1c0b (thermal) is not approved yet and expires soon
              description: "Review with skein plan show 1c0b, then run: skein plan approve 1c0b"
  - interval: 1m
    input_series:
      - {series: 'skein_health_alert{code="SKEIN_ORDER_EXPIRES",severity="warning",about="balance",instance="hv1"}', values: '1x30'}
      - {series: 'skein_health_alert{code="SKEIN_ORDER_EXPIRED",severity="warning",about="night",instance="hv1"}', values: '1x30'}
      - {series: 'skein_health_alert{code="SKEIN_ORDER_INEFFECTIVE",severity="warning",about="heat",instance="hv1"}', values: '1x30'}
      - {series: 'skein_health_alert{code="SKEIN_POLICY_FAILS",severity="warning",about="mine",instance="hv1"}', values: '1x30'}
    alert_rule_test:
      - eval_time: 2m
        alertname: SkeinAutomationStopped # an admin has time to run skein policy auto after a promotion
        exp_alerts: []
      - eval_time: 20m
        alertname: SkeinHealthWarning # these codes have their own alerts
        exp_alerts: []
      - eval_time: 6m
        alertname: SkeinOrderExpires
        exp_alerts:
          - exp_labels: {severity: warning, code: SKEIN_ORDER_EXPIRES, about: balance}
            exp_annotations:
              summary: the standing order for policy balance expires soon
              description: "Add a new standing order, or run: skein policy auto balance"
      - eval_time: 6m
        alertname: SkeinAutomationStopped
        exp_alerts:
          - exp_labels: {severity: warning, code: SKEIN_ORDER_EXPIRED, about: night}
            exp_annotations:
              summary: the standing order for policy night has expired or covers nothing
              description: "Run skein status for the cause. To resume the automation, run: skein policy auto night"
          - exp_labels: {severity: warning, code: SKEIN_ORDER_INEFFECTIVE, about: heat}
            exp_annotations:
              summary: the standing order for policy heat has expired or covers nothing
              description: "Run skein status for the cause. To resume the automation, run: skein policy auto heat"
      - eval_time: 6m
        alertname: SkeinPolicyFails
        exp_alerts:
          - exp_labels: {severity: warning, code: SKEIN_POLICY_FAILS, about: mine}
            exp_annotations:
              summary: policy mine is failing
              description: "Run skein policy list for the error. Fix the policy, or run: skein policy revert mine"
  - interval: 1m
    input_series:
      - {series: 'skein_health_alert{code="SKEIN_ADMIN_CERTIFICATE_EXPIRES",severity="warning",about="ada",instance="hv1"}', values: '1x30'}
    alert_rule_test:
      - eval_time: 16m
        alertname: SkeinHealthWarning
        exp_alerts:
          - exp_labels: {severity: warning, code: SKEIN_ADMIN_CERTIFICATE_EXPIRES, about: ada}
            exp_annotations:
              summary: SKEIN_ADMIN_CERTIFICATE_EXPIRES ada
              description: Skein has reported this health warning for 15 minutes. Run skein status for the details and the remedy.
  - interval: 1m
    input_series:
      - {series: 'skein_health_alert{code="SKEIN_RECEIVER_FAILS",severity="warning",about="notices.to.chat",instance="hv1"}', values: '1x30'}
      - {series: 'skein_health_alert{code="SKEIN_SETTINGS_DIFFER",severity="warning",about="limits.total",instance="hv1"}', values: '1x30'}
      - {series: 'skein_health_alert{code="SKEIN_ISSUER_UNAVAILABLE",severity="warning",about="issuer",instance="hv1"}', values: '1x30'}
      - {series: 'skein_health_alert{code="SKEIN_USER_CERTIFICATE_EXPIRES",severity="warning",about="olga",instance="hv1"}', values: '1x30'}
      - {series: 'skein_crl_remaining_seconds{instance="hv1"}', values: '1728000x30'}
      - {series: 'skein_crl_remaining_seconds{instance="hv2"}', values: '2592000x30'}
    alert_rule_test:
      - eval_time: 16m
        alertname: SkeinHealthWarning # these codes have their own alerts
        exp_alerts: []
      - eval_time: 16m
        alertname: SkeinReceiverFails
        exp_alerts:
          - exp_labels: {severity: critical, code: SKEIN_RECEIVER_FAILS, about: notices.to.chat}
            exp_annotations:
              summary: "Skein cannot deliver notifications to notices.to.chat"
              description: "Run skein config test for the error. Repair the receiver, or replace it with skein config set."
      - eval_time: 16m
        alertname: SkeinSettingsDiffer
        exp_alerts:
          - exp_labels: {severity: warning, code: SKEIN_SETTINGS_DIFFER, about: limits.total}
            exp_annotations:
              summary: "the hosts' settings differ: limits.total"
              description: "Run skein config show for the hosts, then set the value with skein config set."
      - eval_time: 16m
        alertname: SkeinIssuerUnavailable
        exp_alerts:
          - exp_labels: {severity: warning, code: SKEIN_ISSUER_UNAVAILABLE, about: issuer}
            exp_annotations:
              summary: "hosts cannot renew their certificates"
              description: "Run skein status for the cause. Start the issuer's agent, or name another issuer in issuer.from."
      - eval_time: 16m
        alertname: SkeinUserCertificateExpires
        exp_alerts:
          - exp_labels: {severity: warning, code: SKEIN_USER_CERTIFICATE_EXPIRES, about: olga}
            exp_annotations:
              summary: "the certificate of user olga expires soon or has expired"
              description: "As an admin, run: skein user renew olga"
      - eval_time: 16m
        alertname: SkeinRevocationsOld
        exp_alerts:
          - exp_labels: {severity: warning, instance: hv1}
            exp_annotations:
              summary: the certificate revocation list expires in 20d 0h 0m 0s
              description: No migration can start with an expired list. As the owner of the CA, run skein cert renew-crl, then skein cert publish.
  - interval: 1m
    input_series:
      - {series: 'skein_health_alert{code="SKEIN_HOST_LOST",severity="error",about="hv3",instance="hv1"}', values: '1x10'}
      - {series: 'skein_health_alert{code="SKEIN_VMS_DOWN",severity="error",about="hv2",instance="hv1"}', values: '1x10'}
    alert_rule_test:
      - eval_time: 1m
        alertname: SkeinHostLost
        exp_alerts:
          - exp_labels: {severity: critical, about: hv3}
            exp_annotations:
              summary: the protected VMs of hv3 wait for proof that the host is off
              description: "Check that the host is powered off, then run: skein ha confirm hv3"
      - eval_time: 5m
        alertname: SkeinVmsDown
        exp_alerts:
          - exp_labels: {severity: critical, about: hv2}
            exp_annotations:
              summary: VMs that ran on hv2 are down
              description: "Run skein ha status for the VMs and the reason. Start the VMs, or run: skein ha acknowledge --host hv2"
      - eval_time: 5m
        alertname: SkeinHealthError # they have alerts of their own
        exp_alerts: []
  - interval: 1m
    input_series:
      - {series: 'skein_health_alert{code="SKEIN_HOST_SILENT",severity="warning",about="hv3",instance="hv4"}', values: '1x30'}
      - {series: 'skein_health_acknowledged{code="SKEIN_HOST_SILENT",severity="warning",about="hv3",instance="hv1"}', values: '1x30'}
      - {series: 'skein_health_alert{code="SKEIN_VOTER_DOWN",severity="warning",about="hv2",instance="hv1"}', values: '1x30'}
      - {series: 'skein_health_consequence{code="SKEIN_VOTER_DOWN",severity="warning",about="hv2",instance="hv1"}', values: '1x30'}
    alert_rule_test:
      - eval_time: 20m
        alertname: SkeinHealthWarning # one is acknowledged, and the other is a consequence
        exp_alerts: []
  # hv2 is in standby, hv3 has failed, and the failure of hv4 is acknowledged.
  - interval: 1m
    input_series:
      - {series: 'up{job="skein",instance="a:7443"}', values: '1x60'}
      - {series: 'up{job="skein",instance="b:7443"}', values: '1 0x60'}
      - {series: 'up{job="skein",instance="c:7443"}', values: '1 0x60'}
      - {series: 'up{job="skein",instance="d:7443"}', values: '1 0x60'}
      - {series: 'skein_member_info{instance="b:7443",member="hv2"}', values: '1 stale'}
      - {series: 'skein_member_info{instance="c:7443",member="hv3"}', values: '1 stale'}
      - {series: 'skein_member_info{instance="d:7443",member="hv4"}', values: '1 stale'}
      - {series: 'skein_member_standby{instance="a:7443",member="hv2"}', values: '1x30 stale'}
      - {series: 'skein_health_acknowledged{instance="a:7443",code="SKEIN_HOST_SILENT",about="hv4"}', values: '1x60'}
    promql_expr_test:
      - eval_time: 30m
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="SkeinAgentDown",instance="c:7443"}', value: 1}
      - eval_time: 35m # the standby has ended, but hv2 is still down
        expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="SkeinAgentDown",instance="b:7443"}', value: 1}
          - {labels: '{alertname="SkeinAgentDown",instance="c:7443"}', value: 1}
  - interval: 1m
    input_series:
      - {series: 'up{job="kvm",instance="a:7443"}', values: '1x10'}
    promql_expr_test:
      - eval_time: 6m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="SkeinNotScraped"}', value: 1}
  - interval: 5m
    input_series:
      - {series: 'skein_pool_size_bytes{instance="hv1",pool="filling"}', values: '1000x40'}
      - {series: 'skein_pool_free_bytes{instance="hv1",pool="filling"}', values: '400-5x40'}
      - {series: 'skein_pool_growth_bytes{instance="hv1",pool="filling"}', values: '900x40'}
      - {series: 'skein_pool_size_bytes{instance="hv1",pool="steady"}', values: '1000x40'}
      - {series: 'skein_pool_free_bytes{instance="hv1",pool="steady"}', values: '300x40'}
      - {series: 'skein_pool_growth_bytes{instance="hv1",pool="steady"}', values: '900x40'}
    promql_expr_test:
      - eval_time: 3h
        expr: count by (pool) (ALERTS{alertname="SkeinPoolFillsUp",alertstate="firing"})
        exp_samples:
          - {labels: '{pool="filling"}', value: 1}
