# Alerts for Prometheus from the agents' /metrics. Codes are those of `skein status` and skein-agent(8).
# Tested by skein.rules.test.yml: promtool test rules deploy/prometheus/skein.rules.test.yml
groups:
  - name: skein
    rules:
      # Everything that `skein status` calls an error, by its code: no planner, a move that needs an operator... One alert for the cluster, not one a host.
      - alert: SkeinHealthError
        expr: max by (code, about) (skein_health_alert{severity="error",code!~"SKEIN_(HOST_LOST|VMS_DOWN)"} unless on (code, about) skein_health_acknowledged) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.code }} {{ $labels.about }}"
          description: "Skein reports this health error. Run skein status for the details and the remedy."

      # VMs are down until somebody acts, so this does not wait like the other errors.
      - alert: SkeinHostLost
        expr: max by (about) (skein_health_alert{code="SKEIN_HOST_LOST"} unless on (code, about) skein_health_acknowledged) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "the protected VMs of {{ $labels.about }} wait for proof that the host is off"
          description: "Check that the host is powered off, then run: skein ha confirm {{ $labels.about }}"

      - alert: SkeinVmsDown
        expr: max by (about) (skein_health_alert{code="SKEIN_VMS_DOWN"} unless on (code, about) skein_health_acknowledged) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "VMs that ran on {{ $labels.about }} are down"
          description: "Run skein ha status for the VMs and the reason. Start the VMs, or run: skein ha acknowledge --host {{ $labels.about }}"

      - alert: SkeinHealthWarning
        expr: max by (code, about) (skein_health_alert{severity="warning",code!~"SKEIN_(ORDER_.*|POLICY_FAILS|RECEIVER_FAILS|SETTINGS_DIFFER|ISSUER_UNAVAILABLE|USER_CERTIFICATE_EXPIRES)"} unless on (code, about) skein_health_acknowledged unless on (code, about) skein_health_consequence) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.code }} {{ $labels.about }}"
          description: "Skein has reported this health warning for 15 minutes. Run skein status for the details and the remedy."

      # Hosts without a temperature sensor.
      - alert: SkeinHealthNote
        expr: max by (code, about) (skein_health_alert{severity="info"} unless on (code, about) skein_health_acknowledged) == 1
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.code }} {{ $labels.about }}"
          description: "Run skein status for the affected hosts and the remedy."

      # The agents report this 14 days ahead, unless another order replaces the expiring one.
      - alert: SkeinOrderExpires
        expr: max by (code, about) (skein_health_alert{code="SKEIN_ORDER_EXPIRES"} unless on (code, about) skein_health_acknowledged) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the standing order for policy {{ $labels.about }} expires soon"
          description: "Add a new standing order, or run: skein policy auto {{ $labels.about }}"

      - alert: SkeinAutomationStopped
        expr: max by (code, about) (skein_health_alert{code=~"SKEIN_ORDER_(EXPIRED|INEFFECTIVE)"} unless on (code, about) skein_health_acknowledged) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the standing order for policy {{ $labels.about }} has expired or covers nothing"
          description: "Run skein status for the cause. To resume the automation, run: skein policy auto {{ $labels.about }}"

      - alert: SkeinPolicyFails
        expr: max by (code, about) (skein_health_alert{code="SKEIN_POLICY_FAILS"} unless on (code, about) skein_health_acknowledged) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "policy {{ $labels.about }} is failing"
          description: "Run skein policy list for the error. Fix the policy, or run: skein policy revert {{ $labels.about }}"

      - alert: SkeinReceiverFails
        expr: max by (code, about) (skein_health_alert{code="SKEIN_RECEIVER_FAILS"} unless on (code, about) skein_health_acknowledged) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Skein cannot deliver notifications to {{ $labels.about }}"
          description: "Run skein config test for the error. Repair the receiver, or replace it with skein config set."

      - alert: SkeinSettingsDiffer
        expr: max by (code, about) (skein_health_alert{code="SKEIN_SETTINGS_DIFFER"} unless on (code, about) skein_health_acknowledged) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "the hosts' settings differ: {{ $labels.about }}"
          description: "Run skein config show for the hosts, then set the value with skein config set."

      - alert: SkeinIssuerUnavailable
        expr: max by (code, about) (skein_health_alert{code="SKEIN_ISSUER_UNAVAILABLE"} unless on (code, about) skein_health_acknowledged) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "hosts cannot renew their certificates"
          description: "Run skein status for the cause. Start the issuer's agent, or name another issuer in issuer.from."

      - alert: SkeinUserCertificateExpires
        expr: max by (code, about) (skein_health_alert{code="SKEIN_USER_CERTIFICATE_EXPIRES"} unless on (code, about) skein_health_acknowledged) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the certificate of user {{ $labels.about }} expires soon or has expired"
          description: "As an admin, run: skein user renew {{ $labels.about }}"

      - alert: SkeinPlanWaits
        expr: max by (plan, class) (skein_plan_remaining_seconds)
        for: 1m
        labels: {severity: info}
        annotations:
          summary: "plan {{ $labels.plan }} ({{ $labels.class }}) is waiting for approval"
          description: "Review with skein plan show {{ $labels.plan }}, then run: skein plan approve {{ $labels.plan }}"

      - alert: SkeinPlanExpires
        expr: max by (plan, class) (skein_plan_remaining_seconds) < 15 * 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "plan {{ $labels.plan }} ({{ $labels.class }}) is not approved yet and expires soon"
          description: "Review with skein plan show {{ $labels.plan }}, then run: skein plan approve {{ $labels.plan }}"

      # Remembers the host name of each target while the target is down.
      - record: instance:skein_member_info:last
        expr: >-
          (max by (instance, member) (skein_member_info)
            or on (instance) max by (instance, member) (last_over_time(instance:skein_member_info:last[1d])))
          and on (instance) up{job="skein"}

      # A host in standby is down on purpose, and so is one whose SKEIN_HOST_SILENT is acknowledged.
      - alert: SkeinAgentDown
        expr: >-
          up{job="skein"} == 0 unless on (instance) (instance:skein_member_info:last and on (member)
            (skein_member_standby or label_replace(skein_health_acknowledged{code="SKEIN_HOST_SILENT"}, "member", "$1", "about", "(.*)")))
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "the agent on {{ $labels.instance }} is not responding"
          description: "VMs on the host are not affected. Skein migrates no VM to or from the host until the agent is back."

      # Without targets, every other rule is silent.
      - alert: SkeinNotScraped
        expr: absent(up{job="skein"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus scrapes no Skein agent"
          description: "Check that the scrape job is named skein and has targets."

      - alert: SkeinElections
        expr: changes(max(skein_raft_term)[1h:1m]) > 5
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} leader elections within an hour"
          description: "The voters keep losing contact. Check for a slow disk, an overloaded host or a bad network link, or raise raft.election_timeout_ms."

      - alert: SkeinMovesFail
        expr: sum(increase(skein_records_total{event="move.failed"}[1h])) > 5
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }} migrations failed within an hour"
          description: "Run skein report for the cause and the remedy of each failure."

      # SkeinHealthWarning reports a pool that is nearly full. This rule reports one that fills fast.
      - alert: SkeinPoolFillsUp
        expr: >-
          predict_linear(skein_pool_free_bytes[6h], 86400) < 0
          and skein_pool_free_bytes < 0.4 * skein_pool_size_bytes
          and skein_pool_growth_bytes > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Storage pool {{ $labels.pool }} on {{ $labels.instance }} will be full within a day"
          description: "A full pool pauses the VMs that write to its thin disks. Free some space, or move a VM to another host or pool."

      # Agents renew at two thirds of a certificate's life: what comes this far is not renewed.
      # SkeinHealthWarning reports the same certificates 30 days ahead.
      - alert: SkeinCertificateEnds
        expr: skein_certificate_remaining_seconds < 5 * 86400 or skein_hypervisor_certificate_remaining_seconds < 5 * 86400
        labels: {severity: critical}
        annotations:
          summary: "the {{ with $labels.use }}{{ . }} {{ end }}certificate on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "The certificate was not renewed: issuer.from is not set on the host, or no issuer is reachable. Fix the cause, then run skein cert rotate."

      # Nothing replaces these by itself.
      - alert: SkeinAuthorityEnds
        expr: min by (of) (skein_authority_remaining_seconds) < 60 * 86400
        labels: {severity: warning}
        annotations:
          summary: "the certificate of the {{ if ne $labels.of \"issuer\" }}root CA for {{ end }}{{ $labels.of }} expires in {{ $value | humanizeDuration }}"
          description: "Replace the certificate: use skein cert rotate-root for a root CA, or skein cert issuer for an issuer."

      - alert: SkeinRevocationsOld
        expr: skein_crl_remaining_seconds < 21 * 86400
        labels: {severity: warning}
        annotations:
          summary: "the certificate revocation list expires in {{ $value | humanizeDuration }}"
          description: "No migration can start with an expired list. As the owner of the CA, run skein cert renew-crl, then skein cert publish."

      - alert: SkeinFilesRunOut
        expr: process_open_fds{job="skein"} / process_max_fds{job="skein"} > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the agent on {{ $labels.instance }} uses more than 80 % of its open file limit"
          description: "Raise LimitNOFILE, and check which clients connect to the agent."
