# Usage: pip install 'kafka-python>=3,<4' lz4 python-snappy zstandard; python reproduce.py HOST:PORT
# It exits with 1 while the bug is present, with 0 if the answer is right, and with 2 if it does not get that far.
import os
import socket
import struct
import sys
import time
import uuid
from collections.abc import Callable
from typing import Any

from kafka import errors
from kafka.protocol import admin, consumer, metadata, producer
from kafka.record import default_records, memory_records

Answer = dict[str, Any]
BOOTSTRAP = sys.argv[1] if len(sys.argv) > 1 else "localhost:9092"
PREFIX = f"reproduce-{uuid.uuid4().hex[:8]}-"  # of topics, groups and transactional ids
T = int(time.time() * 1000)  # timestamps count from here
REPLICAS = 1
UNKNOWN_SERVER_ERROR = -1
NOT_READY = {3, 5, 6, 14, 15, 16, 41, 51, 100}  # a topic, a leader or a coordinator is not ready yet
FAILURES = (OSError, ValueError, LookupError, struct.error, errors.KafkaError)  # of a response that is missing or invalid
APIS = {name: getattr(module, name) for module in (admin, consumer, metadata, producer) for name in dir(module)}
sockets: dict[str, socket.socket] = {}
state: dict[Any, Any] = {}


def send(address: str, frame: bytes, has_response: bool = True) -> bytes:
    if address not in sockets:
        host, port = address.rsplit(":", 1)
        sockets[address] = socket.create_connection((host, int(port)), timeout=20)
    sockets[address].sendall(frame)
    if not has_response:
        return b""
    stream = sockets[address].makefile("rb")
    return stream.read(struct.unpack(">i", stream.read(4))[0])


def build(kind: Any, fields: Answer) -> Any:
    for name, value in fields.items():
        if isinstance(value, list) and value and isinstance(value[0], dict):
            fields[name] = [build(kind.fields[name].data_class, one) for one in value]
    return kind(**fields)


def has_foreign_tag(part: Any) -> bool:
    inner = part if isinstance(part, list) else [getattr(part, name, None) for name in getattr(part, "fields", ())]
    return bool(getattr(part, "unknown_tags", None)) or any(has_foreign_tag(one) for one in inner)


def ask(address: str, api: str, version: int = 99, /, **fields: Any) -> Any:
    """Sends a request in this version, or in the newest before it that both sides have."""
    request = build(APIS[api + "Request"], fields)
    served = {one.api_key: one.max_version for one in ask(address, "ApiVersions").api_keys} if fields else {}
    request.API_VERSION = min(version, request.max_version, served.get(request.API_KEY, 0))
    request.with_header()
    response = send(address, request.encode(header=True, framed=True), fields.get("acks") != 0)
    decoded = response and APIS[api + "Response"].decode(response, version=request.API_VERSION, header=True)
    if fields and state.get("strict") and has_foreign_tag(decoded):
        raise ValueError(f"the response has a tag that version {request.API_VERSION} of {api} does not have")
    return decoded


def locate(topic: str, partition: int = 0) -> tuple[str, Answer]:
    """The address of a partition's leader, and the fields that name its topic."""
    found = ask(BOOTSTRAP, "Metadata", 12, topics=None)  # to name a topic could create it
    addresses = {one.node_id: f"{one.host}:{one.port}" for one in found.brokers}
    for own in (one for one in found.topics if one.name == PREFIX + topic):
        for one in own.partitions:
            if one.partition_index == partition and one.leader_id in addresses:
                state[topic] = addresses[one.leader_id], {"name": own.name, "topic_id": own.topic_id}
    return state.get(topic, (BOOTSTRAP, {"name": PREFIX + topic}))  # type: ignore


def coordinator(name: str, key_type: int = 0) -> str:
    key = PREFIX + name
    response = ask(BOOTSTRAP, "FindCoordinator", key=key, coordinator_keys=[key], key_type=key_type)
    found = response.coordinators[0] if response.coordinators else response
    return BOOTSTRAP if found.error_code else f"{found.host}:{found.port}"


def create_topic(
    version: int, topic: str, partitions: int, settings: Any = (), validate_only: bool = False, automatically: bool = False
) -> Answer:
    if automatically:
        asked = ask(BOOTSTRAP, "Metadata", version, topics=[{"name": PREFIX + topic}], allow_auto_topic_creation=True)
        return {"error": asked.topics[0].error_code}
    configs = [{"name": name, "value": value} for name, value in dict(settings).items()]
    new = {"name": PREFIX + topic, "num_partitions": partitions, "replication_factor": REPLICAS, "configs": configs}
    asked = ask(BOOTSTRAP, "CreateTopics", version, topics=[new], timeout_ms=10000, validate_only=validate_only)
    return {"error": asked.topics[0].error_code}


def describe_topic(version: int, topic: str) -> Answer:
    found = ask(BOOTSTRAP, "Metadata", version, topics=[{"name": PREFIX + topic}], allow_auto_topic_creation=False).topics[0]
    return {"error": found.error_code, "partitions": len(found.partitions)}


def add_partitions(version: int, topic: str, count: int, validate_only: bool = False) -> Answer:
    topics = [{"name": PREFIX + topic, "count": count, "assignments": None}]
    asked = ask(BOOTSTRAP, "CreatePartitions", version, topics=topics, timeout_ms=10000, validate_only=validate_only)
    return {"error": asked.results[0].error_code}


def delete_topic(version: int, topic: str) -> Answer:
    name = locate(topic)[1]["name"]
    asked = ask(BOOTSTRAP, "DeleteTopics", version, topics=[{"name": name}], topic_names=[name], timeout_ms=10000)
    return {"error": asked.responses[0].error_code}


def alter_setting(version: int, topic: str, name: str, value: str | None) -> Answer:
    configs = [{"name": name, "config_operation": int(value is None), "value": value}]
    resources = [{"resource_type": 2, "resource_name": PREFIX + topic, "configs": configs}]
    return {"error": ask(BOOTSTRAP, "IncrementalAlterConfigs", version, resources=resources).responses[0].error_code}


def describe_setting(version: int, topic: str, name: str) -> Answer:
    resources = [{"resource_type": 2, "resource_name": PREFIX + topic, "configuration_keys": None}]
    found = ask(locate(topic)[0], "DescribeConfigs", version, resources=resources).results[0]
    return {"error": found.error_code, "value": {one.name: one.value for one in found.configs}.get(name)}


def init_producer(version: int, producer: str, transactional: bool = False, new_protocol: bool = False) -> Answer:
    name, address = (PREFIX + producer, coordinator(producer, 1)) if transactional else (None, BOOTSTRAP)
    got = ask(address, "InitProducerId", version, transactional_id=name, transaction_timeout_ms=300000)
    if not got.error_code:
        ids = {"transactional_id": name, "producer_id": got.producer_id, "producer_epoch": got.producer_epoch}
        state[producer, "fenced"] = state.get(producer)
        state[producer] = {"ids": ids, "added": set(), "adds": transactional and not new_protocol}
    return {"error": got.error_code}


def to_bytes(text: str | None) -> bytes | None:
    """At the end of a text, +N stands for N dots."""
    start, _, dots = (text or "").partition("+")
    return None if text is None else (start + "." * int(dots or 0)).encode()


def encode_batch(batch: Answer, codec: str | None, ids: Answer) -> bytes:
    class Builder(default_records.DefaultRecordBatchBuilder):  # type: ignore
        def _maybe_compress(self) -> bool:  # even if that makes it no smaller
            if codec:
                self._buffer[61:] = getattr(default_records, codec + "_encode")(bytes(self._buffer[61:]))
            return bool(codec)

    number = [None, "gzip", "snappy", "lz4", "zstd"].index(codec)
    sequence = batch.get("sequence", 0) if ids["producer_id"] >= 0 else -1
    builder = Builder(2, number, ids["transactional_id"], ids["producer_id"], ids["producer_epoch"], sequence, 1 << 30)
    for at, one in enumerate(batch["records"]):
        headers = [(name, to_bytes(value)) for name, value in one.get("headers", [])]
        builder.append(at, T + one.get("timestamp", 0), to_bytes(one.get("key")), to_bytes(one.get("value")), headers)
    return bytes(builder.build())


def produce(
    version: int, batches: Any, acks: int = -1, codec: str | None = None, producer: str = "", attempt: str = ""
) -> Answer:
    own = state.get((producer, "fenced") if attempt == "fenced" else producer) or {}
    ids = own.get("ids", {"transactional_id": None, "producer_id": -1, "producer_epoch": -1})
    ids["producer_epoch"] += attempt == "raised-epoch"
    topics: dict[str, Answer] = {}
    for batch in batches:
        address, named = locate(batch["topic"], batch["partition"])
        if own.get("adds") and (named["name"], batch["partition"]) not in own["added"]:
            fields = {**ids, "topics": [{"name": named["name"], "partitions": [batch["partition"]]}]}
            fields = {"v3_and_below_" + name: value for name, value in fields.items()}
            added = ask(coordinator(producer, 1), "AddPartitionsToTxn", 3, **fields)
            if error := added.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code:
                return {"error": error, "batches": [{"error": error}] * len(batches)}
            own["added"].add((named["name"], batch["partition"]))
        data = {"index": batch["partition"], "records": encode_batch(batch, codec, ids)}
        topics.setdefault(named["name"], {**named, "partition_data": []})["partition_data"].append(data)
    fields = {"transactional_id": ids["transactional_id"], "acks": acks, "topic_data": list(topics.values())}
    if not (response := ask(address, "Produce", version, timeout_ms=10000, **fields)):
        return {"error": ask(address, "ApiVersions").error_code}
    found = {(one.name or one.topic_id, part.index): part for one in response.responses for part in one.partition_responses}
    key = "name" if response.responses[0].name else "topic_id"
    parts = [found[topics[PREFIX + batch["topic"]][key], batch["partition"]] for batch in batches]
    answers = [{"error": part.error_code, "offset": part.base_offset} for part in parts]
    return {"error": min(one["error"] for one in answers), "batches": answers}


def end_transaction(version: int, producer: str, commit: bool, fenced: bool = False) -> Answer:
    own = state[(producer, "fenced") if fenced else producer]
    ended = ask(coordinator(producer, 1), "EndTxn", version, committed=commit, **own["ids"])
    if not ended.error_code and not fenced:
        own["added"].clear()
        if version >= 5:
            own["ids"].update(producer_id=ended.producer_id, producer_epoch=ended.producer_epoch)
    return {"error": ended.error_code}


def to_text(data: bytes | None) -> str | None:
    text = bytes(data or b"").decode(errors="replace")
    dots = len(text) - len(text.rstrip("."))
    return None if data is None else text.rstrip(".") + (f"+{dots}" if dots else "")


def fetch(
    version: int, topic: str, partition: int, offset: int, read_committed: bool = False, max_bytes: int = 4 << 20
) -> Answer:
    """Reads to the end of the log, and leaves out what a consumer would."""
    address, named = locate(topic, partition)
    records: dict[int, Any] = {}
    timestamps: dict[int, int] = {}
    while True:
        wanted = {"partition": partition, "fetch_offset": offset, "partition_max_bytes": max_bytes}
        topics = [{"topic": named["name"], "topic_id": named.get("topic_id"), "partitions": [wanted]}]
        limits = {"max_wait_ms": 10, "min_bytes": 1, "max_bytes": max_bytes, "isolation_level": int(read_committed)}
        response = ask(address, "Fetch", version, replica_id=-1, topics=topics, **limits)
        if response.error_code:
            return {"error": response.error_code, "records": records, "timestamps": timestamps}
        found, before, end = response.responses[0].partitions[0], offset, -1
        aborted = {(one.producer_id, one.first_offset) for one in found.aborted_transactions or [] if read_committed}
        batches = memory_records.MemoryRecords(bytes(found.records or b""))
        while batch := batches.next_batch():
            if not batch.validate_crc() or batch.base_offset < end:
                raise ValueError(f"the batch at offset {batch.base_offset} is damaged or out of order")
            own, end = {one for one in aborted if one[0] == batch.producer_id and one[1] <= batch.last_offset}, batch.next_offset
            for one in batch:
                if batch.is_control_batch:
                    aborted -= own if one.key[2:4] == b"\0\0" else set()
                elif one.offset >= offset and not (own and batch.is_transactional):
                    records[one.offset] = [to_text(one.key), to_text(one.value), [[a, to_text(b)] for a, b in one.headers]]
                    timestamps[one.offset] = one.timestamp - T
            offset = max(offset, end)
        if found.error_code or offset == before or offset >= found.high_watermark:
            return {"error": found.error_code, "records": records, "timestamps": timestamps, "high_watermark": found.high_watermark}


def list_offsets(version: int, topic: str, partition: int, target: Any) -> Answer:
    timestamp = {"start": -2, "end": -1, "stable-end": -1, "largest-timestamp": -3}.get(target) or T + target
    topics = [{"name": PREFIX + topic, "partitions": [{"partition_index": partition, "timestamp": timestamp}]}]
    fields = {"replica_id": -1, "isolation_level": int(target == "stable-end"), "topics": topics, "timeout_ms": 10000}
    found = ask(locate(topic, partition)[0], "ListOffsets", version, **fields).topics[0].partitions[0]
    return {"error": found.error_code, "offset": found.offset}


def delete_records(version: int, topic: str, partition: int, offset: int) -> Answer:
    topics = [{"name": PREFIX + topic, "partitions": [{"partition_index": partition, "offset": offset}]}]
    found = ask(locate(topic, partition)[0], "DeleteRecords", version, topics=topics, timeout_ms=10000).topics[0].partitions[0]
    return {"error": found.error_code, "offset": found.low_watermark}


def text(value: str) -> bytes:
    return struct.pack(">B", len(value) + 1) + value.encode()


def heartbeat(version: int, group: str, member: str, epoch: int, topic: str = "") -> Answer:
    """ConsumerGroupHeartbeat, which kafka-python lacks."""
    request = struct.pack(">hhihB", 68, version, 1, 0, 0) + text(PREFIX + group) + text(member) + struct.pack(">iH", epoch, 0)
    request += struct.pack(">iB", 60000, 2) + text(PREFIX + topic) if topic else struct.pack(">iB", -1, 0)
    request += b"\0" * (version + 1) + (b"\1\0" if topic else b"\0\0")
    response = send(coordinator(group), struct.pack(">i", len(request)) + request)
    error = struct.unpack_from(">h", response, 9)[0]
    if topic and not error:
        end = 12 + response[12]
        state[group, "member"] = response[13:end].decode() or member, struct.unpack_from(">i", response, max(end, 13))[0]
    return {"error": error}


def join_group(version: int, group: str, topic: str, consumer_protocol: bool = False) -> Answer:
    if consumer_protocol:
        return heartbeat(version, group, uuid.uuid4().hex, 0, topic)
    address, name = coordinator(group), (PREFIX + topic).encode()
    listed = struct.pack(">hih", 0, 1, len(name)) + name
    protocols = [{"name": "range", "metadata": listed + struct.pack(">i", -1)}]
    fields = {"group_id": PREFIX + group, "session_timeout_ms": 60000, "rebalance_timeout_ms": 5000, "protocol_type": "consumer"}
    joined = ask(address, "JoinGroup", version, member_id="", protocols=protocols, **fields)
    if joined.error_code == 79:  # MEMBER_ID_REQUIRED
        joined = ask(address, "JoinGroup", version, member_id=joined.member_id, protocols=protocols, **fields)
    if joined.error_code:
        return {"error": joined.error_code}
    state[group, "member"], assignment = (joined.member_id, joined.generation_id), listed + struct.pack(">iii", 1, 0, -1)
    fields = {"group_id": PREFIX + group, "member_id": joined.member_id, "protocol_type": "consumer", "protocol_name": "range"}
    assignments = [{"member_id": joined.member_id, "assignment": assignment}]
    synced = ask(address, "SyncGroup", generation_id=joined.generation_id, assignments=assignments, **fields)
    return {"error": synced.error_code, "value": "its own assignment" if synced.assignment == assignment else synced.assignment}


def leave_group(version: int, group: str, consumer_protocol: bool = False) -> Answer:
    member, _ = state[group, "former-member"] = state[group, "member"]
    if consumer_protocol:
        return heartbeat(version, group, member, -1)
    fields = {"group_id": PREFIX + group, "member_id": member, "members": [{"member_id": member}]}
    return {"error": ask(coordinator(group), "LeaveGroup", version, **fields).error_code}


def commit_offset(
    version: int, group: str, topic: str, partition: int, offset: int, metadata: str = "", by: str = "", producer: str = ""
) -> Answer:
    named, committed = locate(topic)[1], {"partition_index": partition, "committed_offset": offset, "committed_metadata": metadata}
    if producer:
        own = state[producer]
        if own["adds"]:
            added = ask(coordinator(producer, 1), "AddOffsetsToTxn", group_id=PREFIX + group, **own["ids"])
            if added.error_code:
                return {"error": added.error_code}
        api, fields, named = "TxnOffsetCommit", own["ids"], {"name": named["name"]}
    else:
        member, generation = state.get((group, by), ("", -1))
        api, fields = "OffsetCommit", {"member_id": member, "generation_id_or_member_epoch": generation}
    response = ask(coordinator(group), api, version, group_id=PREFIX + group, topics=[{**named, "partitions": [committed]}], **fields)
    return {"error": response.topics[0].partitions[0].error_code}


def fetch_offset(version: int, group: str, topic: str, partition: int) -> Answer:
    old = [{"name": PREFIX + topic, "partition_indexes": [partition]}]
    new = [{"group_id": PREFIX + group, "topics": [{**locate(topic)[1], "partition_indexes": [partition]}]}]
    response = ask(coordinator(group), "OffsetFetch", version, group_id=PREFIX + group, topics=old, groups=new)
    response = response.groups[0] if version >= 8 else response
    if response.error_code:
        return {"error": response.error_code}
    found = response.topics[0].partitions[0]
    return {"error": found.error_code, "committed": [found.committed_offset, found.metadata or ""]}


def delete_offsets(version: int, group: str, topic: str = "", partition: int = 0) -> Answer:
    if not topic:
        return {"error": ask(coordinator(group), "DeleteGroups", version, groups_names=[PREFIX + group]).results[0].error_code}
    topics = [{"name": PREFIX + topic, "partitions": [{"partition_index": partition}]}]
    response = ask(coordinator(group), "OffsetDelete", version, group_id=PREFIX + group, topics=topics)
    return {"error": response.error_code or response.topics[0].partitions[0].error_code}


def take(data: bytearray, layout: str) -> list[Any]:
    """Removes fields from the start of a response. A * is a string or bytes, a # the size of an array, and a letter is as in struct."""
    fields: list[Any] = []
    for letter in layout:
        if letter in "*#":
            size = next(at for at, byte in enumerate(data) if byte < 128) + 1
            count = max(sum((byte & 127) << 7 * at for at, byte in enumerate(data[:size])) - 1, 0)
            fields.append(count if letter == "#" else bytes(data[size : size + count]))
            del data[: size + (letter == "*") * count]
        else:
            fields += struct.unpack_from(">" + letter, data)
            del data[: struct.calcsize(letter)]
    return fields


def share_fetch(version: int, group: str, topic: str, partition: int, acknowledge: str, due: list[int]) -> Answer:
    """Joins a share group, acquires records until it has those that are due, acknowledges them, and leaves. kafka-python lacks these requests."""
    (leader, named), member, deadline = locate(topic, partition), uuid.uuid4().hex, time.time() + 20
    topic_id = named["topic_id"].bytes

    def call(address: str, key: int, version: int, epoch: int, body: bytes) -> bytearray:
        request = struct.pack(">hhihB", key, version, 1, 0, 0) + text(PREFIX + group) + text(member) + struct.pack(">i", epoch) + body
        return bytearray(send(address, struct.pack(">i", len(request) + 1) + request + b"\0")[9:])

    configs = [{"name": "share.auto.offset.reset", "config_operation": 0, "value": "earliest"}]
    ask(BOOTSTRAP, "IncrementalAlterConfigs", resources=[{"resource_type": 32, "resource_name": PREFIX + group, "configs": configs}])
    epoch, response = 0, bytearray()
    while topic_id not in response and time.time() < deadline:
        time.sleep(0.3)
        response = call(coordinator(group), 76, 1, epoch, b"\0\0" if epoch else b"\0\2" + text(named["name"]))
        epoch = take(response, "h**i")[3]
    records: dict[int, Any] = {}
    ranges: list[list[int]] = []
    error, epoch, had_all, place = 0, 0, False, b"\2" + topic_id + struct.pack(">Bi", 2, partition)
    while not had_all and time.time() < deadline + 5:
        had_all, limits = epoch > 0 and set(due) <= set(records), struct.pack(">5i", 100, 1, 4 << 20, 500, 500) + b"\0\0" * (version - 1)
        response, epoch = call(leader, 78, version, epoch, limits + place + b"\1\0\0\1"), epoch + 1
        error, _, _, topics = take(response, "h*i#")
        if topics:
            *_, error, _, _, _, _, _, _, data, count = take(response, "qq#ih*h*iiB*#")
            acquired, batches = [take(response, "qqhB")[:2] for _ in range(count)], memory_records.MemoryRecords(data)
            while batch := batches.next_batch():
                for one in [] if batch.is_control_batch else batch:
                    if any(first <= one.offset <= last for first, last in acquired):
                        records[one.offset] = [to_text(one.key), to_text(one.value), [[a, to_text(b)] for a, b in one.headers]]
            ranges += acquired
    kind = ["accept", "release", "reject"].index(acknowledge) + 1
    listed = bytes([len(ranges) + 1]) + b"".join(struct.pack(">qqBBB", first, last, 2, kind, 0) for first, last in sorted(ranges))
    call(leader, 79, version, -1, b"\0" * (version - 1) + (place + listed + b"\0\0" if ranges else b"\1"))
    call(coordinator(group), 76, 1, -1, b"\0\0")
    return {"error": error, "records": records}


def wait(ms: int) -> Answer:
    time.sleep(ms / 1000)
    return {"error": 0}


def restart(how: str) -> Answer:
    """Runs the shell command in the variable RESTART with "stop" or "kill" as its argument, or else asks you."""
    if "RESTART" in os.environ:
        os.system(f"{os.environ['RESTART']} {how}")
    else:
        input(f"Now {how} all brokers, start them again, and press Enter when they are up. ")
    sockets.clear()
    return {"error": 0}


def until_ready(step: Callable[[], Answer]) -> None:
    try:
        for _ in range(50):
            if (answer := step())["error"] not in NOT_READY:
                break
            time.sleep(0.1)
    except FAILURES as error:
        print("a step before the last one failed:", repr(error))
        sys.exit(2)
    print(answer)
    time.sleep(0.2)  # brokers apply changes of topics a moment later


def expect(step: Callable[[], Answer], is_right: Callable[[Answer], bool], is_read: bool, may_fail: bool) -> None:
    state["strict"] = may_fail
    for _ in range(50):
        try:
            answer = step()
            if is_right(answer) and (answer["error"] not in NOT_READY or is_read):
                print(answer, "is right")
                sys.exit(0)
        except FAILURES as error:
            if not may_fail:  # the bug is a wrong answer, not a missing one
                print("the last step failed:", repr(error))
                sys.exit(2)
            answer = {"error": repr(error)}
            break
        if not is_read and answer["error"] not in NOT_READY:
            break
        time.sleep(0.1)
    print(answer, "is WRONG")
    sys.exit(1)
