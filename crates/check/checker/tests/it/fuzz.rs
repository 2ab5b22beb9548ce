//! Damaged copies of histories that can still be read: what is ill-formed is unknown with a reason, or invalid, and never valid;
//! no analysis panics, and none contradicts an exact answer. `PERJURY_CHECK_FUZZ_COPIES` sets how many there are of each, and
//! `PERJURY_CHECK_FUZZ_CASE` chooses one of them.

use crate::{exact, support};

use perjury_checker::{Contract, Options, Report, Verdict, check};
use perjury_history::{
    Event, History, Kind, Mop, Payload, Problem, ProblemKind, Process, Scalar, formats, wellformed,
};
use perjury_sim::general::{Model, ObjectOptions, StoreOptions, Workload, objects, transactions};
use perjury_sim::generate;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// Sound histories of every kind, and the corpus with its text.
fn seeds() -> Vec<(History, Option<String>)> {
    let read = |case: &support::Case| {
        (support::read(&case.path), std::fs::read_to_string(&case.path).ok())
    };
    let mut seeds: Vec<_> = support::corpus().iter().map(read).collect();
    let mut add = |history| seeds.push((history, None));
    for seed in 0..6 {
        let small = perjury_sim::Options { operations: 30, ..perjury_sim::Options::seeded(seed) };
        let jepsen = perjury_sim::Options { operations: 30, ..perjury_sim::Options::jepsen(seed) };
        add(generate(&small).0);
        add(generate(&jepsen).0);
    }
    for seed in 0..8 {
        for model in Model::ALL {
            add(objects(&ObjectOptions { operations: 12, ..ObjectOptions::seeded(model, seed) }));
        }
        for workload in [Workload::ListAppend, Workload::RwRegister] {
            let base = StoreOptions::seeded(seed);
            add(transactions(&StoreOptions { workload, operations: 12, ..base }).0);
        }
    }
    seeds
}

/// Numbers that make careless arithmetic overflow.
const NUMBERS: [i64; 7] = [i64::MIN + 1, -1, 0, 1, 1 << 31, 1 << 62, i64::MAX];

fn number(rng: &mut ChaCha8Rng) -> i64 {
    if rng.random_bool(0.5) { rng.random_range(0..6) } else { *NUMBERS.choose(rng).expect("some") }
}

fn bend_value(rng: &mut ChaCha8Rng, event: &mut Event) {
    let Payload::Mops(mops) = &mut event.value else {
        event.value = Payload::None;
        return;
    };
    match mops.get_mut(rng.random_range(0..4)) {
        Some(Mop::Send { key, value, offset }) => match rng.random_range(0..4) {
            0 => *key = Scalar::Int(number(rng)),
            1 => *value = Scalar::Int(number(rng)),
            2 => *offset = None,
            _ => *offset = Some(Some(number(rng))),
        },
        Some(Mop::Poll(Some(groups))) => {
            let Some((key, records)) = groups.first_mut() else { return };
            match records.first_mut() {
                Some(record) if rng.random_bool(0.4) => record.offset = Some(number(rng)),
                Some(record) if rng.random_bool(0.5) => record.value = Scalar::Int(number(rng)),
                Some(_) => records.reverse(),
                None => *key = Scalar::Int(number(rng)),
            }
        }
        Some(Mop::Poll(None)) | None => drop(mops.pop()),
    }
}

fn bend(rng: &mut ChaCha8Rng, events: &mut Vec<Event>) {
    if events.is_empty() {
        return;
    }
    let at = rng.random_range(0..events.len());
    let other = rng.random_range(0..events.len());
    match rng.random_range(0..9) {
        0 => drop(events.remove(at)),
        1 => events.insert(at, events[other].clone()),
        2 => events.swap(at, other),
        3 => events[at].process = Some(Process::Client(rng.random_range(0..4))),
        4 => {
            let kinds = [Kind::Invoke, Kind::Ok, Kind::Fail, Kind::Info];
            events[at].kind = *kinds.choose(rng).expect("four kinds");
        }
        5 => events[at].f = events[other].f.clone(),
        6 => events[at].time = Some(number(rng)),
        7 => events.truncate(at),
        _ => bend_value(rng, &mut events[at]),
    }
}

/// A copy of a text with a line left out, doubled or moved, or with something of one line in place of something of another.
fn bend_text(rng: &mut ChaCha8Rng, text: &str) -> String {
    const WORDS: [&str; 14] = [
        "invoke",
        "ok",
        "fail",
        "info",
        "read",
        "write",
        "nil",
        "null",
        "true",
        "9223372036854775807",
        "-1",
        "0",
        "1",
        "[",
    ];
    let mut lines: Vec<String> = text.split_inclusive('\n').map(str::to_owned).collect();
    let (at, other) = (rng.random_range(0..lines.len()), rng.random_range(0..lines.len()));
    match rng.random_range(0..8) {
        0 => drop(lines.remove(at)),
        1 => lines.insert(at, lines[other].clone()),
        2 => lines.swap(at, other),
        _ => {
            let is_part = |c: char| c.is_alphanumeric() || c == '-';
            let words: Vec<&str> =
                lines[at].split(|c| !is_part(c)).filter(|w| !w.is_empty()).collect();
            let new = *WORDS.choose(rng).expect("some");
            if let Some(old) = words.choose(rng) {
                lines[at] = lines[at].replacen(*old, new, 1);
            }
        }
    }
    lines.concat()
}

/// The first problem.
fn problem(history: &History) -> Option<Problem> {
    let matters = |kind: ProblemKind| match kind {
        ProblemKind::ClockNoise => false,
        // Tests of other objects may reuse a process whose operation ended in info.
        ProblemKind::RetiredProcess => history.mops_len() > 0,
        _ => true,
    };
    wellformed::check(history).into_iter().find(|p| matters(p.kind))
}

/// What must hold whatever the history.
fn sensible(history: &History, report: &Report) -> Result<(), String> {
    if report.reasons.iter().any(|r| r == "checker-panic") {
        return Err(format!("an analysis panicked: {:?}", report.reason_details));
    }
    if report.verdict == Verdict::Unknown && report.reasons.is_empty() {
        return Err("unknown without a reason".into());
    }
    match problem(history) {
        Some(problem) if report.verdict == Verdict::Valid => {
            Err(format!("ill-formed and valid: {}", problem.message))
        }
        Some(_) if report.reasons.is_empty() => Err("ill-formed and nothing said of it".into()),
        _ => Ok(()),
    }
}

/// A damaged copy, if it can still be read.
fn copy(rng: &mut ChaCha8Rng, like: &(History, Option<String>)) -> Option<History> {
    let damages = rng.random_range(1..4);
    if let (history, Some(text)) = like
        && rng.random_bool(0.5)
    {
        let name = history.header.workload.as_deref().unwrap_or("copy");
        let text = (0..damages)
            .try_fold(text.clone(), |text, _| (!text.is_empty()).then(|| bend_text(rng, &text)))?;
        return formats::read_any(text.as_bytes(), name, None).ok();
    }
    let mut events: Vec<Event> = like.0.events().collect();
    (0..damages).for_each(|_| bend(rng, &mut events));
    Some(support::rebuild(&like.0, &events))
}

/// Whether a copy has an exact answer, and what is wrong with its report.
fn judged(rng: &mut ChaCha8Rng, history: &History) -> (Option<bool>, Result<(), String>) {
    let contract = if rng.random_bool(0.2) { Contract::Jepsen } else { Contract::Kafka };
    let options = Options { contract, search_steps: 100_000, threads: 1, ..Options::default() };
    let report = check(history, &options);
    // Jepsen's contract is that of its workload for Kafka.
    let exact = exact::is_explained(history).filter(|_| contract == Contract::Kafka);
    let contradicted = match exact {
        Some(true) => report.verdict == Verdict::Invalid,
        Some(false) => report.verdict == Verdict::Valid,
        None => false,
    };
    if contradicted {
        let rows: Vec<Event> = history.events().collect();
        let verdict = report.verdict;
        return (exact, Err(format!("{verdict}, and an order explains it: {exact:?}\n{rows:#?}")));
    }
    (exact, sensible(history, &report))
}

#[test]
fn no_damaged_copy_is_judged_against_reason() {
    let set = |name| std::env::var(name).ok().map(|n| n.parse::<u64>().expect("a number"));
    let copies = set("PERJURY_CHECK_FUZZ_COPIES").unwrap_or(10);
    let seeds = seeds();
    let cases = match set("PERJURY_CHECK_FUZZ_CASE") {
        Some(case) => case..case + 1,
        None => 0..copies * seeds.len() as u64,
    };
    let threads = std::thread::available_parallelism().map_or(1, |n| n.get() as u64);
    let one = |case: u64| {
        let mut rng = ChaCha8Rng::seed_from_u64(case);
        let like = &seeds[usize::try_from(case / copies).expect("few")];
        let history = copy(&mut rng, like)?;
        let (exact, result) = judged(&mut rng, &history);
        let alone = format!("PERJURY_CHECK_FUZZ_COPIES={copies} PERJURY_CHECK_FUZZ_CASE={case}");
        Some(result.map(|()| exact.is_some()).map_err(|e| format!("{alone}: {e}")))
    };
    let done: Vec<Result<bool, String>> = std::thread::scope(|scope| {
        let work = |part: u64| {
            let one = &one;
            let step = usize::try_from(threads).expect("few");
            let some = cases.clone().skip(usize::try_from(part).expect("few")).step_by(step);
            move || some.filter_map(one).collect()
        };
        let parts: Vec<_> = (0..threads).map(|part| scope.spawn::<_, Vec<_>>(work(part))).collect();
        parts.into_iter().flat_map(|p| p.join().expect("a check panicked")).collect()
    });
    let exact = done.iter().filter(|d| matches!(d, Ok(true))).count();
    let copied = cases.count();
    println!("{copied} copies, {} read, {exact} of them with an exact answer", done.len());
    let wrong: Vec<String> = done.into_iter().filter_map(Result::err).collect();
    let shown = wrong.len().min(20);
    assert!(wrong.is_empty(), "{} wrong\n{}", wrong.len(), wrong[..shown].join("\n"));
    assert!(exact > 0 || copied == 1, "none has an exact answer");
}
