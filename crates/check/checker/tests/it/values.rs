//! Whatever the records of a history hold, the texts about it stay short and give no orders.

use crate::support;

use perjury_checker::{Options, Report, Stream, check};
use perjury_history::{History, Mop, Payload, Scalar};
use perjury_render as render;
use serde_json::Value;

/// Stands only where no shortened value reaches.
const END: &str = "THE-END";

/// The history with a long and unruly text for every number that is sent or polled.
fn unruly(history: &History) -> History {
    let change = |value: &mut Scalar| {
        if let Scalar::Int(n) = value {
            *value = format!("{n} @all ##[x]\x1b\n{}{END}", " ::error::".repeat(9)).into();
        }
    };
    let mut events: Vec<_> = history.events().collect();
    for event in &mut events {
        let Payload::Mops(mops) = &mut event.value else { continue };
        for mop in mops {
            match mop {
                Mop::Send { value, .. } => change(value),
                Mop::Poll(groups) => {
                    let records = groups.iter_mut().flatten().flat_map(|(_, records)| records);
                    records.for_each(|record| change(&mut record.value));
                }
            }
        }
    }
    support::rebuild(history, &events)
}

/// The fields of a report that are written for people.
fn prose(value: &Value, is_prose: bool) -> Vec<&str> {
    const FIELDS: [&str; 7] = ["sentence", "text", "label", "why", "headline", "message", "notes"];
    match value {
        Value::String(text) if is_prose => vec![text],
        Value::Array(items) => items.iter().flat_map(|item| prose(item, is_prose)).collect(),
        Value::Object(fields) => fields
            .iter()
            .flat_map(|(name, field)| prose(field, FIELDS.contains(&name.as_str())))
            .collect(),
        _ => Vec::new(),
    }
}

fn texts(report: &Report, history: &History) -> [String; 5] {
    let explained = perjury_render::explain(report, history);
    [
        explained,
        render::text(report),
        render::Export::unfiltered(report, &Default::default()).markdown(),
        render::Export::unfiltered(report, &Default::default()).jira(),
        render::Export::unfiltered(report, &Default::default()).junit(),
    ]
}

#[test]
fn long_values_are_shortened_for_people_and_whole_for_programs() {
    let mut whole = 0;
    for case in support::corpus() {
        let history = unruly(&support::read(&case.path));
        let report = check(&history, &case.options());
        let data = serde_json::to_value(&report).unwrap();
        whole += usize::from(data.to_string().contains(END));
        let mut stream = Stream::new(history.header.clone(), Options::default());
        history.events().for_each(|event| stream.push(&event));
        let early = stream.violations_so_far().iter().map(|one| one.sentence.as_str());
        for text in prose(&data, false).into_iter().chain(early) {
            assert!(!text.contains(END), "{}: {text}", case.name);
        }
        for line in texts(&report, &history).iter().flat_map(|text| text.split('\n')) {
            let orders = line.trim_start().starts_with("::")
                || line.contains("##[")
                || line.contains(char::is_control);
            assert!(!orders && !line.contains(END), "{}: {line}", case.name);
        }
    }
    assert!(whole > 100, "only {whole} reports have a whole value");
}
