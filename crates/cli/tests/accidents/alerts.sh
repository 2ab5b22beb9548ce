# A canary under Prometheus, with the manual's rules. Its cluster loses offsets and then everything, and at last it vanishes itself.
set -e
. "$(dirname "$0")/cluster.sh"
cd "$DIR"
trap 'kill $canary $prometheus 2>/dev/null || true; cat canary.log >&2' EXIT

firing() { curl -s "127.0.0.1:$((BASE + 7))/api/v1/query" --data-urlencode "query=ALERTS{alertstate='firing',alertname=~'$1'}" | grep -q alertname; }

echo "[{targets: ['127.0.0.1:$((BASE + 8))']}]" >targets.yaml
cat >prometheus.yaml <<END
rule_files: [$HERE/../../../../web/manual/watch-alerts.yaml]
scrape_configs: [{ job_name: perjury-watch, scrape_interval: 2s, file_sd_configs: [{ files: [targets.yaml] }] }]
END
prometheus --config.file prometheus.yaml --web.listen-address "127.0.0.1:$((BASE + 7))" --storage.tsdb.path "$DIR/series" >prometheus.log 2>&1 &
prometheus=$!
perjury watch -b "$BOOTSTRAP" --store "$DIR/store" --metrics $((BASE + 8)) --run-length 5s >/dev/null 2>canary.log &
canary=$!

soon '[ "$(grep -c "^ended   VALID" canary.log)" -ge 3 ]'
if firing '.+'; then exit 1; fi
bash "$HERE/operate.sh" wipe-one
soon 'firing KafkaOffsetsLost'
if firing KafkaRecordsLost; then exit 1; fi
bash "$HERE/operate.sh" wipe
soon 'firing KafkaRecordsLost'
kill $canary
echo '[]' >targets.yaml
soon 'firing PerjuryWatchGone'
