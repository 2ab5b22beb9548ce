#!/usr/bin/env bash
# Records what real tools print about a correct cluster of Apache Kafka whose leader is killed and restarted.
# Needs a JDK, mvn, python3 and kcat, and the six ports above PORT on loopback.
set -euo pipefail
: "${1:?usage: record.sh OUT_DIR [CACHE_DIR]}"
hash java javac mvn python3 kcat
here=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
trap 'kill -KILL $(jobs -p) 2>/dev/null || true; wait 2>/dev/null; rm -rf "$work"' EXIT
out=$(realpath -m "$1")
cache=$(realpath -m "${2:-$work/cache}")
mkdir -p "$out"/{orders,payments} "$cache"
# The dumps name their files, so those are given by relative paths.
cd "$work"

records=200
port=${PORT:-29470}
servers=127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2)),127.0.0.1:$((port + 3))
tools=org.apache.kafka.tools
logger=-Dorg.slf4j.simpleLogger
java=(java -Xmx384m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$cache/jars/*:."
  "$logger.showDateTime=true" "$logger.dateTimeFormat=yyyy-MM-dd HH:mm:ss,SSS")
# Kafka's own scripts run the tools at this level.
tool=("${java[@]}" "$logger.defaultLogLevel=warn")

# Steps redirect their standard error into the samples, where a complaint does not belong.
exec 3>&2
fail() {
  tail -n 5 ./*.log "$out"/*/*.log >&3 2>/dev/null || true
  echo "record.sh, line ${BASH_LINENO[-2]}: $*" >&3
  exit 1
}
await() {
  local deadline=$((SECONDS + 300))
  until "$@"; do
    ((SECONDS < deadline)) || fail "timed out: $*"
    sleep 0.2
  done
}
gone() { ! kill -0 "$1" 2>/dev/null; }
finish() {
  await gone "$1"
  wait "$1" || fail "exit status $?"
}
# As a job, a step has a deadline and is ended by the trap.
run() {
  "$@" &
  finish $!
}

start() {
  : >"broker-$1.log"
  "${java[@]}" kafka.Kafka "$1.properties" >>"broker-$1.log" 2>&1 &
  brokers[$1]=$!
}
started() {
  if gone "${brokers[$1]}"; then fail "broker $1 has exited"; fi
  grep -q 'Kafka Server started' "broker-$1.log"
}
in_sync() { (($(kcat -b "$servers" -L 2>/dev/null | grep -A2 -E 'topic "(orders|payments)"' | grep -c 'isrs: .,.,.') == 3)); }
has_values() { (($(grep -o '"value":"[0-9]*"' "$out/orders/$1" | sort -u | wc -l) >= $2)); }
dump() {
  local files
  files=$(printf '%s,' "broker-$1/$2"-*/*.log)
  run "${tool[@]}" $tools.DumpLogSegments --files "${files%,}" "${@:3}"
}

if ! cmp -s "$here/pom.xml" "$cache/pom.xml"; then
  rm -rf "$cache/jars"
  run mvn -q -B -f "$here/pom.xml" dependency:copy-dependencies -DoutputDirectory="$cache/jars"
  cp "$here/pom.xml" "$cache"
fi
[[ -x $cache/venv/bin/pip ]] || run python3 -m venv "$cache/venv"
run "$cache/venv/bin/pip" install -q --disable-pip-version-check kafka-python==3.0.13
run javac -proc:none -cp "$cache/jars/*" -d . "$here/Shop.java"

for n in 1 2 3; do
  cat >$n.properties <<END
process.roles=broker,controller
node.id=$n
controller.quorum.voters=1@127.0.0.1:$((port + 4)),2@127.0.0.1:$((port + 5)),3@127.0.0.1:$((port + 6))
listeners=PLAINTEXT://127.0.0.1:$((port + n)),CONTROLLER://127.0.0.1:$((port + 3 + n))
controller.listener.names=CONTROLLER
log.dirs=broker-$n
log.cleaner.dedupe.buffer.size=8388608
auto.create.topics.enable=false
min.insync.replicas=2
offsets.topic.num.partitions=1
transaction.state.log.num.partitions=1
share.coordinator.state.topic.num.partitions=1
group.initial.rebalance.delay.ms=0
broker.session.timeout.ms=6000
broker.heartbeat.interval.ms=1000
END
  run "${tool[@]}" kafka.tools.StorageTool format -t MkU3OEVBNTcwNTJENDM2Qg -c $n.properties >/dev/null
done
for n in 1 2 3; do start $n; done
for n in 1 2 3; do await started $n; done
# Broker 1 leads every partition, so one kill hits them all.
create=("${tool[@]}" "$tools.TopicCommand" --bootstrap-server "$servers" --create)
run "${create[@]}" --topic orders --replica-assignment 1:2:3,1:3:2
run "${create[@]}" --topic payments --replica-assignment 1:2:3

"${java[@]}" Shop read-orders "$servers" >"$out/orders/java.log" 2>&1 &
readers=($!)
"${java[@]}" Shop read-payments "$servers" >"$out/payments/java.log" 2>&1 &
readers+=($!)
"$cache/venv/bin/python" "$here/shipping.py" "$servers" >"$out/orders/python.log" 2>&1 &
readers+=($!)
"${tool[@]}" $tools.VerifiableShareConsumer --bootstrap-server "$servers" --topic orders --group-id packing \
  --offset-reset-strategy earliest --verbose >"$out/orders/share.log" 2>share.log &
share=$!
"${tool[@]}" Shop pay "$servers" >pay.log 2>&1 &
payer=$!
await grep -qs 'got ConsumerRecord' "$out/payments/java.log"
# Without keys, so few records would all stick to one partition.
"${tool[@]}" $tools.VerifiableProducer --bootstrap-server "$servers" --topic orders --acks -1 \
  --max-messages $records --throughput 4 --repeating-keys 10 >"$out/orders/producer.log" 2>producer.log &
producer=$!

await grep -q 'got ConsumerRecord' "$out/orders/java.log"
await grep -q 'got ConsumerRecord' "$out/orders/python.log"
await has_values share.log 50
if gone $producer; then fail "the producer ended before the kill"; fi
kill -KILL "${brokers[1]}"
wait "${brokers[1]}" 2>/dev/null || true
dump 1 orders --print-data-log >"$out/orders/dump-killed.log"
await has_values producer.log 110
start 1
await started 1
finish $producer
touch stop-writing
finish $payer
await in_sync
touch stop-reading
for reader in "${readers[@]}"; do finish "$reader"; done
await has_values share.log "$(grep -c producer_send_success "$out/orders/producer.log")"
kill $share
await gone $share

for topic in orders payments; do
  run kcat -b "$servers" -C -J -e -t $topic -X isolation.level=read_committed >"$out/$topic/kcat.log" 2>&1
  run "${tool[@]}" $tools.consumer.ConsoleConsumer --bootstrap-server "$servers" --topic $topic --from-beginning \
    --isolation-level read_committed --max-messages "$(grep -c '^{' "$out/$topic/kcat.log")" \
    --formatter-property=print.{partition,offset,timestamp,key}=true >"$out/$topic/console.log" 2>&1
  for n in 1 2 3; do dump $n $topic --print-data-log >"$out/$topic/dump-$n.log"; done
done
dump 1 payments >"$out/payments/batches.log"
# A Python traceback names the files of the client.
sed -i "s|$cache/||g" "$out/orders/python.log"
