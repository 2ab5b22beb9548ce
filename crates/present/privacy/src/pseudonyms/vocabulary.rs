//! The tokens that are known to be public: the words of Perjury's own code, and a few shapes that hold nothing of the user's.

use super::tokens::{canonical, parts, tokens};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::LazyLock;

/// A longer number in the user's text may be that of an account or a card.
pub(super) const DIGITS_MAX: usize = 6;

/// In order, as the build script has collected them.
static WORDS: LazyLock<Vec<&str>> =
    LazyLock::new(|| include_str!(concat!(env!("OUT_DIR"), "/vocabulary.txt")).lines().collect());

/// The packages whose classes are the same everywhere.
const PACKAGES: [&str; 4] = ["java.", "javax.", "org.apache.kafka.", "scala."];

/// The endings of file names. `node.rs:350` is a place in a program, not a host.
const ENDINGS: &str = "\
    c cc cpp csv edn go gz h index jar java js json jsonl kt log parquet properties py rs scala sh toml ts txt yaml yml zst";

/// Kafka's own topics.
pub(super) const INTERNAL: [&str; 4] =
    ["__cluster_metadata", "__consumer_offsets", "__share_group_state", "__transaction_state"];

/// Words of stack traces and of other tools' functions that no other code has.
const FURTHER: [&str; 3] = ["anonfun", "lambda", "recreate"];

/// How the pseudonyms begin that end in a number.
const NUMBERED: [&str; 5] = ["file", "key", "name", "node", "value"];

/// Whether Perjury's code has this token.
pub(super) fn has(token: &str) -> bool {
    WORDS.binary_search(&canonical(token).as_str()).is_ok()
}

fn is_word(part: &str) -> bool {
    let is_plural = |ending: &str| part.strip_suffix(ending).is_some_and(has);
    part.chars().all(char::is_alphabetic)
        && (has(part) || FURTHER.contains(&part) || is_plural("s") || is_plural("es"))
}

pub(super) fn is_short_number(text: &str) -> bool {
    (1..=DIGITS_MAX).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether a text is made of known words alone, as the names of fields and of errors are.
pub(super) fn is_plain(text: &str) -> bool {
    !text.contains('.') && parts(text.trim_start_matches(':')).all(is_word)
}

/// Whether a text is one known word, which may well be used in another sense.
pub(super) fn is_ordinary(text: &str) -> bool {
    is_word(text.trim_start_matches(':'))
}

/// Whether this is the name of a file, by its ending.
pub(super) fn is_file(token: &str) -> bool {
    token.rsplit_once('.').is_some_and(|(_, end)| ENDINGS.split(' ').any(|one| one == end))
}

/// Whether this address means the same on every machine.
pub(super) fn is_loopback(host: &str) -> bool {
    host == "localhost"
        || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback() || ip.is_unspecified())
}

/// Whether this is a pseudonym, or is derived from one as `topic-a-txn-0` is.
pub(super) fn is_pseudonym(token: &str) -> bool {
    let mut parts = token.split('-');
    let begins = match (parts.next(), parts.next()) {
        (Some("topic"), Some(letters)) => {
            letters.len() <= 3 && letters.bytes().all(|byte| byte.is_ascii_lowercase())
        }
        (Some(kind), Some(number)) => NUMBERED.contains(&kind) && is_short_number(number),
        _ => false,
    };
    begins && parts.all(|part| is_word(part) || is_short_number(part))
}

/// Whether a run makes up such names for its topics, groups, producers and record keys.
pub(super) fn is_generated(token: &str) -> bool {
    let is_numbered = |prefix: &str| {
        token.strip_prefix(prefix).is_some_and(|n| !n.is_empty() && n.parse::<u64>().is_ok())
    };
    let is_own = |part: &str| {
        is_word(part.trim_end_matches(|c: char| c.is_ascii_digit()))
            || part.bytes().all(|byte| byte.is_ascii_hexdigit())
    };
    (token.starts_with("perjury") && token.split(['-', '_']).all(is_own))
        || ["g", "k", "key-", "once-", "p", "r", "tx"].into_iter().any(is_numbered)
}

/// Whether this is a number, a version, a time or a quantity with its unit. `may_be_long` is for what Perjury has counted itself.
pub(super) fn is_figure(token: &str, may_be_long: bool) -> bool {
    let figure = token.strip_prefix('v').unwrap_or(token);
    let number = figure.trim_end_matches(char::is_alphabetic);
    let digits = number.bytes().filter(u8::is_ascii_digit).count();
    let is_date = number.len() <= "2027-01-09T05".len()
        && number.split(['-', 'T']).map(str::len).take(3).eq([4, 2, 2]);
    number.starts_with(|c: char| c.is_ascii_digit())
        && number.bytes().all(|byte| byte.is_ascii_digit() || b".-T".contains(&byte))
        && figure[number.len()..].chars().count() <= 3
        && number.parse::<Ipv4Addr>().is_err()
        && (may_be_long || digits <= DIGITS_MAX || is_date)
}

/// Whether anybody may see this token, whoever wrote it.
pub(super) fn is_public(token: &str) -> bool {
    if token.starts_with(|c: char| c.is_ascii_digit()) && !is_file(token) {
        // A version may go on, as in `2.16.2-rdkafka-2.16.0`.
        let is_version = token.contains('.')
            && token.split('-').all(|part| is_figure(part, false) || is_word(part));
        return is_figure(token, false) || is_loopback(token) || is_version;
    }
    let is_class = || {
        let is_name = token.chars().all(|c| c.is_ascii_alphabetic() || c == '.');
        let is_error = token.ends_with("Exception") || token.ends_with("Error");
        // Hosts are called `kafka.` too, but in lower case.
        let is_brokers = token.starts_with("kafka.") && token.contains(char::is_uppercase);
        is_name && (is_brokers || PACKAGES.iter().any(|package| token.starts_with(package)))
            || is_error && parts(token).all(is_word)
    };
    let is_known_file = || {
        let stem = token.trim_end_matches(".gz").trim_end_matches(".zst").rsplit_once('.');
        // Segments are named after offsets, with leading zeros.
        let is_segment = |stem: &str| stem.starts_with("0000") && stem.parse::<u64>().is_ok();
        is_file(token) && stem.is_some_and(|(stem, _)| is_plain(stem) || is_segment(stem))
    };
    let is_internal = token.rsplit_once('-').is_some_and(|(topic, partition)| {
        is_short_number(partition) && INTERNAL.iter().any(|one| one[2..] == *topic)
    });
    has(token)
        || is_internal
        || is_plain(token)
        || is_pseudonym(token)
        || is_figure(token, false)
        || is_class()
        || is_known_file()
}

/// Whether anybody may see the whole of this text.
pub(crate) fn is_public_text(text: &str) -> bool {
    tokens(text).all(|range| is_public(&text[range]))
}
