//! Whatever a finding says, its script exits with 0 on a correct broker.

use super::changes::{changes, is_right, sequences};
use super::{Broker, python};
use crate::support::{ended, latest, patiently, run, stderr, stdout};
use perjury_history::{Event, Header, HistoryBuilder};
use perjury_report::catalogue::Rules;
use perjury_report::catalogue::published::System;
use perjury_sequences::{
    Answer, Departure, Failure, Feature, Model, Note, Purpose, Rule, Space, Step,
};
use rand::SeedableRng;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

/// A shrunk sequence is hardly longer.
const STEPS_MAX: usize = 15;

type Exchanges = Vec<(Step, Answer)>;

/// For each rule that a changed answer can break, the shortest sequence that ends with such an answer.
fn failures(space: &Space, all: impl Iterator<Item = Exchanges>) -> BTreeMap<Rule, Exchanges> {
    let (mut rng, mut found) =
        (rand_chacha::ChaCha8Rng::seed_from_u64(1), BTreeMap::<Rule, Exchanges>::new());
    // Python takes seconds for the checksum of a large record.
    let is_quick = |(step, _): &&(Step, Answer)| !step.features().contains(&Feature::LargeRecord);
    for exchanges in all.filter(|one| is_right(space, one)) {
        let mut model = Model::new(space);
        for (at, (step, answer)) in
            exchanges.iter().take(STEPS_MAX).take_while(is_quick).enumerate()
        {
            let failed =
                [Failure::Closed, Failure::Invalid("it is cut short".into()), Failure::Crashed]
                    .map(Answer::failed);
            let failed = failed
                .into_iter()
                .filter(|_| ["Produce", "Fetch", "CreateTopics"].map(Some).contains(&step.api()));
            for changed in
                changes(answer, 3, &mut rng).into_iter().map(|one| one.answer).chain(failed)
            {
                if let Err(Departure::Violation(one)) = step.apply(&mut model.clone(), &changed)
                    && !answer.is_asked_again
                    && found.get(&step.rule(&one)).is_none_or(|known| known.len() > at + 1)
                {
                    found.insert(
                        step.rule(&one),
                        [&exchanges[..at], &[(step.clone(), changed)]].concat(),
                    );
                }
            }
            let _ = step.apply(&mut model, answer);
        }
    }
    found
}

fn script(space: &Space, rule: &Rule, exchanges: &Exchanges) -> String {
    let begins = Note::Begins {
        sequence: 0,
        purpose: Purpose::Confirm(rule.clone()),
        is_unshrunk: false,
        finding: None,
    };
    let notes = [Note::Space(space.clone()), begins]
        .map(|note| json!({"process": "cluster", "type": "info", "f": "sequences", "value": note}));
    let values = exchanges
        .iter()
        .flat_map(|(step, answer)| [("invoke", json!(step)), ("ok", json!(answer))]);
    let rows = values
        .map(|(kind, value)| json!({"process": 0, "type": kind, "f": "request", "value": value}));
    let mut builder =
        HistoryBuilder::new(Header { workload: Some("protocol".into()), ..Header::default() });
    for (index, mut row) in notes.into_iter().chain(rows).enumerate() {
        row["index"] = json!(index);
        builder.push(&serde_json::from_str::<Event>(&row.to_string()).unwrap());
    }
    let report =
        perjury_sequences::check(&builder.finish(), &Rules::default(), System::default()).unwrap();
    let example = perjury_report::harm::first_example(&report, &report.findings[0]).unwrap();
    example.more["script"].as_str().unwrap().to_owned()
}

#[test]
fn every_kind_of_script_exits_with_0_on_a_correct_broker_and_with_2_without_one() {
    patiently(1, 10, |store, limits| {
        run(store, &[&["--workload", "protocol", "--faults", "none"], limits].concat());
        let history = std::fs::read_to_string(latest(store).join("history.jsonl")).unwrap();
        let rows = history.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        let (space, all) = sequences(&Vec::from_iter(rows));
        let failures = Vec::from_iter(failures(&space, all.into_values().take(200)));
        if failures.len() < 40 {
            return Err(format!("only {} kinds", failures.len()));
        }
        try_all(store, &space, &failures);
        Ok(())
    });
}

fn try_all(store: &Path, space: &Space, failures: &[(Rule, Exchanges)]) {
    let python = python();
    let broker = Broker::start(&[]);
    let try_on = |address: &str, (rule, exchanges): &(Rule, Exchanges)| {
        let path = store.join(format!("{}-{}.py", rule.api, rule.problem));
        std::fs::write(&path, script(space, rule, exchanges)).unwrap();
        let output = ended(
            Command::new(&python).env_remove("PYTHONDONTWRITEBYTECODE").arg(&path).arg(address),
        );
        let steps = Vec::from_iter(exchanges.iter().map(|(step, _)| step.to_string()));
        (
            output.status.code(),
            format!("{rule:?} {steps:#?}\n{}{}", stdout(&output), stderr(&output)),
        )
    };
    let outcomes = std::thread::scope(|scope| {
        let shares = failures.chunks(failures.len().div_ceil(6));
        let threads = Vec::from_iter(shares.map(|all| {
            scope.spawn(|| Vec::from_iter(all.iter().map(|one| try_on(&broker.address, one))))
        }));
        Vec::from_iter(threads.into_iter().flat_map(|one| one.join().unwrap()))
    });
    let failed = Vec::from_iter(
        outcomes.into_iter().filter(|(code, _)| *code != Some(0)).map(|(_, said)| said),
    );
    assert!(failed.is_empty(), "{}", failed.join("\n"));
    let address = broker.address.clone();
    drop(broker);
    assert_eq!(try_on(&address, &failures[0]).0, Some(2));
}
