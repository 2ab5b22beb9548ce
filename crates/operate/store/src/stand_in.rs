//! Tells the part of a tested client library from that of Perjury's own librdkafka, which takes the roles that the library lacks.

use perjury_report::finding::Finding;
use perjury_report::party::Party;
use perjury_report::promise::{Lack, Promise, PromiseResult, Results};
use perjury_report::{Judgement, Report};
use serde::Deserialize;
use serde_json::Value;

/// librdkafka in a run of another library.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StandIn {
    /// The name and the version of the tested library.
    library: String,
    /// The promises for which librdkafka did the client's part.
    promises: Vec<Promise>,
}

impl StandIn {
    /// The stand-in client of the history with this header; none unless it tested another library.
    #[must_use]
    pub fn of(header: &Value) -> Option<StandIn> {
        let plan = &header["plan"];
        Some(StandIn {
            library: plan["client_library"].as_str()?.to_owned(),
            promises: Vec::<Promise>::deserialize(&plan["left_to_librdkafka"]).unwrap_or_default(),
        })
    }

    /// The signatures of the violations that say nothing about the tested library.
    #[must_use]
    pub fn findings<'r>(&self, report: &'r Report) -> Vec<&'r str> {
        let violations = report.findings.iter().filter(|one| one.judgement == Judgement::Violation);
        let own = violations.filter(|one| self.has_caused(one, &report.promises));
        own.map(|one| one.signature.as_str()).collect()
    }

    fn has_caused(&self, finding: &Finding, results: &Results) -> bool {
        let broken = Vec::from_iter(results.broken_by(&finding.signature));
        let own = broken.iter().filter(|one| self.promises.contains(one)).count();
        let at_fault = finding.at_fault.as_ref();
        let is_named = at_fault.is_some_and(|one| {
            one.library.starts_with("librdkafka") && one.library != self.library
        });
        match at_fault.and_then(|one| one.party) {
            Some(Party::Broker) => false,
            Some(Party::Client) => is_named,
            // The damage of a request also reaches the library that only reads it.
            Some(Party::Protocol | Party::Configuration) => is_named || own > 0,
            None => is_named || (own > 0 && own == broken.len()),
        }
    }

    /// The results of the tested library: without what librdkafka broke, and without what it kept.
    #[must_use]
    pub fn results_of_library(&self, report: &Report) -> Results {
        let findings = self.findings(report);
        Results::new(|promise| {
            let result = &report.promises[promise];
            let rest = result.without(|one| findings.contains(&one.finding.as_str()));
            match rest.is_broken() || (rest == *result && !self.promises.contains(&promise)) {
                true => rest,
                false => PromiseResult::not_tested(
                    Lack::LeftOut,
                    "Perjury's own librdkafka did this part in place of the library.",
                ),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Promise::{Durability, Isolation, NoDuplicates};
    use perjury_report::party::AtFault;
    use perjury_report::promise::Breach;
    use serde_json::json;

    const LIBRARY: &str = "kafka-go 0.4.51";

    /// What a library that only reads gets for the promise that a finding broke, and for the other two.
    fn words(broken: Promise, party: Option<Party>, library: &str) -> [&'static str; 3] {
        let plan =
            json!({"client_library": LIBRARY, "left_to_librdkafka": [Durability, NoDuplicates]});
        let mut finding = Finding::new("duplicate", Judgement::Violation, 2, String::new());
        let (library, evidence) = (library.to_owned(), String::new());
        finding.at_fault = Some(AtFault { party, probably: None, library, evidence });
        let breach = Breach { finding: "duplicate".into(), anomaly: "duplicate".into(), cases: 2 };
        let mut report = Report::blank("kafka", 1, 2);
        report.findings = vec![finding];
        report.promises = Results::new(|promise| match promise == broken {
            true => PromiseResult::Broken { by: vec![breach.clone()] },
            false => PromiseResult::held(promise, 9),
        });
        let results = StandIn::of(&json!({"plan": plan})).unwrap().results_of_library(&report);
        [Durability, NoDuplicates, Isolation].map(|promise| results[promise].word())
    }

    #[test]
    fn a_library_gets_neither_blame_nor_credit_for_what_librdkafka_did() {
        let uncounted = ["not tested", "not tested", "kept"];
        assert_eq!(words(NoDuplicates, None, LIBRARY), uncounted);
        assert_eq!(words(NoDuplicates, Some(Party::Client), "librdkafka 2.16.0"), uncounted);
        assert_eq!(words(Isolation, Some(Party::Client), "librdkafka 2.16.0"), ["not tested"; 3]);
    }

    #[test]
    fn what_the_library_or_a_broker_broke_stays_broken() {
        assert_eq!(words(Isolation, None, LIBRARY)[2], "broken");
        assert_eq!(words(Durability, Some(Party::Client), LIBRARY)[0], "broken");
        assert_eq!(words(NoDuplicates, Some(Party::Broker), LIBRARY)[1], "broken");
    }
}
