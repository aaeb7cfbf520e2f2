#!/usr/bin/env bash
# Alerts and the dashboard ask for figures, audit events and codes that the agents have. Where promtool is there, the alerts'
# own tests run too.
set -euo pipefail
cd "$(dirname "$0")/../.."
files=(deploy/prometheus/skein.rules.yml deploy/grafana/skein.json)
bad=0

asked=$(grep -ohE '\b(skein|process)_[a-z_]+[a-z]' "${files[@]}" | sed -E 's/_(bucket|count|sum)$//' | sort -u)
[ "$(wc -l <<<"$asked")" -gt 10 ] || { echo "hardly any figure is found in ${files[*]}" && bad=1; }
for name in $asked; do
    grep -qF "\"$name\"" agent/core/api/metrics.c agent/io/daemon/api/api_metrics.c planner/core/model/metrics.h || { echo "no agent has the figure $name" && bad=1; }
done
for event in $(grep -ohE 'event=\\*"[a-z.]+' deploy/prometheus/skein.rules.yml | sed 's/.*"//'); do
    grep -rqF "\"$event\"" agent/core || { echo "no agent audits $event" && bad=1; }
done
if command -v promtool >/dev/null; then
    promtool test rules deploy/prometheus/skein.rules.test.yml || bad=1
fi
exit $bad
