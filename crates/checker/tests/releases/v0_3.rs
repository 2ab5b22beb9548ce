//! The enums that a program of 0.3.0 matches in full, beside those that grow.

use perjury_history::note::{ClusterNote, Observed};
use perjury_history::{FaultKind, FaultType, FileFormat, Format};
use serde_json::json;

#[test]
fn faults_and_formats_keep_their_names_and_meanings() {
    assert_eq!("power-loss".parse(), Ok(FaultKind::LoseTail));
    assert_eq!(FaultKind::KillAll.injection(), Some(FaultKind::Kill));
    assert_eq!(json!(FaultKind::DropResponse), "drop-response");
    assert!(FaultKind::BREAKING.iter().all(|kind| FaultType::BREAKING.contains(&(*kind).into())));
    assert_eq!("elle-edn".parse(), Ok(Format::JepsenEdn));
    assert!(Format::ALL.iter().all(|format| FileFormat::ALL.contains(&(*format).into())));
}

#[test]
fn a_later_kind_of_observation_is_no_note_to_an_earlier_program() {
    #[derive(Debug, Clone, PartialEq, serde::Serialize, serde::Deserialize)]
    #[serde(rename_all = "kebab-case")]
    enum Later {
        RackMoved { rack: u8 },
    }
    let seen = Observed { at: Some(5), node: Some(2), seen: Later::RackMoved { rack: 1 } };
    let (_, f, value) = seen.clone().into_row();
    assert_eq!((f.as_str(), &value), ("rack-moved", &json!({"rack": 1, "at": 5, "node": 2})));
    assert_eq!(Observed::of_row(&f, &value), Some(seen));
    assert_eq!(ClusterNote::of_row(&f, &value), None);
}
