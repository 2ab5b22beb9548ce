# Usage: pip install 'kafka-python>=3,<4' lz4 python-snappy zstandard; python reproduce.py HOST:PORT
# It exits with 1 while the bug is present, with 0 if the answer is right, and with 2 if it does not get that far.
import os
import socket
import struct
import sys
import time
import traceback
import uuid
from collections.abc import Callable
from typing import Any

sys.stdout.reconfigure(line_buffering=True)  # type: ignore
sys.excepthook = lambda *error: (traceback.print_exception(*error), os._exit(2))  # Python's own code would be 1
try:
    from kafka import errors
    from kafka.protocol import admin, consumer, metadata, producer
    from kafka.record import default_records, memory_records
except ImportError as error:
    raise RuntimeError("install the libraries as the second line of this script says") from error

Answer = dict[str, Any]
BOOTSTRAP = sys.argv[1] if len(sys.argv) > 1 else "localhost:9092"
PREFIX = f"reproduce-{uuid.uuid4().hex[:8]}-"  # of topics, groups and transactional ids
T = int(time.time() * 1000)  # timestamps count from here
REPLICAS = 1
UNKNOWN_SERVER_ERROR = -1
NOT_READY = {3, 5, 6, 14, 15, 16, 19, 41, 51, 78, 89, 100, 103}  # a topic, a leader or a coordinator is not ready yet
FAILURES = (OSError, ValueError, LookupError, struct.error, errors.KafkaError)  # of a response that is missing or invalid
APIS = {name: getattr(module, name) for module in (admin, consumer, metadata, producer) for name in dir(module)}
sockets: dict[str, socket.socket] = {}
state: dict[Any, Any] = {}
beats: dict[str, Callable[[], Answer]] = {}  # of the members whose session timeout the broker chooses


def receive(connection: socket.socket) -> bytes:
    stream = connection.makefile("rb")
    return stream.read(struct.unpack(">i", stream.read(4))[0])


def send(address: str, frame: bytes, has_response: bool = True) -> bytes:
    if address not in sockets:
        host, port = address.rsplit(":", 1)
        sockets[address] = socket.create_connection((host, int(port)), timeout=20)
    sockets[address].sendall(frame)
    return receive(sockets[address]) if has_response else b""


def build(kind: Any, fields: Answer) -> Any:
    for name, value in fields.items():
        if isinstance(value, list) and value and isinstance(value[0], dict):
            fields[name] = [build(kind.fields[name].data_class, one) for one in value]
    return kind(**fields)


def has_foreign_tag(part: Any) -> bool:
    if isinstance(part, list):
        return any(has_foreign_tag(one) for one in part)
    return hasattr(part, "unknown_tags") and bool(part.unknown_tags or has_foreign_tag([getattr(part, name, None) for name in part.fields]))


def ask(address: str, api: str, version: int = 99, meanwhile: Any = None, /, **fields: Any) -> Any:
    """Sends a request in this version, or in the newest before it that both sides have."""
    request = build(APIS[api + "Request"], fields)
    served = {one.api_key: one.max_version for one in ask(address, "ApiVersions").api_keys} if fields else {}
    request.API_VERSION = min(version, request.max_version, served.get(request.API_KEY, 0))
    request.with_header()
    response = send(address, request.encode(header=True, framed=True), fields.get("acks") != 0 and not meanwhile)
    if meanwhile:
        waiting = sockets.pop(address)
        meanwhile()
        response = receive(waiting)
    decoded = response and APIS[api + "Response"].decode(response, version=request.API_VERSION, header=True)
    if fields and state.get("strict") and has_foreign_tag(decoded):
        raise ValueError(f"the response has a tag that version {request.API_VERSION} of {api} does not have")
    time.sleep(max(getattr(decoded, "throttle_time_ms", 0) or 0, 0) / 1000)
    return decoded


def only(results: Any, field: str, wanted: Any) -> Any:
    """The result that was asked for."""
    return {getattr(one, field): one for one in results}[wanted]


def at(topic: str, partition: int, recorded: int) -> int:
    """An offset of the recorded run, moved as far as the batch before it has moved in this run."""
    batches = state.get((topic, partition), {})
    before = max((one for one in batches if one <= recorded), default=None)
    return recorded if before is None else int(recorded - before + batches[before])


def controller() -> str:
    found = ask(BOOTSTRAP, "Metadata", 12, topics=[])
    return {one.node_id: f"{one.host}:{one.port}" for one in found.brokers}.get(found.controller_id, BOOTSTRAP)


def has_own_id(topic: str, result: Any) -> bool:
    """Whether a topic has kept its id, which no deleted topic has had."""
    got = getattr(result, "topic_id", None)
    return not got or not got.int or state.setdefault((topic, "id"), got) == got != state.get((topic, "former id"))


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
        found = only(asked.topics, "name", PREFIX + topic)
        return {"error": found.error_code, "has_own_id": has_own_id(topic, found)}
    configs = [{"name": name, "value": value} for name, value in dict(settings).items()]
    new = {"name": PREFIX + topic, "num_partitions": partitions, "replication_factor": REPLICAS, "configs": configs}
    asked = ask(controller(), "CreateTopics", version, topics=[new], timeout_ms=10000, validate_only=validate_only)
    found = only(asked.topics, "name", PREFIX + topic)
    is_own = bool(validate_only or found.error_code) or has_own_id(topic, found)
    return {"error": found.error_code, "partitions": found.num_partitions, "has_own_id": is_own}


def describe_topic(version: int, topic: str) -> Answer:
    asked = ask(BOOTSTRAP, "Metadata", version, topics=[{"name": PREFIX + topic}], allow_auto_topic_creation=False)
    found = only(asked.topics, "name", PREFIX + topic)
    numbers = sorted(one.partition_index for one in found.partitions)
    are_replicas = all({one.leader_id, *one.isr_nodes} <= {-1, *one.replica_nodes} for one in found.partitions)
    if numbers != list(range(len(numbers))) or found.is_internal or not are_replicas:
        raise ValueError(f"this topic is impossible: {found}")
    return {"error": found.error_code, "partitions": len(numbers), "has_own_id": bool(found.error_code) or has_own_id(topic, found)}


def add_partitions(version: int, topic: str, count: int, validate_only: bool = False, too_few: bool = False) -> Answer:
    topics = [{"name": PREFIX + topic, "count": count, "assignments": None}]
    asked = ask(controller(), "CreatePartitions", version, topics=topics, timeout_ms=10000, validate_only=validate_only)
    return {"error": only(asked.results, "name", PREFIX + topic).error_code}


def delete_topic(version: int, topic: str) -> Answer:
    name = locate(topic)[1]["name"]
    asked = ask(controller(), "DeleteTopics", version, topics=[{"name": name}], topic_names=[name], timeout_ms=10000)
    found = only(asked.responses, "name", name)
    is_own = has_own_id(topic, found)
    if not found.error_code:
        state[topic, "former id"] = state.pop((topic, "id"), None)
        for key in [key for key in state if isinstance(key, tuple) and (key[0] == "session" or (key[0] == topic and key[1] in range(99)))]:
            del state[key]
    return {"error": found.error_code, "has_own_id": is_own}


def alter_setting(version: int, topic: str, name: str, value: str | None) -> Answer:
    configs = [{"name": name, "config_operation": int(value is None), "value": value}]
    resources = [{"resource_type": 2, "resource_name": PREFIX + topic, "configs": configs}]
    asked = ask(controller(), "IncrementalAlterConfigs", version, resources=resources)
    return {"error": only(asked.responses, "resource_name", PREFIX + topic).error_code}


def describe_setting(version: int, topic: str, name: str) -> Answer:
    resources = [{"resource_type": 2, "resource_name": PREFIX + topic, "configuration_keys": None}]
    found = only(ask(locate(topic)[0], "DescribeConfigs", version, resources=resources).results, "resource_name", PREFIX + topic)
    return {"error": found.error_code, "value": {one.name: one.value for one in found.configs}.get(name)}


def is_new(producer: str, got: Any) -> bool:
    """Whether no producer has had this id with this epoch."""
    taken = state.setdefault("identities", {})
    owner, epoch = taken.get(got.producer_id, (producer, -1))
    taken[got.producer_id] = producer, got.producer_epoch
    return bool(got.producer_id >= 0 and owner == producer and got.producer_epoch > epoch)


def init_producer(version: int, producer: str, transactional: bool = False, new_protocol: bool = False) -> Answer:
    name, address = (PREFIX + producer, coordinator(producer, 1)) if transactional else (None, controller())
    got = ask(address, "InitProducerId", version, transactional_id=name, transaction_timeout_ms=300000)
    if not got.error_code:
        ids = {"transactional_id": name, "producer_id": got.producer_id, "producer_epoch": got.producer_epoch}
        state[producer, "fenced"] = state.get(producer)
        state[producer] = {"ids": ids, "added": set(), "adds": transactional and not new_protocol}
    return {"error": got.error_code, "is_new": not got.error_code and is_new(producer, got)}


def to_bytes(text: str | None) -> bytes | None:
    """At the end of a text, +N stands for N dots."""
    start, _, dots = (text or "").partition("+")
    return None if text is None else (start + "." * int(dots or 0)).encode()


def encode_batch(batch: Answer, codec: str | None, ids: Answer, flaw: str) -> bytes:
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
    data = builder.build()
    data[22] |= 0x20 * (flaw == "control")
    data[60] += flaw == "count"
    struct.pack_into(">I", data, 17, default_records.calc_crc32c(bytes(data[21:])) ^ (flaw == "checksum"))
    return bytes(data)


def produce(
    version: int, batches: Any, acks: int = -1, codec: str | None = None, producer: str = "", attempt: str = "", flaw: str = ""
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
        batch["index"] = 99 if flaw == "partition" else batch["partition"]
        data = {"index": batch["index"], "records": encode_batch(batch, codec, ids, flaw)}
        topics.setdefault(named["name"], {**named, "partition_data": []})["partition_data"].append(data)
    fields = {"transactional_id": ids["transactional_id"], "acks": 2 if flaw == "acks" else acks, "topic_data": list(topics.values())}
    if not (response := ask(address, "Produce", version, timeout_ms=10000, **fields)):
        return {"error": ask(address, "ApiVersions").error_code}
    found = {(one.name or one.topic_id, part.index): part for one in response.responses for part in one.partition_responses}
    key = "name" if response.responses[0].name else "topic_id"
    answers = []
    for batch in batches:
        part = found[topics[PREFIX + batch["topic"]][key], batch["index"]]
        if "recorded" in batch and not part.error_code:
            state.setdefault((batch["topic"], batch["partition"]), {})[batch["recorded"]] = part.base_offset
        timestamp = part.log_append_time_ms - T if part.log_append_time_ms > 0 else None
        answers += [{"error": part.error_code, "offset": part.base_offset, "timestamp": timestamp, "log_start_offset": part.log_start_offset}]
    return {"error": min(one["error"] for one in answers), "batches": answers}


def end_transaction(version: int, producer: str, commit: bool, fenced: bool = False) -> Answer:
    own = state[(producer, "fenced") if fenced else producer]
    ended = ask(coordinator(producer, 1), "EndTxn", version, committed=commit, **own["ids"])
    if not ended.error_code and not fenced:
        own["added"].clear()
        if version >= 5:
            own["ids"].update(producer_id=ended.producer_id, producer_epoch=ended.producer_epoch)
    return {"error": ended.error_code, "is_new": version >= 5 and not ended.error_code and is_new(producer, ended)}


def to_text(data: bytes | None) -> str | None:
    text = bytes(data or b"").decode(errors="replace")
    dots = len(text) - len(text.rstrip("."))
    return None if data is None else text.rstrip(".") + (f"+{dots}" if dots else "")


def consume(read: Answer, found: Any, read_committed: bool) -> bool:
    """Adds what a consumer would return of one response, and says whether it has moved on."""
    before, end = read["offset"], -1
    read.update(error=found.error_code, high_watermark=found.high_watermark)
    read.update(last_stable_offset=found.last_stable_offset, log_start_offset=found.log_start_offset)
    aborted = {(one.producer_id, one.first_offset) for one in found.aborted_transactions or [] if read_committed}
    batches = memory_records.MemoryRecords(bytes(found.records or b""))
    while batch := batches.next_batch():
        if not batch.validate_crc() or batch.base_offset < end:
            raise ValueError(f"the batch at offset {batch.base_offset} is damaged or out of order")
        own, end = {one for one in aborted if one[0] == batch.producer_id and one[1] <= batch.last_offset}, batch.next_offset
        for one in batch:
            if batch.is_control_batch:
                aborted -= own if one.key[2:4] == b"\0\0" else set()
            elif one.offset >= before and not (own and batch.is_transactional):
                read["records"][one.offset] = [to_text(one.key), to_text(one.value), [[a, to_text(b)] for a, b in one.headers]]
                read["timestamps"][one.offset] = one.timestamp - T
                read["offsets"].append(one.offset)
    read["offset"] = read["position"] = max(before, end)
    read["is_done"] = found.error_code or read["offset"] >= found.high_watermark
    return bool(read["offset"] > before)


def fetch_once(address: str, version: int, reads: list[Answer], session: Answer, meanwhile: Any, **fields: Any) -> bool:
    """Sends one request, and says whether another may bring more. In a session, it names only what has changed."""
    wanted = {(one["topic"], one["partition"]): (one["offset"], fields["max_bytes"]) for one in reads}
    topics: dict[str, Answer] = {}
    forgotten: dict[str, Answer] = {}
    for (topic, partition), (offset, _) in (session["known"] | wanted).items():
        named = {"topic": PREFIX + topic, "topic_id": locate(topic, partition)[1].get("topic_id"), "partitions": []}
        if (topic, partition) not in wanted:
            forgotten.setdefault(topic, named)["partitions"].append(partition)
        elif session["known"].get((topic, partition)) != wanted[topic, partition]:
            one = {"partition": partition, "fetch_offset": offset, "partition_max_bytes": fields["max_bytes"]}
            topics.setdefault(topic, named)["partitions"].append(one)
    fields.update(topics=list(topics.values()), forgotten_topics_data=list(forgotten.values()))
    response = ask(address, "Fetch", version, meanwhile, session_id=session["id"], session_epoch=session["epoch"], **fields)
    is_full, may_go_on = session["epoch"] <= 0, response.throttle_time_ms > 0
    if not is_full and response.error_code in (70, 71, 106):  # the broker has dropped the session
        session.update(id=0, epoch=0, known={})
        return True
    if response.session_id and session["epoch"] >= 0:
        session.update(id=response.session_id, epoch=session["epoch"] + 1, known=wanted)
    for read in reads:
        named = locate(read["topic"], read["partition"])[1]
        own = [one for one in response.responses if one.topic == named["name"] or not one.topic and one.topic_id == named.get("topic_id")]
        found = [part for one in own for part in one.partitions if part.partition_index == read["partition"]]
        if response.error_code:
            read.update(error=response.error_code, is_done=True)
        elif found or (is_full and not response.throttle_time_ms):
            may_go_on |= consume(read, found[0], fields["isolation_level"])
    return bool(may_go_on)


def fetch(
    version: int, also: Any = (), read_committed: bool = False, max_bytes: int = 4 << 20, session: bool = False, meanwhile: Any = None, **first: Any
) -> Answer:
    """Reads partitions to their ends, and leaves out what a consumer would."""
    reads = [{**one, "error": 0, "records": {}, "timestamps": {}, "offsets": [], "is_done": False} for one in (first, *also)]
    leaders = [locate(one["topic"], one["partition"])[0] for one in reads]
    limits = {"max_wait_ms": 1000 if meanwhile else 10, "min_bytes": 1, "max_bytes": max_bytes, "isolation_level": int(read_committed)}
    for address in set(leaders):
        own: Answer = {"id": 0, "epoch": 0 if session else -1, "known": {}}
        own = state.setdefault(("session", address, version > 12, read_committed), own) if session else own
        while left := [one for one, leader in zip(reads, leaders, strict=True) if leader == address and not one["is_done"]]:
            if not fetch_once(address, version, left, own, meanwhile, replica_id=-1, **limits) or meanwhile:
                break
    return {"error": min(one["error"] for one in reads), "batches": reads} if also else reads[0]


def long_poll(version: int, write: Answer, **place: Any) -> Answer:
    """Writes to a log while a Fetch waits at its end."""
    written: list[Answer] = []

    def meanwhile() -> None:
        time.sleep(0.05)
        written.extend(produce(99, **write)["batches"])

    read = fetch(version, meanwhile=meanwhile, **place)
    return {"error": min(written[0]["error"], read["error"]), "batches": [written[0], read]}


def list_offsets(version: int, topic: str, partition: int, target: Any) -> Answer:
    timestamp = {"start": -2, "end": -1, "stable-end": -1, "largest-timestamp": -3}.get(target) or T + target
    topics = [{"name": PREFIX + topic, "partitions": [{"partition_index": partition, "timestamp": timestamp}]}]
    fields = {"replica_id": -1, "isolation_level": int(target == "stable-end"), "topics": topics, "timeout_ms": 10000}
    found = ask(locate(topic, partition)[0], "ListOffsets", version, **fields)
    found = only(only(found.topics, "name", PREFIX + topic).partitions, "partition_index", partition)
    return {"error": found.error_code, "offset": found.offset, "timestamp": found.timestamp - T}


def delete_records(version: int, topic: str, partition: int, offset: int) -> Answer:
    topics = [{"name": PREFIX + topic, "partitions": [{"partition_index": partition, "offset": offset}]}]
    found = ask(locate(topic, partition)[0], "DeleteRecords", version, topics=topics, timeout_ms=10000)
    found = only(only(found.topics, "name", PREFIX + topic).partitions, "partition_index", partition)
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
    if epoch >= 0 and not error:
        end = 12 + response[12]
        state[group, "member"] = response[13:end].decode() or member, struct.unpack_from(">i", response, max(end, 13))[0]
    return {"error": error}


def join_group(version: int, group: str, topic: str, consumer_protocol: bool = False) -> Answer:
    if consumer_protocol:
        beats[group] = lambda: heartbeat(version, group, state[group, "member"][0], state[group, "member"][1])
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
    members = [(one.member_id, one.metadata) for one in joined.members]
    if (joined.leader, joined.protocol_name, members) != (joined.member_id, "range", [(joined.member_id, listed + struct.pack(">i", -1))]):
        raise ValueError(f"the only member is not told that it leads itself: {joined}")
    state[group, "member"], assignment = (joined.member_id, joined.generation_id), listed + struct.pack(">iii", 1, 0, -1)
    fields = {"group_id": PREFIX + group, "member_id": joined.member_id, "protocol_type": "consumer", "protocol_name": "range"}
    assignments = [{"member_id": joined.member_id, "assignment": assignment}]
    synced = ask(address, "SyncGroup", generation_id=joined.generation_id, assignments=assignments, **fields)
    return {"error": synced.error_code, "value": "its own assignment" if synced.assignment == assignment else synced.assignment}


def leave_group(version: int, group: str, consumer_protocol: bool = False) -> Answer:
    member, _ = state[group, "former-member"] = state[group, "member"]
    beats.pop(group, None)
    if consumer_protocol:
        return heartbeat(version, group, member, -1)
    fields = {"group_id": PREFIX + group, "member_id": member, "members": [{"member_id": member}]}
    return {"error": ask(coordinator(group), "LeaveGroup", version, **fields).error_code}


def commit_offset(
    version: int, group: str, topic: str, partition: int, offset: int, metadata: str = "", leader_epoch: int = -1, by: str = "", producer: str = ""
) -> Answer:
    named, committed = locate(topic)[1], {"partition_index": partition, "committed_offset": offset, "committed_metadata": metadata}
    committed["committed_leader_epoch"] = leader_epoch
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
    return {"error": only(response.topics[0].partitions, "partition_index", partition).error_code}


def fetch_offset(version: int, group: str, topic: str, partition: int) -> Answer:
    old = [{"name": PREFIX + topic, "partition_indexes": [partition]}]
    new = [{"group_id": PREFIX + group, "topics": [{**locate(topic)[1], "partition_indexes": [partition]}]}]
    response = ask(coordinator(group), "OffsetFetch", version, group_id=PREFIX + group, topics=old, groups=new)
    response = response.groups[0] if version >= 8 else response
    if response.error_code:
        return {"error": response.error_code}
    found = only(response.topics[0].partitions, "partition_index", partition)
    return {"error": found.error_code, "committed": [found.committed_offset, found.metadata or ""], "leader_epoch": found.committed_leader_epoch}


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
    ask(controller(), "IncrementalAlterConfigs", resources=[{"resource_type": 32, "resource_name": PREFIX + group, "configs": configs}])
    epoch, response = 0, bytearray()
    while topic_id not in response and time.time() < deadline:
        time.sleep(0.3)
        response = call(coordinator(group), 76, 1, epoch, b"\0\0" if epoch else b"\0\2" + text(named["name"]))
        epoch = take(response, "h**i")[3]
    records: dict[int, Any] = {}
    offsets: list[int] = []
    timestamps: dict[int, int] = {}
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
                        timestamps[one.offset] = one.timestamp - T
                        offsets.append(one.offset)
            ranges += acquired
    kind = ["accept", "release", "reject"].index(acknowledge) + 1
    listed = bytes([len(ranges) + 1]) + b"".join(struct.pack(">qqBBB", first, last, 2, kind, 0) for first, last in sorted(ranges))
    call(leader, 79, version, -1, b"\0" * (version - 1) + (place + listed + b"\0\0" if ranges else b"\1"))
    call(coordinator(group), 76, 1, -1, b"\0\0")
    return {"error": error, "records": records, "timestamps": timestamps, "offsets": sorted(offsets)}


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
    beats.clear()
    return {"error": 0}


def survives() -> bool:
    """Whether the brokers still answer after a while."""
    time.sleep(2)
    sockets.clear()
    return all(ask(address, "ApiVersions") for address in state.get("brokers", [BOOTSTRAP]))


def until_ready(step: Callable[[], Answer]) -> None:
    if "brokers" not in state:
        state["brokers"] = [f"{one.host}:{one.port}" for one in ask(BOOTSTRAP, "Metadata", 12, topics=[]).brokers]
    for _ in range(50):
        if (answer := step())["error"] not in NOT_READY:
            break
        time.sleep(0.1)
    print(answer)
    if any(beat()["error"] for beat in beats.values()):
        raise RuntimeError("a member has lost its place in its group")
    time.sleep(0.2)  # brokers apply changes of topics a moment later


def holds(is_right: Callable[[Answer], bool], answer: Answer) -> bool:
    try:
        return is_right(answer)
    except KeyError:  # an answer with an error has no other fields
        if not answer["error"]:
            raise
        return False


def expect(step: Callable[[], Answer], is_right: Callable[[Answer], bool], is_read: bool, may_fail: bool, times: int = 1) -> None:
    """Waits for a right answer while the broker may lag. From then on, so many answers have to be right."""
    if "brokers" not in state:
        ask(BOOTSTRAP, "ApiVersions")  # a broker that is not there has no bug
    state["strict"], right, deadline = may_fail, 0, time.time() + 5
    while right < times:
        try:
            answer = step()
            is_early = answer["error"] in NOT_READY and time.time() < deadline
            if (is_read or not is_early) and holds(is_right, answer):
                right += 1
                continue
        except FAILURES as error:
            if not may_fail:  # the bug is a wrong answer, not a missing one
                raise
            answer, is_early, deadline = {"error": repr(error)}, False, 0
        if not is_early and (right or not is_read or time.time() > deadline):
            print(answer, "is WRONG")
            sys.exit(1)
        time.sleep(0.1)
    print(answer, "is right")
