# Operates three brokers and a controller of Apache Kafka on loopback, as an operator's scripts would.
# DIR is their folder and LIBS has Kafka's jars. Node N listens on port BASE + N, and the controller is node 9.
# SETTINGS are added to the properties of every node.

JAVA=(java -Xmx384m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData "-Dlog4j2.configurationFile=$DIR/log4j2.properties")
HERE=$(dirname "${BASH_SOURCE[0]}")
BOOTSTRAP=127.0.0.1:$((BASE + 1)),127.0.0.1:$((BASE + 2)),127.0.0.1:$((BASE + 3))

soon() {
  for _ in $(seq 600); do eval "$1" && return; sleep 0.5; done
  echo "never: $1" >&2
  exit 9
}

# configure NODE PORT
configure() {
  local roles=broker listener=PLAINTEXT
  [ "$1" = 9 ] && roles=controller listener=CONTROLLER
  printf '%s\n' "node.id=$1" "process.roles=$roles" "listeners=$listener://127.0.0.1:$2" "log.dirs=$DIR/$1" \
    "controller.quorum.voters=9@127.0.0.1:$((BASE + 9))" controller.listener.names=CONTROLLER \
    default.replication.factor=3 min.insync.replicas=2 log.cleaner.dedupe.buffer.size=8388608 \
    offsets.topic.num.partitions=6 transaction.state.log.num.partitions=6 \
    log.retention.check.interval.ms=1000 log.initial.task.delay.ms=0 $SETTINGS >"$DIR/$1.properties"
}

# Gives these nodes empty folders, in the cluster with the id CLUSTER.
wipe() {
  local pids=()
  for node; do
    rm -rf "${DIR:?}/$node"
    "${JAVA[@]}" -cp "$LIBS/*" kafka.tools.StorageTool format -t "${CLUSTER:-cGVyanVyeS1hY2NpZGVudA}" -c "$DIR/$node.properties" >/dev/null &
    pids+=($!)
  done
  wait "${pids[@]}"
}

start() {
  for node; do
    "${JAVA[@]}" -cp "$LIBS/*" kafka.Kafka "$DIR/$node.properties" >>"$DIR/$node.log" 2>&1 &
    echo $! >"$DIR/$node.pid"
    disown
  done
}

# signal NAME NODE…
signal() {
  local name=$1
  shift
  for node; do kill "-$name" "$(cat "$DIR/$node.pid")"; done
  for node; do soon "! ps -o stat= -p $(cat "$DIR/$node.pid") | grep -qv Z"; done
}

admin() { "${JAVA[@]}" -cp "$LIBS/*:$DIR" Operate "${ADDRESSES:-$BOOTSTRAP}" "$@"; }

form() {
  printf '%s\n' appender.out.type=Console appender.out.name=out appender.out.layout.type=PatternLayout \
    'appender.out.layout.pattern=%d %p %m%n' rootLogger.level=WARN rootLogger.appenderRef.out.ref=out \
    logger.admin.name=org.apache.kafka.clients logger.admin.level=OFF >"$DIR/log4j2.properties"
  for node in 1 2 3 9; do configure $node $((BASE + node)); done
  wipe 1 2 3 9
  start 9 1 2 3
  javac -J-XX:TieredStopAtLevel=1 -proc:none -cp "$LIBS/*" -d "$DIR" "$HERE/Operate.java"
  admin in-sync 3
}
