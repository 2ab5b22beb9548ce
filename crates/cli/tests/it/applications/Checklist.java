// Does what applications do with a cluster, and prints what it sees. Two clusters that agree print the same.

import java.nio.file.Files;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

public class Checklist {
    static String bootstrap;
    static Admin admin;

    public static void main(String[] args) throws Exception {
        bootstrap = args[0];
        admin = Admin.create(settings());
        topics();
        compression();
        groups("classic");
        groups("consumer");
        transactions();
        streams();
        System.exit(0);
    }

    static Properties settings(String... pairs) {
        var all = new Properties();
        all.put("bootstrap.servers", bootstrap);
        for (int at = 0; at < pairs.length; at += 2) all.put(pairs[at], pairs[at + 1]);
        return all;
    }

    static KafkaProducer<String, String> producer(String... pairs) {
        return new KafkaProducer<>(settings(pairs), new StringSerializer(), new StringSerializer());
    }

    static KafkaConsumer<String, String> consumer(String... pairs) {
        var all = settings(pairs);
        all.put("auto.offset.reset", "earliest");
        all.put("enable.auto.commit", "false");
        return new KafkaConsumer<>(all, new StringDeserializer(), new StringDeserializer());
    }

    static void say(String what, Callable<Object> look) throws Exception {
        try {
            System.out.println(what + ": " + look.call());
        } catch (ExecutionException error) {
            System.out.println(what + ": " + error.getCause().getClass().getSimpleName());
        }
    }

    static void until(String what, Callable<Boolean> holds) throws Exception {
        for (long end = System.nanoTime() + 60_000_000_000L; !holds.call(); Thread.sleep(50)) {
            if (System.nanoTime() > end) throw new TimeoutException(what);
        }
    }

    static void create(String name, int partitions, Map<String, String> configs) throws Exception {
        admin.createTopics(List.of(new NewTopic(name, Optional.of(partitions), Optional.empty()).configs(configs))).all().get();
        until(name, () -> admin.listTopics().names().get().contains(name));
    }

    static List<ConsumerRecord<String, String>> read(Consumer<String, String> consumer, int count) throws Exception {
        var all = new ArrayList<ConsumerRecord<String, String>>();
        until(count + " records", () -> {
            consumer.poll(Duration.ofMillis(100)).forEach(all::add);
            return all.size() >= count;
        });
        return all;
    }

    static void topics() throws Exception {
        create("stamped", 1, Map.of("message.timestamp.type", "LogAppendTime", "max.message.bytes", "2000", "segment.bytes", "52428800",
            "compression.type", "producer", "min.compaction.lag.ms", "1000"));
        try (var producer = producer(); var consumer = consumer()) {
            say("a topic that nobody created", () -> producer.send(new ProducerRecord<>("fresh", "a")).get().offset());
            long time = producer.send(new ProducerRecord<>("stamped", 0, 5L, "k", "v")).get().timestamp();
            consumer.assign(List.of(new TopicPartition("stamped", 0)));
            var record = read(consumer, 1).get(0);
            say("the broker's time", () -> List.of(record.timestampType(), record.timestamp() == time, time > 5));
            say("a large record", () -> producer.send(new ProducerRecord<>("stamped", "x".repeat(3000))).get());
        }
        var topic = new ConfigResource(ConfigResource.Type.TOPIC, "stamped");
        admin.incrementalAlterConfigs(Map.of(topic, List.of(
            new AlterConfigOp(new ConfigEntry("retention.ms", "7200000"), AlterConfigOp.OpType.SET),
            new AlterConfigOp(new ConfigEntry("segment.bytes", ""), AlterConfigOp.OpType.DELETE),
            new AlterConfigOp(new ConfigEntry("cleanup.policy", "compact"), AlterConfigOp.OpType.APPEND)))).all().get();
        Callable<Object> own = () -> admin.describeConfigs(List.of(topic)).all().get().get(topic).entries().stream()
            .filter(one -> one.source() == ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG).map(one -> one.name() + "=" + one.value()).sorted().toList();
        until("the change", () -> own.call().toString().contains("7200000"));
        say("settings", own);
    }

    static void compression() throws Exception {
        for (var codec : List.of("gzip", "snappy", "lz4", "zstd")) {
            create(codec, 1, Map.of());
            long now = System.currentTimeMillis();
            try (var producer = producer("compression.type", codec, "linger.ms", "60000"); var consumer = consumer()) {
                for (int n = 0; n < 10; n++) producer.send(new ProducerRecord<>(codec, 0, now + n, "k", "v".repeat(100)));
                producer.flush();
                var found = consumer.offsetsForTimes(Map.of(new TopicPartition(codec, 0), now + 6)).values().iterator().next();
                say("a time within a batch of " + codec, () -> List.of(found.offset(), found.timestamp() - now));
            }
        }
    }

    static void groups(String protocol) throws Exception {
        var name = List.of(protocol);
        Callable<Object> listed = () -> admin.listGroups().all().get().stream().filter(one -> one.groupId().equals(protocol))
            .map(one -> List.of(one.type(), one.protocol(), one.groupState())).toList();
        Callable<ConsumerGroupDescription> described = () -> admin.describeConsumerGroups(name).all().get().get(protocol);
        try (var member = consumer("group.id", protocol, "group.protocol", protocol)) {
            if (protocol.equals("consumer")) member.subscribe(new SubscriptionPattern("gz.p|lz"));
            else member.subscribe(List.of("gzip"));
            read(member, 10);
            member.commitSync();
            until("a stable group", () -> listed.call().toString().contains("Stable"));
            say(protocol + " listed", listed);
            say(protocol + " members", () -> described.call().members().stream().map(one -> one.assignment().topicPartitions()).toList());
            say(protocol + " deleted in use", () -> admin.deleteConsumerGroups(name).all().get());
        }
        until("an empty group", () -> described.call().groupState() == GroupState.EMPTY);
        say(protocol + " deleted", () -> admin.deleteConsumerGroups(name).all().get());
        say(protocol + " deleted again", () -> admin.deleteConsumerGroups(name).all().get());
        say(protocol + " offsets", () -> admin.listConsumerGroupOffsets(protocol).partitionsToOffsetAndMetadata().get());
        say(protocol + " listed at last", listed);
    }

    static void transactions() throws Exception {
        create("paid", 1, Map.of());
        var partition = new TopicPartition("paid", 0);
        Callable<TransactionDescription> described = () -> admin.describeTransactions(List.of("payer")).description("payer").get();
        Callable<Object> producers = () -> admin.describeProducers(List.of(partition)).partitionResult(partition).get().activeProducers().stream()
            .map(ProducerState::currentTransactionStartOffset).toList();
        try (var producer = producer("transactional.id", "payer")) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("paid", "a")).get();
            var open = new ListTransactionsOptions().filterStates(List.of(TransactionState.ONGOING));
            say("open transactions", () -> admin.listTransactions(open).all().get().stream().map(TransactionListing::transactionalId).toList());
            var it = described.call();
            say("the transaction", () -> List.of(it.state(), it.topicPartitions(), it.transactionTimeoutMs(), it.transactionStartTimeMs().isPresent()));
            say("open from", producers);
            producer.commitTransaction();
        }
        until("the markers", () -> described.call().state() == TransactionState.COMPLETE_COMMIT);
        say("open at last", producers);
        say("an unknown transaction", () -> admin.describeTransactions(List.of("nobody")).all().get());
    }

    /** Counts with a store and a repartition. The second instance has no local state, so it restores the changelog. */
    static void streams() throws Exception {
        create("numbers", 3, Map.of());
        create("counts", 1, Map.of());
        var builder = new StreamsBuilder();
        builder.stream("numbers", Consumed.with(Serdes.String(), Serdes.String()))
            .groupBy((key, value) -> Integer.parseInt(value) % 3 == 0 ? "fizz" : "other", Grouped.with(Serdes.String(), Serdes.String()))
            .count().toStream().mapValues(count -> count.toString()).to("counts", Produced.with(Serdes.String(), Serdes.String()));
        var counts = new TreeMap<String, Integer>();
        try (var producer = producer(); var consumer = consumer("isolation.level", "read_committed")) {
            consumer.assign(List.of(new TopicPartition("counts", 0)));
            for (int sent : List.of(450, 900)) {
                for (int n = sent - 450; n < sent; n++) producer.send(new ProducerRecord<>("numbers", "k" + n, "" + n));
                var state = Files.createTempDirectory("streams");
                var streams = new KafkaStreams(builder.build(), settings("application.id", "counter", "processing.guarantee", "exactly_once_v2",
                    "state.dir", state.toString(), "session.timeout.ms", "6000", "heartbeat.interval.ms", "1000"));
                streams.start();
                until(sent + " counted", () -> {
                    consumer.poll(Duration.ofMillis(100)).forEach(record -> counts.put(record.key(), Integer.parseInt(record.value())));
                    return counts.values().stream().mapToInt(count -> count).sum() >= sent;
                });
                streams.close();
                try (var files = Files.walk(state)) {
                    files.sorted(Comparator.reverseOrder()).forEach(file -> file.toFile().delete());
                }
            }
        }
        say("counts", () -> counts);
    }
}
