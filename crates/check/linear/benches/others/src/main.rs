//! Prints how long perjury-linear and other checkers take for the same histories. Its argument, if there is one, is the program
//! made of `porcupine/main.go`: `cargo xtask compare-porcupine` builds and runs both.

mod checkers;
mod histories;

use checkers::Answer;
use histories::{Case, Object};
use std::error::Error;
use std::path::Path;
use std::process::Command;

/// The processor time that a checker gets for a history, in seconds, and the address space, in KiB.
const SECONDS: u64 = 2;
const MEMORY: u64 = 8 << 20;
/// Some checkers recurse as deep as the history is long.
const STACK: usize = 2 << 30;
/// The fastest of this many tries counts, unless one takes long.
const TRIES: usize = 3;

const OBJECTS: [(&str, Object); 5] = [
    ("register, new values", Object::Register),
    ("register, 4 values", Object::FewValues),
    ("register, 4 values, timeouts", Object::Timeouts),
    ("map of 10 keys", Object::Map),
    ("queue", Object::Queue),
];
const SIZES: [usize; 4] = [100, 1000, 10_000, 100_000];
const CLIENTS: [u32; 2] = [4, 16];

/// What decides a case in Rust; the first is the measure of the others.
const CRATES: [(&str, fn(Case) -> Answer); 4] = [
    ("perjury-linear", checkers::perjury),
    ("porcupine-rs", checkers::porcupine_rs),
    ("todc-utils", checkers::todc_utils),
    ("stateright", checkers::stateright),
];

type Result<T> = std::result::Result<T, Box<dyn Error>>;

fn main() -> Result<()> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    if let [checker, object, clients, operations, wrong] = args.as_slice() {
        let (clients, operations) = (clients.parse()?, operations.parse()?);
        let object = OBJECTS[object.parse::<usize>()?].1;
        let case = Case { object, clients, operations, wrong: wrong.parse()? };
        return decide(CRATES[checker.parse::<usize>()?].1, case);
    }
    let file = std::env::temp_dir().join(format!("history-{}", std::process::id()));
    let differing = compare(args.first().map(String::as_str), &file);
    let _ = std::fs::remove_file(file);
    match differing? {
        0 => Ok(()),
        n => Err(format!("{n} answers differ").into()),
    }
}

/// Decides one history in this process: prints the answer and the seconds.
fn decide(checker: fn(Case) -> Answer, case: Case) -> Result<()> {
    let tries = move || {
        let mut best = checker(case);
        for _ in 1..TRIES {
            if best.1 < 0.3 {
                best.1 = best.1.min(checker(case).1);
            }
        }
        best
    };
    let thread = std::thread::Builder::new().stack_size(STACK).spawn(tries)?;
    let (answer, seconds) = thread.join().map_err(|_| "the checker panicked")?;
    let answer = answer.map_or("unknown", |ok| if ok { "ok" } else { "illegal" });
    println!("{answer} {seconds}");
    Ok(())
}

/// Prints a row for each object, and tells how many answers differ from the first one, or from the truth.
fn compare(porcupine: Option<&str>, file: &Path) -> Result<usize> {
    let names: Vec<&str> =
        CRATES.iter().map(|c| c.0).chain(porcupine.map(|_| "Porcupine")).collect();
    println!("| object | {} |", names.join(" | "));
    println!("|---|{}", "---|".repeat(names.len()));
    let own = std::env::current_exe()?.to_string_lossy().into_owned();
    let mut differing = 0;
    for (number, (name, object)) in OBJECTS.into_iter().enumerate() {
        let mut times: Vec<Vec<Option<f64>>> = vec![Vec::new(); names.len()];
        for (clients, wrong) in CLIENTS.into_iter().flat_map(|c| [(c, false), (c, true)]) {
            // Who has no answer is not asked for a longer history of the kind.
            let mut failed = vec![false; names.len()];
            for operations in SIZES {
                let case = Case { object, clients, operations, wrong };
                let mut expected = (!wrong).then_some(true);
                if porcupine.is_some() {
                    std::fs::write(file, histories::text(&case.rows()))?;
                }
                for (checker, who) in names.iter().enumerate() {
                    let answer = if failed[checker] {
                        None
                    } else if checker < CRATES.len() {
                        let case = format!("{checker} {number} {clients} {operations} {wrong}");
                        answer(&own, case.split(' '))?
                    } else {
                        answer(porcupine.unwrap_or_default(), file.to_str())?
                    };
                    failed[checker] = answer.is_none();
                    times[checker].push(answer.map(|a| a.1));
                    if answer.is_some_and(|a| *expected.get_or_insert(a.0) != a.0) {
                        eprintln!("{who} answers otherwise: {case:?}");
                        differing += 1;
                    }
                }
            }
        }
        println!("| {name} | {} |", cells(&times).join(" | "));
    }
    Ok(differing)
}

/// Whether the history is linearizable, and the seconds; nothing if time or memory did not suffice.
fn answer<'a>(
    program: &str,
    args: impl IntoIterator<Item = &'a str>,
) -> Result<Option<(bool, f64)>> {
    let limited = format!("ulimit -t {SECONDS}; ulimit -v {MEMORY}; exec \"$0\" \"$@\"");
    let output = Command::new("sh").args(["-c", &limited, program]).args(args).output()?;
    let output = String::from_utf8(output.stdout)?;
    let Some((answer, seconds)) = output.trim().split_once(' ') else { return Ok(None) };
    Ok(if answer == "unknown" { None } else { Some((answer == "ok", seconds.parse()?)) })
}

/// How many histories each decided. Of ours the slowest; of the others how many times as long they took as we, in the
/// geometric mean over what both decided.
fn cells(times: &[Vec<Option<f64>>]) -> Vec<String> {
    let cell = |(checker, theirs): (usize, &Vec<Option<f64>>)| {
        let decided = format!("{} of {}", theirs.iter().flatten().count(), theirs.len());
        if checker == 0 {
            let slowest = theirs.iter().flatten().fold(0.0, |a: f64, b| a.max(*b));
            return format!("{decided}, slowest {slowest:.2} s");
        }
        let both =
            times[0].iter().zip(theirs).filter_map(|(a, b)| Some((b.as_ref()? / a.as_ref()?).ln()));
        let both: Vec<f64> = both.collect();
        let mean = (both.iter().sum::<f64>() / both.len() as f64).exp();
        if both.is_empty() { decided } else { format!("{decided}, ×{mean:.1}") }
    };
    times.iter().enumerate().map(cell).collect()
}
