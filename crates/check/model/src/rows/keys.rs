//! What keys and values say by their spelling: the topic of a topic-partition, and that a send names no partition.

use super::recording::Recording;
use perjury_history::{KeyId, Scalar};

/// The topic of a key. Keys that are numbers are the partitions of one.
pub fn topic_of(key: &Scalar) -> &str {
    match key {
        Scalar::Str(key) => topic(key),
        Scalar::Int(_) => "",
    }
}

/// The topic of `topic-partition`.
pub fn topic(key: &str) -> &str {
    match key.rsplit_once('-') {
        Some((topic, partition)) if partition.parse::<u32>().is_ok() => topic,
        _ => key,
    }
}

/// Whether anything was sent to this topic or read from it. Keys that name no topic may be of any.
pub fn is_used(history: &Recording<'_>, topic: &str) -> bool {
    (0u32..).zip(0..history.keys_len()).any(|(id, _)| match history.key(KeyId(id)) {
        Scalar::Str(key) => match key.rsplit_once('-') {
            Some((of, partition)) => of == topic || partition.parse::<u32>().is_err(),
            None => true,
        },
        Scalar::Int(_) => true,
    }) || history.keys_len() == 0
}

/// The keys of sends that leave the choice of partition in this key's topic to the client.
pub fn unplaced_keys(history: &Recording<'_>, id: KeyId) -> Vec<KeyId> {
    let topic = topic_of(history.key(id));
    let names = [topic.to_owned(), format!("{topic}--1")].into_iter();
    names.filter_map(|name| history.key_id(&name.into())).filter(|other| *other != id).collect()
}

/// Whether the reader of printed logs renamed this value, as in `7#2`, because a second producer sent it too.
pub fn is_renamed(value: &Scalar) -> bool {
    value.to_string().rsplit_once('#').is_some_and(|(_, number)| number.parse::<u32>().is_ok())
}
