//! The report as a ready-to-send ticket, independent of any tracker's markup: what became of the records, and for one finding what
//! was expected, what happened, why, event by event, what the brokers logged, and how to reproduce it. At most 60 lines, besides a
//! diagram, the settings that are folded away, and the source of a driver.

use super::origin::Origin;
use super::setup::{Rows, Setup};
use super::subject::{Subject, counted, title};
use super::{Named, application, claims, folded, inert, is_harmless, library};
use perjury_report::catalogue;
use perjury_report::finding::{Finding, Link, Step};
use perjury_report::harm::{self, Harm};
use perjury_report::ledger::Fates;
use perjury_report::party::{AtFault, Party};
use perjury_report::phrases::{self, configuration, counted_cases, follows, place, qualified};
use perjury_report::recorded_driver::with_product_name;
use perjury_report::report::{Judgement, Report, Verdict};
use perjury_report::{transaction_version, words};

/// A ticket stays on one screen.
const LINES_MAX: usize = 60;
/// A chain with more events loses those that decide nothing.
const EVENTS_MAX: usize = 8;
const LOG_LINES_MAX: usize = 4;
const BATCH_LINES_MAX: usize = 12;
const LOG_CHARS_MAX: usize = 240;
/// How many consequences and other findings are named.
const NAMED_MAX: usize = 4;

/// What Perjury is, for a reader who has never heard of it.
pub const ABOUT: &str = "Perjury, which wrote this, is a Jepsen-style test tool: it injects faults while clients write and read, and checks what they saw.";

/// The heading of the settings that are folded away.
pub(crate) const OTHER_SETTINGS: &str = "The other settings, which Perjury chose by default";

/// A part of a ticket. Texts are plain: a markup escapes them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Block {
    /// The title.
    Title(String),
    /// Sentences that stand out.
    Answer(String),
    /// Labels with their texts.
    Points(Rows),
    /// A sentence of Perjury's own.
    Remark(&'static str),
    /// Numbered sentences.
    Story(Vec<String>),
    /// What led to it, as a diagram.
    Diagram(Box<Finding>),
    /// Names and values.
    Table(Vec<(&'static str, String)>),
    /// The table of conformance.
    Conformance(Vec<[String; 5]>),
    /// Settings that trackers may fold away.
    OtherSettings(Rows),
    /// Verbatim lines under a sentence.
    Literally(&'static str, Vec<String>),
    /// A source file of a driver, which trackers may fold away.
    Source { name: String, text: String },
    /// The evidence: its file name, its SHA-256 where it is known, and what it holds. Whether it gets attached is not known yet.
    Evidence(String, Option<String>, String),
}

/// How much of a finding's chain is shown.
#[derive(Clone, Copy)]
struct Room {
    events: usize,
    has_logs: bool,
}

/// Writes the ticket with as much as leaves it within 60 lines. `write` returns the lines of one block.
pub(crate) fn fit(
    report: &Report,
    origin: &Origin,
    setup: &Setup,
    driver: &library::Sources,
    write: impl Fn(&Block) -> Vec<String>,
) -> String {
    let (whole, report) = (report, &*harm::first_only(report));
    if let Some(blocks) = super::requests::ticket(whole, origin, setup) {
        return inert(&(Vec::from_iter(blocks.iter().flat_map(&write)).join("\n") + "\n"));
    }
    let subject = Subject::of(report);
    let finding = subject.and_then(|subject| subject.finding);
    let is_captured = finding.is_some_and(|one| one.captured);
    let chain = finding.map_or(&[][..], |f| &f.chain);
    // Requests were chosen because they decide.
    let decisive = ranks(chain)
        .iter()
        .filter(|rank| is_captured || **rank < Rank::Other)
        .count()
        .min(LINES_MAX);
    let room = |has_logs| move |events| Room { events, has_logs };
    let fewer = || (decisive..=EVENTS_MAX.max(decisive)).rev();
    // The steps repeat what the logs say, so the log lines are dropped before any decisive step is.
    let rooms = (fewer().map(room(true)))
        .chain(fewer().map(room(false)))
        .chain((0..decisive).rev().map(room(false)));
    let (first, last) = (opening(report, whole, subject), closing(report, origin, setup, finding));
    let sources = finding.map(|one| library::driver(one, driver)).unwrap_or_default();
    let finish = |mut lines: Vec<String>| {
        lines.extend(sources.iter().flat_map(&write));
        inert(&(lines.join("\n") + "\n"))
    };
    let mut lines = Vec::new();
    for room in rooms {
        let proof = finding.map(|finding| proof(finding, room)).unwrap_or_default();
        lines = first.iter().chain(&proof).chain(&last).flat_map(&write).collect();
        // Trackers show a picture in place of the diagram's lines, and one line for what is folded.
        let drawn = proof
            .iter()
            .chain(&last)
            .filter(|block| matches!(block, Block::Diagram(_) | Block::OtherSettings(_)))
            .flat_map(&write)
            .count();
        if lines.len() - drawn <= LINES_MAX {
            return finish(lines);
        }
    }
    lines.truncate(LINES_MAX);
    finish(lines)
}

/// All before the proof. `report` is the part of the `whole` that the ticket tells.
fn opening(report: &Report, whole: &Report, subject: Option<Subject<'_>>) -> Vec<Block> {
    let is_alone = report.findings.len() == whole.findings.len();
    let mut blocks = vec![Block::Title(title(report))];
    blocks.extend(report.answer.as_ref().map(|answer| {
        let (lead, harm) = (lead(report, subject), answer.records.clone());
        Block::Answer(if harm.contains(lead.trim_end()) { harm } else { lead + &harm })
    }));
    let files: Vec<String> = report.files.iter().map(phrases::file).collect();
    let mut points = Rows::from_iter(
        (!files.is_empty()).then(|| ("Files", format!("{}.", words::clauses(&files, NAMED_MAX)))),
    );
    let fates = report
        .ledger
        .as_ref()
        .map(|ledger| ledger.fates)
        .filter(|f| f.acknowledged > 0 && is_alone);
    // The answer has said so already if all are there.
    let fates = fates.filter(|f| {
        subject.is_none() || f.present < f.acknowledged || f.duplicated + f.reordered > 0
    });
    let records = if report.is_of_application() {
        application::records(report)
    } else {
        fates.map(|fates| figures(report, fates))
    };
    points.extend(records.map(|text| ("Records", text)));
    points.extend(subject.into_iter().flat_map(|subject| told(report, subject)));
    if let Some(finding) = subject.and_then(|subject| subject.finding) {
        let why = Vec::from_iter([&finding.why].into_iter().chain(&finding.missing).cloned());
        points.extend(is_examined(finding).then(|| ("Cause", why.join(" "))));
        points.extend(finding.at_fault.as_ref().and_then(blame).map(|text| ("At fault", text)));
    }
    if let Some(answer) = &report.answer {
        let fix = || needed_fix(subject?.finding?);
        points.extend(answer.remedy.clone().or_else(fix).map(|text| ("Remedy", text)));
        // Every fault causes an outage, which says nothing about a finding.
        points.extend(
            answer
                .availability
                .clone()
                .filter(|_| subject.is_none())
                .map(|text| ("Availability", text)),
        );
    }
    points.extend(
        subject.and_then(|subject| apart(whole, subject.name)).map(|text| ("Other findings", text)),
    );
    blocks.extend((!points.is_empty()).then_some(Block::Points(points)));
    blocks.extend(
        subject
            .is_none()
            .then(|| Block::Story(report.story.iter().map(|s| s.text.clone()).collect())),
    );
    blocks
}

/// Who is at fault. Where that is not proved, the evidence is advice for the owner of the run, which a ticket's reader cannot follow.
fn blame(at_fault: &AtFault) -> Option<String> {
    match (at_fault.party, at_fault.probably) {
        (Some(_), _) => Some(format!("{at_fault}.")),
        (None, Some(party)) => Some(format!(
            "probably the {}. This rests on what the client reported, because the run has no captured traffic or broker log that proves it.",
            party.as_str()
        )),
        (None, None) => None,
    }
}

/// Where the fix belongs, for a violation that has no other remedy.
fn needed_fix(finding: &Finding) -> Option<String> {
    let party = finding.at_fault.as_ref()?.party?;
    matches!(party, Party::Broker | Party::Client).then(|| {
        format!(
            "The {} needs a fix. To test a fix, repeat the run as described below.",
            party.as_str()
        )
    })
}

/// All after the proof.
pub(crate) fn closing(
    report: &Report,
    origin: &Origin,
    setup: &Setup,
    finding: Option<&Finding>,
) -> Vec<Block> {
    let mut blocks = vec![Block::Table(settings(report, origin, setup))];
    // A run has the name of any folder, and readers paste the command.
    let is_word =
        |text: &str| text.chars().all(|c| c.is_ascii_alphanumeric() || "_./-".contains(c));
    let place = origin
        .bundle
        .as_ref()
        .or(origin.run.as_ref())
        .filter(|place| origin.seed.is_some() && is_word(place));
    let again = origin
        .command
        .clone()
        .filter(|command| command.starts_with("perjury run "))
        .or(place.map(|place| format!("perjury replay {place}")));
    if report.is_of_application() {
        blocks.extend(trial_again(report, origin));
        blocks.extend(
            application::program(report).map(|lines| Block::Literally("The program:", lines)),
        );
    } else {
        blocks.extend(again.map(|command| {
            Block::Literally("Repeat the run with the same operations and faults:", vec![command])
        }));
    }
    let has_other =
        !setup.other.is_empty() && !report.is_of_application() && !report.is_of_sequences();
    blocks.extend(has_other.then(|| Block::OtherSettings(setup.other.clone())));
    blocks.push(Block::Remark(ABOUT));
    let contents = [
        finding
            .is_some_and(|one| !one.segments.is_empty())
            .then_some("the segments for kafka-dump-log"),
        finding
            .is_some_and(|one| one.captured)
            .then_some("the requests for Wireshark 4.4 or newer"),
        Some("every operation"),
        Some("the whole report"),
    ];
    let contents = words::list(&Vec::from_iter(contents.into_iter().flatten()));
    blocks.extend(
        origin
            .bundle
            .clone()
            .map(|bundle| Block::Evidence(bundle, origin.bundle_sha256.clone(), contents)),
    );
    blocks
}

/// What must be said before an answer that finds nothing wrong with the records: the violation, or that there is no verdict.
fn lead(report: &Report, subject: Option<Subject<'_>>) -> String {
    let is_clean = |fates: Fates| fates.lost + fates.duplicated + fates.reordered == 0;
    match (report.verdict, subject) {
        _ if !report.ledger.as_ref().is_some_and(|ledger| is_clean(ledger.fates)) => String::new(),
        (Verdict::Invalid, Some(Subject { name, anomaly, .. })) => {
            format!("{}. ", words::capital(&counted(report, name, anomaly)))
        }
        (Verdict::Unknown, _) => "The verdict is unknown. ".to_owned(),
        _ => String::new(),
    }
}

/// The command that crashes an application at the point that the ticket tells. Unlike a cluster's, it names a program.
fn trial_again(report: &Report, origin: &Origin) -> Option<Block> {
    let command = origin.command.as_ref().filter(|command| command.starts_with("perjury app "))?;
    let worst =
        report.worst().filter(|(_, worst)| worst.violations > 0 && !command.contains(" --at "));
    let point = worst.and_then(|(_, worst)| worst.examples.first()?.more.get("point")?.as_str());
    let is_plain =
        |point: &&str| point.chars().all(|c| c.is_ascii_alphanumeric() || "_.:@-".contains(c));
    let at = point.filter(is_plain).map(|point| format!(" --at {point}")).unwrap_or_default();
    Some(Block::Literally(
        "Repeat it with this command, which runs the commands in its options:",
        vec![format!("{command}{at}")],
    ))
}

/// The ledger's totals, which add up.
fn figures(report: &Report, fates: Fates) -> String {
    let mut parts = vec![
        format!("{} present at the end", words::count(fates.present)),
        format!("{} lost", words::count(fates.lost)),
    ];
    let tombstones = Harm::total(report, |harm| harm.deleted_keys_returned);
    let lost = if tombstones > 0 {
        (1, tombstones, "tombstones")
    } else {
        (1, fates.lost_after_read, "already consumed")
    };
    for (part, n, what) in [(0, fates.duplicated, "duplicated"), lost] {
        if n > 0 {
            parts[part].push_str(&format!(" ({} of them {what})", words::count(n)));
        }
    }
    parts[0] += &phrases::reordered(&fates);
    let rest = [(fates.removed, "compacted or deleted"), (fates.undetermined, "undetermined")];
    let rest = rest.into_iter().filter(|(n, _)| *n > 0);
    parts.extend(rest.map(|(n, what)| format!("{} {what}", words::count(n))));
    format!(
        "{} {}: {}.",
        words::count(fates.acknowledged),
        phrases::accounted(report),
        parts.join(", ")
    )
}

/// What was expected and what happened, with its consequences.
fn told(report: &Report, Subject { name, anomaly, finding }: Subject<'_>) -> Rows {
    let label = match anomaly.judgement {
        Judgement::Violation => "Expected",
        Judgement::Allowed => "Allowed",
        Judgement::Unspecified => "Not promised",
    };
    let mut happened = Vec::from_iter(anomaly.examples.first().map(|e| e.sentence.clone()));
    let all = counted(report, name, anomaly);
    if let Some(entry) = catalogue::entry(name).filter(|e| {
        all != counted_cases(report, e, 1)
            && (anomaly.listed() > 1 || phrases::told(report, e).is_some())
    }) && report.contract.name != "invariant"
        && !report.is_of_application()
    {
        happened.push(format!("In all: {}.", qualified(&all, &place(report, entry, anomaly))));
    }
    let of_library = finding.and_then(library::promise);
    // When a library misreports records, the further anomalies describe the log as that library showed it, not as it was.
    if of_library.is_none() {
        let mut consequences = report.by_severity();
        consequences.retain(|(other, a)| follows(report, name, other) && !is_harmless(a));
        happened.extend(listed(report, &consequences).map(|all| format!("Consequences: {all}")));
    }
    vec![
        (label, of_library.map_or_else(|| anomaly.rule.clone(), str::to_owned)),
        ("Happened", happened.join(" ")),
    ]
}

/// The broken promises that do not follow from this one.
fn apart(report: &Report, name: &str) -> Option<String> {
    if let [first, others @ ..] = &report.findings[..]
        && first.harm.is_some()
        && first.anomaly == name
    {
        let broken = others.iter().filter(|one| one.judgement == Judgement::Violation);
        let all = Vec::from_iter(broken.filter_map(|one| harm::title(report, one)));
        return (!all.is_empty()).then(|| format!("{}.", words::clauses(&all, NAMED_MAX)));
    }
    let mut others: Vec<Named<'_>> = folded(report).into_iter().map(|(lead, _)| lead).collect();
    others.retain(|(other, a)| a.violations > 0 && *other != name && !follows(report, name, other));
    listed(report, &others)
}

/// The counts of these anomalies in words, with a full stop.
fn listed(report: &Report, anomalies: &[Named<'_>]) -> Option<String> {
    let all: Vec<String> = anomalies.iter().map(|(name, a)| counted(report, name, a)).collect();
    (!all.is_empty()).then(|| format!("{}.", words::clauses(&all, NAMED_MAX)))
}

fn is_stack_trace(finding: &Finding) -> bool {
    [catalogue::brokers::BROKER_EXCEPTION.name, catalogue::clients::CLIENT_CRASH.name]
        .contains(&&*finding.anomaly)
}

/// Whether its cause was sought.
fn is_examined(finding: &Finding) -> bool {
    !is_stack_trace(finding) && (finding.cause.is_some() || !finding.missing.is_empty())
}

/// The steps, and what the brokers have of them.
fn proof(finding: &Finding, room: Room) -> Vec<Block> {
    let has_stack = finding.cause.is_none() && catalogue::clients::may_have_stack(&finding.anomaly);
    if is_stack_trace(finding) || has_stack {
        let trace =
            finding.chain.iter().filter_map(|link| link.line.as_deref()).flat_map(str::lines);
        let lines =
            trace.take(EVENTS_MAX).map(|line| line.trim().chars().take(LOG_CHARS_MAX).collect());
        let lead = if has_stack { "The library's stack:" } else { "From the log:" };
        let lines: Vec<String> = lines.collect();
        return Vec::from_iter((!lines.is_empty()).then_some(Block::Literally(lead, lines)));
    }
    if !is_examined(finding)
        || (finding.cause.is_none() && finding.chain.iter().all(|link| link.process.is_none()))
    {
        return Vec::new();
    }
    let chain = cut(&finding.chain, room.events);
    let step = |link: &Link| {
        link.time.map(|time| format!("{}: ", words::seconds(time))).unwrap_or_default() + &link.text
    };
    let said = Vec::from_iter(chain.iter().filter_map(logged).take(LOG_LINES_MAX));
    let batches = finding.segments.iter().flat_map(|dump| {
        [format!("{}:", dump.place())]
            .into_iter()
            .chain(dump.lines.iter().map(|line| format!("  {line}")))
    });
    let has_lanes = match &finding.diagram {
        Some(diagram) => !diagram.events.is_empty(),
        None => chain.iter().any(|link| link.process.is_some() || link.node.is_some()),
    };
    let all = [
        has_lanes
            .then(|| Block::Diagram(Box::new(Finding { chain: chain.clone(), ..finding.clone() }))),
        (!chain.is_empty()).then(|| Block::Story(chain.iter().map(step).collect())),
        (!finding.segments.is_empty()).then(|| {
            Block::Literally(
                "From the segments, at the end of the run:",
                batches.take(BATCH_LINES_MAX).collect(),
            )
        }),
        (room.has_logs && !said.is_empty()).then_some(Block::Literally("From the logs:", said)),
    ];
    all.into_iter().flatten().collect()
}

/// How much an event is needed, the most needed first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// The first event of its kind, such as the promise, or the last of all, where the promise broke.
    Frame,
    /// A further fault, restart, election or truncation.
    Decisive,
    Other,
}

fn ranks(chain: &[Link]) -> Vec<Rank> {
    let mut seen = Vec::new();
    let rank = |(at, link): (usize, &Link)| match link.step {
        step if !seen.contains(&step) || at + 1 == chain.len() => {
            seen.push(step);
            Rank::Frame
        }
        Step::Fault | Step::Restarted | Step::Elected | Step::Truncated => Rank::Decisive,
        _ => Rank::Other,
    };
    chain.iter().enumerate().map(rank).collect()
}

/// The most needed events of a chain, in their order.
fn cut(chain: &[Link], events: usize) -> Vec<Link> {
    let mut kept: Vec<(Rank, usize)> = ranks(chain).into_iter().zip(0..).collect();
    kept.sort_unstable();
    kept.truncate(events);
    kept.sort_unstable_by_key(|(_, at)| *at);
    kept.into_iter().map(|(_, at)| chain[at].clone()).collect()
}

/// What a broker, a client or the proxy wrote down, after its name.
fn logged(link: &Link) -> Option<String> {
    let whole = Vec::from_iter(link.line.as_ref()?.chars());
    // Kafka's long lines have their offsets and replicas late.
    let line = String::from_iter(
        whole
            .iter()
            .take(2 * LOG_CHARS_MAX)
            .chain((whole.len() > 2 * LOG_CHARS_MAX).then_some(&'…')),
    );
    let who = link.node.map(|node| format!("broker {node}: "));
    let who = who.or_else(|| link.process.map(|process| format!("client {process}: ")));
    Some(who.unwrap_or_else(|| "proxy: ".into()) + &line)
}

/// What the run left open, in sentences. A report that has only the codes of its reasons gives these codes.
fn not_known(report: &Report) -> Option<String> {
    let sentences = Vec::from_iter(report.reason_details.iter().map(|one| one.message.as_str()));
    let text = if sentences.is_empty() { report.reasons.join(", ") } else { sentences.join(" ") };
    (!text.is_empty()).then_some(text)
}

/// What took part, and how it was set.
fn settings(report: &Report, origin: &Origin, setup: &Setup) -> Rows {
    if report.is_of_application() {
        let trials = report.story.iter().map(|sentence| sentence.text.as_str());
        let trials =
            trials.chain(report.notes.iter().map(String::as_str)).collect::<Vec<_>>().join(" ");
        let listed = [
            ("promise", Some(report.contract.name.clone())),
            ("trials", Some(trials).filter(|text| !text.is_empty())),
            ("versions", Some(origin.versions_line()).filter(|versions| !versions.is_empty())),
            ("verdict", Some(report.verdict.to_string())),
            ("not known", not_known(report)),
        ];
        return listed.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
    }
    if report.is_of_sequences() {
        return super::requests::settings(report, origin, setup);
    }
    let coverage = &report.coverage;
    let of_kafka = report.contract.models.is_empty();
    let done = format!("{} operations", words::count(report.operations));
    let done = match coverage.faults_injected {
        0 => done,
        n => format!("{done}, {} ({})", words::counted(n, "fault", "faults"), faults(report)),
    };
    let done = origin.seed.map_or(done.clone(), |seed| format!("{done}, seed {seed}"));
    let mut links = report.findings.iter().flat_map(|finding| &finding.chain);
    let of_client = links.any(|link| link.step == Step::ProducerEpoch)
        && !origin.client.is_empty()
        && !setup.chosen.iter().any(|(_, text)| text.contains("message.timeout.ms"));
    let listed = [
        ("cluster", origin.cluster.as_deref().map(with_product_name)),
        ("settings", of_kafka.then(|| configuration(&report.contract.config))),
        ("features", transaction_version::of(report).map(str::to_owned)),
        ("client", of_client.then(|| origin.client.join(", "))),
        ("versions", Some(origin.versions_line()).filter(|versions| !versions.is_empty())),
        ("run", Some(done)),
        ("verdict", Some(report.verdict_in_words().to_owned())),
        ("promises", (!report.promises.is_unchecked()).then(|| report.promises.in_brief())),
        // Perjury's own recorder vouches for all of them.
        ("claims", claims::holding(report).filter(|_| origin.seed.is_none())),
        ("not known", not_known(report)),
    ];
    listed
        .into_iter()
        .filter_map(|(name, value)| Some((name, value?)))
        .chain(setup.chosen.iter().cloned())
        .collect()
}

/// The kinds of faults that were injected.
fn faults(report: &Report) -> String {
    let mut kinds: Vec<&str> = report.availability.faults.iter().map(|f| f.f.as_str()).collect();
    kinds.sort_unstable();
    kinds.dedup();
    words::list(&kinds)
}
