#!/usr/bin/env bash
# Run the documentation's Alertmanager and Prometheus examples through amtool and promtool.
set -euo pipefail
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# One file for each YAML block.
git ls-files 'docs/*.md' | xargs awk -v to="$work" '
    /^```yaml/ { file = to "/example-" ++n ".yml"; next }
    /^```/ { file = "" }
    file { print >file }'
cd "$work"
# promtool requires the TLS files to exist.
grep -ohE '_file: [a-z]+\.(pem|key)' example-*.yml | cut -d' ' -f2 | xargs touch

mapfile -t routes < <(grep -l '^route:' example-*.yml)
mapfile -t scrapes < <(grep -l '^scrape_configs:' example-*.yml)
if [ ${#routes[@]} = 0 ] || [ ${#scrapes[@]} = 0 ]; then
    echo "examples: the documentation has no Alertmanager example or no Prometheus example"
    exit 1
fi
for example in "${routes[@]}"; do
    amtool check-config "$example"
    # Skein must receive the alert in addition to the people on call, not instead of them.
    amtool config routes test --config.file "$example" --verify.receivers skein,people alertname=HostHot
    amtool config routes test --config.file "$example" --verify.receivers people alertname=DiskFull
done
promtool check config "${scrapes[@]}"
