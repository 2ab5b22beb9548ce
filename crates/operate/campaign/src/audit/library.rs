//! What changes when the user names a client library: the audit is then about that.

use super::Audit;
use super::settings::{DEFAULT, Values};
use perjury_run::{Promise, Settings};
use perjury_worker::driver::Offer;
use perjury_worker::plan::{Action, ApiKey, When, Workload};

const NAMED_BY: [&str; 3] = ["client", "client_version", "client_command"];
/// Operations a second. A driver in Python takes most of a core for these.
const RATE: f64 = 200.0;

pub(super) fn paced(settings: &Settings) -> Settings {
    let is_named = settings.names().iter().any(|name| NAMED_BY.contains(&name.as_str()));
    Settings { rate: settings.rate.or(is_named.then_some(RATE)), ..settings.clone() }
}

/// The settings that the turns of a workload have, one after the other. Each turn puts a library into a state in which much of its code
/// runs for the first time.
fn states(workload: Workload) -> &'static [&'static [(&'static str, &'static str)]] {
    match workload {
        Workload::Queue => &[
            // Calls overlap.
            &[("shape", "pipelined"), ("burst", "2"), ("send_timeout", DEFAULT)],
            // Sends time out while their producer lives on.
            &[("shape", "pipelined"), ("burst", "2"), ("send_timeout", "1500ms")],
            // A fetch may return less than a batch.
            &[("max.partition.fetch.bytes", "200"), ("record_size", "300")],
        ],
        // Compaction removes some records of a batch, or all.
        Workload::Compacted => &[&[("shape", "pipelined"), ("linger.ms", "30")], &[]],
        // Members hand partitions to one another, and then all members but one are idle.
        Workload::Group => &[&[("partitions", DEFAULT)], &[("partitions", "1")]],
        _ => &[&[]],
    }
}

impl Audit {
    /// The settings that the next turn of this workload is to have.
    pub(super) fn state_of_library(&self, workload: Workload) -> Values {
        let had = self.turns.iter().filter(|turn| turn.workload == workload && !turn.is_survey);
        let state =
            states(workload).iter().cycle().nth(had.count()).filter(|_| self.is_of_library());
        let pairs = state.into_iter().copied().flatten();
        pairs.map(|&(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    /// Whether the library has a part in this workload that no other workload gives it. Without a named library, every workload counts.
    pub(super) fn has_role_in(&self, workload: Workload) -> bool {
        let Some(offer) = self.offer().filter(|_| !self.is_given("workload")) else { return true };
        match workload {
            Workload::Txn => offer.has("transactions") || offer.has("read-committed"),
            Workload::Fencing => offer.has("transactions"),
            Workload::ExactlyOnce => offer.has("transactions") && offer.has("send-offsets"),
            Workload::Group => offer.has("groups"),
            Workload::ListOffsets => offer.has("offset-queries"),
            _ => true,
        }
    }

    /// Whether the library itself sends requests of this API in this workload. A fault of any other request would only hit librdkafka.
    pub(super) fn library_sends(&self, workload: Workload, api: ApiKey) -> bool {
        let Some(offer) = self.offer() else { return true };
        match api {
            ApiKey::Fetch | ApiKey::Metadata => true,
            ApiKey::AddOffsetsToTxn | ApiKey::TxnOffsetCommit => {
                offer.has("transactions") && offer.has("send-offsets")
            }
            _ => offer.has("transactions") || !workload.is_transactional(),
        }
    }

    /// The workload in which a library in a driver meets a broker that stays dead: one with a coordinator, if it can.
    pub(super) fn workload_of_lasting_crash(&self) -> Option<Workload> {
        let has = |workload| self.bases.iter().any(|base| base.worker.workload == workload);
        let transacts = self.offer()?.has("transactions");
        [Workload::Txn, Workload::Queue]
            .into_iter()
            .find(|workload| has(*workload) && (transacts || !workload.is_transactional()))
    }

    pub(super) fn is_of_library(&self) -> bool {
        NAMED_BY.iter().any(|name| self.is_given(name))
    }

    /// Whether the user's choices leave this fault open. Those for clients would take the time of faults that test brokers.
    pub(super) fn wants(&self, action: Action) -> bool {
        self.faults
            .as_ref()
            .map_or(self.is_of_library() || !action.is_drawn(When::OfLibrary), |only| {
                only.contains(&action)
            })
    }

    /// Whether rounds may draw this fault. One that imitates a known bug comes only by its written schedule, unless the user names it.
    pub(super) fn draws(&self, action: Action) -> bool {
        action.odds().is_some()
            && self.wants(action)
            && (self.faults.is_some() || !action.is_drawn(When::Named))
    }

    fn offer(&self) -> Option<&Offer> {
        self.survey.as_ref()?.client.as_ref().filter(|_| self.is_of_library())
    }

    /// The name and the version of the library, once a run has shown them.
    pub(super) fn library(&self) -> Option<String> {
        self.survey.as_ref().filter(|_| self.is_of_library())?;
        Some(self.offer().map_or_else(
            || format!("librdkafka {}", perjury_worker::librdkafka_version().1),
            Offer::to_string,
        ))
    }

    /// Why the library gets no credit for this promise. librdkafka may have kept it in its place.
    pub(super) fn lack_for(&self, promise: Promise) -> Option<String> {
        let needs: &[&str] = match promise {
            Promise::NoDuplicates => &["idempotence"],
            Promise::AtomicTransactions | Promise::Fencing => &["transactions"],
            Promise::ExactlyOnce => &["transactions", "send-offsets"],
            Promise::Isolation => &["read-committed"],
            Promise::GroupOwnership => &["groups", "generations"],
            Promise::CommittedOffsets => &["groups"],
            Promise::Offsets => &["offset-queries"],
            _ => &[],
        };
        let offer = self.offer()?;
        needs
            .iter()
            .find(|one| !offer.has(one))
            .map(|one| format!("The driver for {offer} lacks {one}."))
    }
}
