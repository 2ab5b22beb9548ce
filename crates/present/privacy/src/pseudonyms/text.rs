//! Running text: known originals get their pseudonyms, and so does every token that is not known to be public.

use super::dictionary::{Dictionary, Kind, Names};
use super::scope::Author;
use super::tokens::{joins, tokens};
use super::vocabulary::{self, DIGITS_MAX};
use aho_corasick::{AhoCorasick, AhoCorasickKind, MatchKind};
use perjury_history::printed::QUOTATION;
use regex::{Captures, Regex};
use std::borrow::Cow;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::ops::Range;
use std::sync::{LazyLock, Mutex, PoisonError};

/// Shorter originals are in most prose by chance.
const WORD_CHARS_MIN: usize = 3;

/// An absolute path of at least two components; the last one says what it is, the others whose machine it is.
static PATH: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r#"(^|[\s"'=(\[,:])((?:/[\w.@+~-]+)+)/([\w.@+~-]+)"#).ok());

/// What is one thing although it has several tokens: an IPv6 address, or a long number in groups of digits.
static SPREAD: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r"(?-u)\b[0-9a-fA-F]{1,4}(?::[0-9a-fA-F]{0,4}){2,7}|\b\d{2,5}(?: \d{2,5}){2,}\b")
        .ok()
});

/// Where Node.js and Python install libraries. These names are the same on every machine, and tell a library's crash from its driver's.
const LIBRARY_FOLDERS: [&str; 3] = ["node_modules", "site-packages", "dist-packages"];

/// What replaces a match of [`PATH`].
fn without_folders(found: &Captures<'_>) -> String {
    let (before, folders, file) = (&found[1], &found[2], &found[3]);
    match folders.split('/').find(|folder| LIBRARY_FOLDERS.contains(folder)) {
        Some(libraries) => format!("{before}<path>/{libraries}/<path>/{file}"),
        None => format!("{before}<path>/{file}"),
    }
}

/// The text with these ranges replaced. They are in order, and do not overlap.
fn spliced<'a>(
    text: Cow<'a, str>,
    changes: impl FnOnce(&str) -> Vec<(Range<usize>, String)>,
) -> Cow<'a, str> {
    let changes = changes(&text);
    if changes.is_empty() {
        return text;
    }
    let (mut out, mut done) = (String::with_capacity(text.len()), 0);
    for (range, new) in changes {
        out.extend([&text[done..range.start], &new]);
        done = range.end;
    }
    (out + &text[done..]).into()
}

/// Rewrites the texts of one run.
#[derive(Debug)]
pub(super) struct Rewriter {
    originals: Option<AhoCorasick>,
    /// The pseudonym of each original.
    pseudonyms: Vec<String>,
    /// The dictionary's names, and those that only running text has.
    met: Mutex<Names>,
}

impl Rewriter {
    pub(super) fn new(dictionary: &Dictionary) -> Rewriter {
        let names = dictionary.names.all.keys();
        let names = names.filter_map(|name| Some((name, dictionary.names.get(name)?)));
        // The search would take many times the size of the values, and most have a token that is replaced anyway.
        let is_sought = |text: &str| {
            text.chars().count() >= WORD_CHARS_MIN
                && !vocabulary::is_short_number(text)
                && (!dictionary.scope.hides_tokens() || vocabulary::is_public_text(text))
        };
        let records = dictionary.record_keys.iter().chain(&dictionary.texts);
        let records = records.filter(|(original, _)| is_sought(original));
        let (originals, pseudonyms): (Vec<_>, Vec<_>) =
            names.chain(records.map(|(original, new)| (original, new.clone()))).unzip();
        let mut search = AhoCorasick::builder();
        search.kind(Some(AhoCorasickKind::NoncontiguousNFA)).match_kind(MatchKind::LeftmostLongest);
        Rewriter {
            originals: search.build(originals).ok().filter(|_| !pseudonyms.is_empty()),
            pseudonyms,
            met: Mutex::new(dictionary.names.clone()),
        }
    }

    pub(super) fn pseudonym(&self, kind: Kind, name: &str) -> String {
        self.met.lock().unwrap_or_else(PoisonError::into_inner).add(kind, name)
    }

    /// `may_have_names` is false for a word of the format, which an original may equal by chance.
    pub(super) fn text<'a>(
        &self,
        dictionary: &Dictionary,
        text: &'a str,
        may_have_names: bool,
    ) -> Cow<'a, str> {
        let (scope, mut text) = (dictionary.scope, Cow::Borrowed(text));
        if scope.hides_all() || !scope.asked.is_none() {
            text = spliced(text, quoted_lines);
        }
        if let Some(path) = PATH.as_ref().filter(|_| scope.hides_paths() && text.contains('/'))
            && let Cow::Owned(short) = path.replace_all(&text, without_folders)
        {
            text = short.into();
        }
        if may_have_names {
            text = spliced(text, |text| self.known(dictionary, text));
        }
        if scope.hides_tokens() || scope.asked.hosts {
            text = spliced(text, |text| self.spread(dictionary, text));
            text = spliced(text, |text| {
                let change = |range: Range<usize>| {
                    let kind = unknown(dictionary, &text[range.clone()], &text[range.end..])?;
                    Some((range.clone(), self.pseudonym(kind, &text[range])))
                };
                tokens(text).filter_map(change).collect()
            });
        }
        text
    }

    fn known(&self, dictionary: &Dictionary, text: &str) -> Vec<(Range<usize>, String)> {
        let is_prose = text.contains(char::is_whitespace);
        let change = |found: aho_corasick::Match| {
            let pseudonym = self.pseudonyms[found.pattern().as_usize()].clone();
            is_meant(dictionary.scope.author, (text, is_prose), found.range())
                .then(|| (found.range(), pseudonym))
        };
        self.originals.iter().flat_map(|all| all.find_iter(text)).filter_map(change).collect()
    }

    fn spread(&self, dictionary: &Dictionary, text: &str) -> Vec<(Range<usize>, String)> {
        let change = |found: regex::Match<'_>| {
            let (scope, all) = (dictionary.scope, found.as_str());
            let is_long =
                all.contains(' ') && all.bytes().filter(u8::is_ascii_digit).count() > DIGITS_MAX;
            let kind = match all.parse::<Ipv6Addr>() {
                Ok(_) if all.contains(char::is_numeric) && scope.hides_host(all) => Kind::Host,
                Err(_) if is_long && scope.hides_all() => Kind::Other,
                _ => return None,
            };
            Some((found.range(), self.pseudonym(kind, all)))
        };
        SPREAD.iter().flat_map(|all| all.find_iter(text)).filter_map(change).collect()
    }
}

/// Whether an original stands at this place of a text, and not another word with the same letters.
fn is_meant(author: Author, (text, is_prose): (&str, bool), at: Range<usize>) -> bool {
    let (before, word, after) = (&text[..at.start], &text[at.clone()], &text[at.end..]);
    let is_inside = before.ends_with(char::is_alphanumeric) && word.starts_with(joins)
        || after.starts_with(char::is_alphanumeric) && word.ends_with(joins);
    let is_short = word.chars().count() < WORD_CHARS_MIN;
    if is_inside || !(is_short || vocabulary::is_ordinary(word)) {
        return !is_inside;
    }
    // An ordinary word may be part of `kill-after-commit`, or of one of Perjury's own sentences.
    let rest = after.strip_prefix(['-', '_', '.']).unwrap_or_default();
    let has_partition = after.starts_with('-') && rest.starts_with(char::is_numeric);
    let is_introduced =
        ["topic ", "group ", "-prefix ", "=", "\""].iter().any(|it| before.ends_with(it));
    let is_alone = !rest.starts_with(char::is_alphanumeric)
        && (!is_prose || !is_short && (author == Author::User || is_introduced));
    !before.ends_with(joins) && (has_partition || is_alone)
}

/// The lines of files that a text quotes. They were not understood, so no dictionary has their words.
fn quoted_lines(text: &str) -> Vec<(Range<usize>, String)> {
    let [open, close] = QUOTATION;
    let quoted = text.find(open).zip(text.rfind(close)).filter(|(from, to)| from < to);
    Vec::from_iter(quoted.map(|(from, to)| (from + open.len_utf8()..to, "…".to_owned())))
}

/// What a token is taken for, if it has to be replaced. `after` is the rest of its text.
fn unknown(dictionary: &Dictionary, token: &str, after: &str) -> Option<Kind> {
    let scope = dictionary.scope;
    let is_own = scope.author != Author::User;
    if vocabulary::is_pseudonym(token) || is_own && vocabulary::is_generated(token) {
        return None;
    }
    let port =
        after.strip_prefix(':').map(|rest| rest.bytes().take_while(u8::is_ascii_digit).count());
    let is_name = token.starts_with(char::is_alphabetic) && !vocabulary::is_file(token);
    let is_public = || {
        vocabulary::is_public(token)
            || is_own && (dictionary.labels.contains(token) || vocabulary::is_figure(token, true))
    };
    let is_host = token.parse::<Ipv4Addr>().is_ok()
        || is_name && port.is_some_and(|digits| (3..=5).contains(&digits))
        // Otherwise every unknown token is replaced, whatever it is.
        || is_name && !scope.hides_tokens() && token.contains('.') && !is_public();
    if is_host {
        scope.hides_host(token).then_some(Kind::Host)
    } else {
        (scope.hides_tokens() && !is_public()).then_some(Kind::Other)
    }
}
