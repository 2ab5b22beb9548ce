#!/bin/sh
# ClickHouse copies orders into a table that is a file. Its first start stores the broker's address with the table.
set -e
cd "$PERJURY_DIR"
if [ ! -d metadata ]; then
  mkdir -p new/default
  echo "ATTACH DATABASE default ENGINE = Ordinary" >new/default.sql
  echo "ATTACH TABLE invoices (id UInt64) ENGINE = File(TabSeparated)" >new/default/invoices.sql
  echo "ATTACH TABLE orders (id UInt64) ENGINE = Kafka('$KAFKA_BOOTSTRAP_SERVERS', 'orders', 'billing', 'JSONEachRow')" >new/default/orders.sql
  echo "ATTACH MATERIALIZED VIEW copy TO default.invoices (id UInt64) AS SELECT id FROM default.orders" >new/default/copy.sql
  cat >config.xml <<END
<yandex>
  <logger><console>1</console><level>warning</level></logger>
  <listen_host>127.0.0.1</listen_host><tcp_port>0</tcp_port>
  <path>./</path><mark_cache_size>1000000</mark_cache_size>
  <profiles><default><stream_flush_interval_ms>500</stream_flush_interval_ms></default></profiles>
  <users/><quotas/>
  <kafka><auto_offset_reset>earliest</auto_offset_reset></kafka>
</yandex>
END
  mv new metadata
fi
exec clickhouse-server --config-file=config.xml
