//! What an application and its client library log: records as objects, seeks, rebalances and offset resets.

use super::line::{Entry, key};
use super::seen::{Fidelity, Printer, Seen};
use crate::event::Scalar;

/// How a record of a client in Python or Java begins where a program prints it.
pub(super) const OBJECT: &str = "ConsumerRecord(";
/// What kcat, Java's client with either group protocol, Spring, kafka-python and aiokafka say of a rebalance.
const REBALANCED: [&str; 9] = [
    " rebalanced: incremental ",
    "Reconciling assignment",
    " rebalanced (memberid ",
    "Adding newly assigned partitions",
    "Revoke previously assigned partitions",
    "Lost previously assigned partitions",
    ": partitions assigned: [",
    "Setting newly assigned partitions",
    "Revoking previously assigned partitions",
];
/// What Java's client says when the application chooses its partitions.
const ASSIGNED: [&str; 2] = ["Assigned to partition(s): ", "Subscribed to partition(s): "];
/// What the client in Java says before the partition in which it cannot continue where it is.
const RESET: [&str; 2] = [" is out of range for partition ", "Truncation detected for partition "];

/// The rebalance that a line reports, and where in it the report begins.
pub(super) fn rebalance(line: &str) -> Option<(usize, Entry)> {
    let at = REBALANCED.iter().filter_map(|words| line.find(words)).min()?;
    Some((line.find("% Group ").unwrap_or(at), Entry::Rebalanced))
}

/// Any other move of a consumer that a line reports, and where in it the report begins.
pub(super) fn movement(line: &str) -> Option<(usize, Entry)> {
    if let Some((at, key)) = reset(line) {
        return Some((at, Entry::Reset(key)));
    }
    if let Some(at) = ASSIGNED.iter().find_map(|words| line.find(words)) {
        return Some((at, Entry::Reassigned));
    }
    let (before, rest) =
        line.split_once("Seeking to ").or_else(|| line.split_once("Resetting offset for "))?;
    let (target, rest) = rest.split_once("partition ")?;
    let reset_to = ["FetchPosition{offset=", " to offset "].iter().find_map(|to| after(rest, to));
    let is_beginning = ["earliest", "beginning"].iter().any(|w| target.to_lowercase().contains(w));
    let to = after(target, "offset ").or(reset_to).or(is_beginning.then_some(0));
    Some((before.len(), Entry::Sought { key: partition(rest)?, to }))
}

/// The number that follows these words.
pub(super) fn after(text: &str, words: &str) -> Option<i64> {
    let (_, rest) = text.split_once(words)?;
    rest.split(|c: char| !c.is_ascii_digit() && c != '-').next()?.parse().ok()
}

/// `orders-0` in Java, and `TopicPartition(topic='orders', partition=0)` in Python.
fn partition(text: &str) -> Option<Scalar> {
    match text.strip_prefix("TopicPartition(topic='") {
        Some(rest) => Some(key(rest.split('\'').next()?, after(rest, "partition=")?)),
        None => Some(text.split([',', ' ', '\r']).next()?.into()),
    }
}

/// The partition whose offset a client resets. librdkafka says `orders [0]: offset reset (at offset 7, …`.
fn reset(line: &str) -> Option<(usize, Scalar)> {
    if let Some((before, rest)) = RESET.iter().find_map(|words| line.split_once(words)) {
        return Some((before.len(), partition(rest)?));
    }
    let (before, _) = line.split_once("]: offset reset (at offset ")?;
    let (before, partition) = before.rsplit_once(" [")?;
    let topic = before.rsplit(' ').next()?;
    Some((before.len() - topic.len(), key(topic, partition.parse().ok()?)))
}

/// A record as `topic='orders', partition=0, offset=7, …, value=b'x', …)` in Python, or `topic = orders, …, value = x)` in Java, where
/// the value comes last. Both print what the deserialiser returned, and the size of what it was given.
pub(super) fn record(text: &str) -> Option<Seen> {
    let is_java = text.starts_with("topic = ");
    let is = if is_java { " = " } else { "=" };
    let field = |name: &str| Some(text.split_once(&format!("{name}{is}"))?.1);
    let number = |name: &str| field(name)?.split([',', ')']).next()?.parse::<i64>().ok();
    let topic = field("topic")?.split(", ").next()?.trim_matches('\'');
    let place = key(topic, number(", partition")?);
    let mut seen = Seen::at(place, number(", offset")?, Printer::Application);
    let size = number(if is_java { ", serialized value size" } else { ", serialized_value_size" });
    seen.size = size.and_then(|size| usize::try_from(size).ok());
    seen.is_shared = number(", deliveryCount").is_some();
    let java_key = |rest: &str| Some(rest.split_once(", value = ")?.0.to_owned());
    let record_key = field(", key");
    let record_key =
        record_key.and_then(|rest| if is_java { java_key(rest) } else { literal(rest) });
    seen.record_key = record_key.filter(|text| text != "null").map(Into::into);
    let Some(printed) = field(", value") else { return Some(seen) };
    let (value, otherwise) = match literal(printed) {
        _ if is_java => {
            let value = printed.trim_end().trim_end_matches([',', ']']);
            (value.strip_suffix(')').unwrap_or(printed).to_owned(), Fidelity::Rendered)
        }
        Some(bytes) if printed.starts_with('b') => (bytes, Fidelity::Unsure),
        Some(text) => (text, Fidelity::Rendered),
        None => {
            let ends =
                [", headers=", ", checksum="].into_iter().filter_map(|end| printed.find(end));
            return Some(match &printed[..ends.min().unwrap_or(printed.len())] {
                "None" => seen,
                object => seen.showing(object, Fidelity::Rendered),
            });
        }
    };
    // A deserialiser that fails may return null, and an array's address may have the length of its content.
    Some(match value.as_str() {
        "null" if is_java => seen,
        array if is_java && array.starts_with("[B@") => seen,
        text if seen.size == Some(text.len()) => seen.showing(text, Fidelity::Likely),
        text if is_java => seen.showing(text, otherwise).undelimited(),
        text => seen.showing(text, otherwise),
    })
}

/// The text or the bytes that a literal of Python stands for.
fn literal(text: &str) -> Option<String> {
    let quoted = text.strip_prefix('b').unwrap_or(text);
    let quote = quoted.chars().next().filter(|c| matches!(c, '\'' | '"'))?;
    let (mut bytes, mut chars) = (Vec::new(), quoted[1..].chars());
    loop {
        let c = match chars.next()? {
            c if c == quote => return Some(String::from_utf8_lossy(&bytes).into_owned()),
            '\\' => match chars.next()? {
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                'x' => {
                    let digits: String = chars.by_ref().take(2).collect();
                    bytes.push(u8::from_str_radix(&digits, 16).ok()?);
                    continue;
                }
                c => c,
            },
            c => c,
        };
        bytes.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
    }
}
