//! Reads the claims out of a text. Each rule checks one kind and takes it out of the text, until no number is left unexplained.

use super::counts::{self, Counted, Where};
use super::facts::{Facts, integers, items, text};
use perjury_checker::Report;
use perjury_report::catalogue::published;
use regex::{Captures, Regex};
use std::collections::BTreeSet;
use std::sync::LazyLock;

/// In these patterns `#` is a number, `~` a list of numbers or ranges, and `@` a name.
fn pattern(source: &str) -> Regex {
    let source = source.replace('~', r"#(?:–#)?(?:(?:, | and | to )#(?:–#)?\b)*");
    let source = source.replace('#', r"(?:\d{1,3}(?:,\d{3})+\b|\d+)");
    Regex::new(&source.replace('@', r"[\w:]+(?:[.-]\w+)*")).expect("a pattern")
}

/// The numbers in a part of a text.
pub(super) fn numbers(text: &str) -> Vec<i64> {
    static NUMBER: LazyLock<Regex> = LazyLock::new(|| pattern("#"));
    NUMBER.find_iter(text).filter_map(|n| n.as_str().replace(',', "").parse().ok()).collect()
}

/// What a text is about.
#[derive(Clone, Copy)]
pub(super) enum Scope<'a> {
    /// All cases: it may say only what the report has counted.
    Whole,
    /// One case, whose events have these numbers.
    Case(&'a BTreeSet<i64>),
}

/// Whether a claim is true; `None` if the words are not such a claim after all.
type Rule = fn(&Reader<'_>, &Captures<'_>, Scope<'_>) -> Option<bool>;

static RULES: LazyLock<Vec<(Regex, Rule)>> = LazyLock::new(|| {
    let rules: [(&str, Rule); 22] = [
        (r"(RF|min\.ISR) (#)", setting),
        // Settings, sources and the names of anomalies.
        (r"[\w.]+=-?\w+|\b(?:KIP|KAFKA|PL)-\d+|\bG\d\w*|at least 3 replicas", |_, _, _| Some(true)),
        (r"\b(\d+)\.(\d{3}) s\b", moment),
        (r" \(event (#)\)", excusing_event),
        (r"\b(?:(\d+) min )?(#(?:\.\d+)?) (µs|ms|s)\b", duration),
        (
            r#"(?i)\b(?:(all)(?: (#))? (?:broker|node)s|(?:broker|node)s? (~)) (?:was|were) (killed|paused|restarted|cut off|affected by the fault "[\w-]+")(?: while (?:leading (@)|it was a (leader)))?"#,
            fault,
        ),
        (
            r"(?i)\b(?:broker|node) (#)(?:, (?:the )?| became | was elected | had been deposed as )leader(?: of (@))?",
            leader,
        ),
        (r"(?i)\b(?:broker|node)s? (~)", |reader, found, _| {
            Some(numbers(&found[1]).iter().all(|broker| reader.facts.brokers.contains(broker)))
        }),
        (r"(?i)\b(?:client|process|producer|consumer) (#)", |reader, found, _| {
            Some(reader.facts.clients.contains(&numbers(&found[1])[0]))
        }),
        (r"(?i)\bvalue (#)(?: was)?(?: acknowledged)? at offset (#)(?: of (@))?", record),
        (
            r"(?i)\b(send|poll|commit|assign|subscribe|peek|list-offsets|transaction|operation) (#)",
            operation,
        ),
        (r"\btimestamp (#)", |reader, found, _| {
            let time = numbers(&found[1])[0];
            Some(reader.facts.rows.iter().any(|row| integers(row).contains(&time)))
        }),
        (r"\bsent (#) records? to (@)", batch),
        (r"\bwrite to (@) was", |reader, found, _| {
            Some(reader.facts.records.contains_key(&found[1]))
        }),
        (r"\b(#) (?:was|were) not tested", |reader, found, _| {
            let untested = reader.report.promises.iter().filter(|one| one.1.word() == "not tested");
            Some(usize::try_from(numbers(&found[1])[0]) == Ok(untested.count()))
        }),
        (r"\b(#) sends were tried", |reader, found, _| {
            let sends = reader.report.counts.sends;
            Some(numbers(&found[1])[0].unsigned_abs() <= sends.fail + sends.info)
        }),
        (r"\bgeneration (#)", |reader, found, _| {
            let mut rows =
                reader.facts.rows.iter().filter(|row| row.to_string().contains("generation"));
            Some(rows.any(|row| integers(row).contains(&numbers(&found[1])[0])))
        }),
        // The end of a log is no event of a case.
        (r"\b(?:never went beyond|ever written from) offset (#)", |reader, found, _| {
            let ends =
                reader.facts.records.values().map(|all| all.last().map_or(0, |last| last.0 + 1));
            Some(ends.min().is_some_and(|end| end <= numbers(&found[1])[0] + 1))
        }),
        (r"(?i)\b(?:offset|position)s? (~)", |_, found, scope| match scope {
            Scope::Whole => None,
            // The offset behind a record is that of a commit, and the end of a log.
            Scope::Case(known) => Some(
                numbers(&found[1])
                    .iter()
                    .all(|offset| known.range(offset - 1..=offset + 1).next().is_some()),
            ),
        }),
        (r"\b[A-Za-z_][\w.]*(?:-[\w.]+)*-\d+\b", |reader, found, _| {
            Some(reader.facts.names.contains(&found[0]))
        }),
        // Names of participants, of keys and of errors.
        (r"\b[A-Za-z_]+\d\w*", |_, _, _| Some(true)),
        (r"\b(?:and|with) (#) more\b", |reader, found, scope| match scope {
            Scope::Whole => Some(numbers(&found[1])[0] < reader.report.anomalies.len() as i64),
            Scope::Case(_) => Some(true),
        }),
    ];
    rules.into_iter().map(|(source, rule)| (pattern(source), rule)).collect()
});

/// The event that excuses a case is a fault or a new leader.
fn excusing_event(reader: &Reader<'_>, found: &Captures<'_>, _: Scope<'_>) -> Option<bool> {
    let row = reader.facts.rows.get(usize::try_from(numbers(&found[1])[0]).ok()?)?;
    Some(row["process"] == "nemesis" || row["f"] == "leader" || row["f"] == "replica")
}

/// One operation sent this many records to the topic-partition.
fn batch(reader: &Reader<'_>, found: &Captures<'_>, _: Scope<'_>) -> Option<bool> {
    let is_meant = |mop: &&serde_json::Value| mop[0] == "send" && text(&mop[1]) == found[2];
    let sent = |row: &serde_json::Value| items(&row["value"]).filter(is_meant).count() as i64;
    reader.facts.rows.iter().any(|row| sent(row) == numbers(&found[1])[0]).then_some(true)
}

pub(super) struct Reader<'a> {
    pub(super) facts: &'a Facts,
    pub(super) report: &'a Report,
    counted: Vec<Counted>,
}

impl<'a> Reader<'a> {
    pub(super) fn new(facts: &'a Facts, report: &'a Report) -> Self {
        Reader { facts, report, counted: counts::all(report, facts) }
    }

    /// Whether this is the last moment before a kill, at which answers that arrived after it are drawn.
    pub(super) fn precedes_kill(&self, ns: i64) -> bool {
        let kills = self.report.availability.faults.iter().filter(|one| one.f.contains("kill"));
        kills.filter_map(|kill| kill.start).any(|start| start == ns + 1)
    }

    /// The claims of a text that are not true.
    pub(super) fn untrue(&self, text: &str, scope: Scope<'_>) -> Vec<String> {
        let mut untrue = Vec::new();
        // What others have published says nothing about this history.
        let own = published::all().flat_map(|bug| [bug.to_string(), bug.resemblance()]).fold(
            text.to_owned(),
            |text, bug| {
                let plain = text.replace('`', "");
                if plain.contains(&bug) { plain.replace(&bug, "") } else { text }
            },
        );
        let in_digits = self
            .without_quotations(&own)
            .replace("None of ", "0 of ")
            .replace("· none of ", "· 0 of ")
            .replace(", twice", ", 2 times");
        let (mut rest, places) = self.places(&in_digits);
        for (pattern, rule) in &*RULES {
            let checked = pattern.replace_all(&rest, |found: &Captures<'_>| {
                let Some(is_true) = rule(self, found, scope) else { return found[0].to_owned() };
                untrue.extend((!is_true).then(|| found[0].to_owned()));
                "□".to_owned()
            });
            rest = checked.into_owned();
        }
        untrue.extend(self.counts(&rest, &places, scope));
        untrue.iter().map(|claim| format!("{claim:?} in {text:?}")).collect()
    }

    /// The text without what it quotes from the history, such as errors and logged lines.
    fn without_quotations(&self, text: &str) -> String {
        let quoted =
            self.facts.names.iter().filter(|name| name.contains(' ') && text.contains(*name));
        quoted.fold(text.to_owned(), |text, quotation| text.replace(quotation, "□"))
    }

    /// The places that a text names, and the text with `¶` for each.
    fn places(&self, text: &str) -> (String, Vec<(String, Where)>) {
        static PLACE: LazyLock<Regex> = LazyLock::new(|| {
            pattern(
                r" on (?:(#) (?:partitions|keys)|(?:key |partition )?(@(?:(?:, @)* and @-\d+)?))(?: \(offsets? (~)(, …| and # more[^)]*)?\))?",
            )
        });
        let mut places = Vec::new();
        let rest = PLACE.replace_all(text, |found: &Captures<'_>| {
            let part = |n: usize| found.get(n).map_or("", |part| part.as_str());
            let names = part(2).trim_end_matches(':').split(", ").flat_map(|n| n.split(" and "));
            let ranges = part(3).split(", ").map(numbers);
            let place = Where {
                partitions: names.filter(|name| !name.is_empty()).map(str::to_owned).collect(),
                how_many: numbers(part(1)).first().map(|n| n.unsigned_abs()),
                ranges: ranges.filter_map(|ends| Some([*ends.first()?, *ends.last()?])).collect(),
                is_cut: !part(4).is_empty(),
            };
            let is_known =
                |name: &String| self.facts.records.contains_key(name) || !numbers(name).is_empty();
            if !place.partitions.iter().all(is_known) {
                return found[0].to_owned();
            }
            places.push((found[0].to_owned(), place));
            " ¶".to_owned()
        });
        (rest.into_owned(), places)
    }

    /// The remaining numbers that count nothing. A place belongs to the last count before it in its sentence.
    fn counts(&self, text: &str, places: &[(String, Where)], scope: Scope<'_>) -> Vec<String> {
        static COUNT: LazyLock<Regex> = LazyLock::new(|| {
            pattern(r"(#)(?: of (?:the )?(#))?((?: [a-z][a-z'_-]*)*)(?:[^\d¶·.;]*(¶))?|(¶)")
        });
        let (mut untrue, mut places) = (Vec::new(), places.iter());
        for found in COUNT.captures_iter(text) {
            let place = found.get(4).or(found.get(5)).and_then(|_| places.next());
            let count = found.get(1).and_then(|n| numbers(n.as_str()).first().copied());
            let whole = found.get(2).and_then(|n| numbers(n.as_str()).first().copied());
            let words = found.get(3).map_or("", |words| words.as_str().trim());
            let at = place.map(|(_, place)| place);
            let is_counted = |count: i64, words: &str, at: Option<&Where>| {
                self.counted.iter().any(|one| one.fits(words) && one.is(count.unsigned_abs(), at))
            };
            let noun = if words.starts_with("acknowledged record") {
                "acknowledged records"
            } else {
                words
            };
            // A place without a count is that of a single case.
            let is_reported = is_counted(count.unwrap_or(1), words, at)
                && whole.is_none_or(|whole| is_counted(whole, noun, None));
            let is_true = is_reported
                || match scope {
                    Scope::Case(known)
                        if !words.contains("record") || counts::fields_of(words).is_none() =>
                    {
                        let names =
                            |at: &Where| at.partitions.iter().all(|name| self.is_name(name, known));
                        count.iter().chain(&whole).all(|n| known.contains(n))
                            && at.is_none_or(names)
                    }
                    _ => false,
                };
            if !is_true {
                let place = place.map_or("", |(words, _)| words.trim_start());
                untrue.push(found[0].replace('¶', place));
            }
        }
        untrue
    }

    fn is_name(&self, name: &str, known: &BTreeSet<i64>) -> bool {
        self.facts.names.contains(name) || name.parse().is_ok_and(|key| known.contains(&key))
    }

    pub(super) fn led(&self, broker: i64, partition: Option<&str>) -> bool {
        let mut led = self.facts.leaders.iter().filter(|(leader, _)| *leader == broker);
        led.any(|(_, led)| partition.is_none_or(|partition| partition.trim_end_matches(':') == led))
    }
}

fn setting(reader: &Reader<'_>, found: &Captures<'_>, _: Scope<'_>) -> Option<bool> {
    let config = &reader.report.contract.config;
    let set =
        if &found[1] == "RF" { config.replication_factor } else { config.min_insync_replicas };
    Some(set == found[2].parse().ok())
}

/// The time of an event of a finding.
fn moment(reader: &Reader<'_>, found: &Captures<'_>, _: Scope<'_>) -> Option<bool> {
    let ms: i64 = format!("{}{}", &found[1], &found[2]).parse().ok()?;
    let findings = reader.report.findings.iter();
    let mut times = findings.flat_map(|finding| {
        let events = finding.diagram.iter().flat_map(|diagram| &diagram.events);
        finding.chain.iter().map(|link| link.time).chain(events.map(|event| event.time))
    });
    Some(times.any(|time| time.is_some_and(|ns| ns / 1_000_000 == ms)))
}

/// For how long writes were unavailable. The times between the events of one case are not checked.
fn duration(reader: &Reader<'_>, found: &Captures<'_>, scope: Scope<'_>) -> Option<bool> {
    let minutes: f64 = found.get(1).map_or(Ok(0.0), |minutes| minutes.as_str().parse()).ok()?;
    let amount: f64 = found[2].replace(',', "").parse().ok()?;
    let (ms, rounding) = match &found[3] {
        "s" => ((minutes * 60.0 + amount) * 1e3, if found[2].contains('.') { 50.0 } else { 500.0 }),
        "ms" => (amount, 0.0),
        _ => (amount / 1e3, 1.0),
    };
    let measured = &reader.report.availability;
    let gaps = measured.faults.iter().map(|fault| fault.longest_gap_ms);
    let mut gaps = gaps.chain([measured.longest_gap_ms]).flatten();
    Some(matches!(scope, Scope::Case(_)) || gaps.any(|gap| (gap as f64 - ms).abs() <= rounding))
}

/// A fault of that kind hit these brokers. A sentence about the whole run leaves none of its brokers out.
fn fault(reader: &Reader<'_>, found: &Captures<'_>, scope: Scope<'_>) -> Option<bool> {
    let named: BTreeSet<i64> = match found.get(3) {
        Some(list) => numbers(list.as_str()).into_iter().collect(),
        None => reader.facts.brokers.clone(),
    };
    let kinds: &[&str] = match &found[4] {
        "killed" => &["kill", "lose-tail", "power-loss"],
        "paused" => &["pause"],
        "restarted" => &["restart", "kill"],
        "cut off" => &["partition", "isolate"],
        other => &[other.trim_start_matches("affected by the fault ").trim_matches('"')],
    };
    let faults = reader.facts.faults.iter().filter(|(kind, hit)| {
        kinds.iter().any(|word| kind.contains(word))
            && (matches!(scope, Scope::Case(_)) || hit.is_subset(&named))
    });
    let hit: BTreeSet<i64> = faults.flat_map(|(_, hit)| hit).copied().collect();
    let partition = found.get(5).map(|name| name.as_str());
    let leads = found.get(5).or(found.get(6)).is_some();
    Some(
        named.is_subset(&hit)
            && found.get(2).is_none_or(|all| all.as_str() == named.len().to_string())
            && (!leads || named.iter().any(|broker| reader.led(*broker, partition))),
    )
}

fn leader(reader: &Reader<'_>, found: &Captures<'_>, _: Scope<'_>) -> Option<bool> {
    Some(reader.led(found[1].parse().ok()?, found.get(2).map(|name| name.as_str())))
}

/// That value was acknowledged or read at that offset.
fn record(reader: &Reader<'_>, found: &Captures<'_>, _: Scope<'_>) -> Option<bool> {
    let record = (numbers(&found[2])[0], found[1].replace(',', ""));
    let named = found.get(3).map(|name| name.as_str().trim_end_matches(':'));
    let mut partitions = reader.facts.records.iter();
    Some(
        partitions
            .any(|(name, all)| named.is_none_or(|named| named == name) && all.contains(&record)),
    )
}

/// The event with that number is such an operation.
fn operation(reader: &Reader<'_>, found: &Captures<'_>, _: Scope<'_>) -> Option<bool> {
    let word = found[1].to_lowercase();
    let row = reader.facts.row(numbers(&found[2])[0].unsigned_abs());
    let functions: &[&str] = match word.as_str() {
        "transaction" => &["txn"],
        "poll" => &["poll", "share-fetch"],
        other => &[other],
    };
    Some(row.is_some_and(|row| {
        functions.iter().any(|f| row["f"] == *f)
            || word == "operation" && row["process"] != "cluster"
    }))
}
