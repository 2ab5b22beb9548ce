//! What a fault does, by its name, and the rows of another tool's nemesis.

use super::names::{named, normal};
use super::operation::Op;
use super::recording::Recording;
use crate::brokers::faults::{Effect, ForeignFault, Nature};
use crate::brokers::leaders::ElectionRequest;
use crate::brokers::leaders::Impact;
use perjury_history::watch::SILENT_MS;
use perjury_history::{DataLoss, FaultDomain, FaultType, Kind, Maintenance, ProcessEffect};
use perjury_report::watched::{ELECTION, OUTAGE, SETTING};
use serde_json::Value;

/// The faults that damage files, in their [`normal`] form. A broker may come across the damage at any later time.
const CORRUPTING: &str = "bitflip corrupt corruptdata corruptdisk corruptfile corruptlog copyfilechunks bitflipfilechunks restorefilechunks \
     truncatefilechunks diskerror diskfailure restoresnapshot truncate truncatefile truncatelog";

/// Whether the fault of this name may still cost records after it is healed.
fn corrupts(name: &str) -> bool {
    match name.parse::<FaultType>() {
        Ok(kind) => kind.cost().leaves_damage,
        Err(_) => named(&[((), CORRUPTING)], &normal(name)).is_some(),
    }
}

/// The faults that take only what was not synced, in their [`normal`] form.
const POWER_LOSSES: &str = "hardreboot lazyfs losetail loseunfsyncedwrites loseunsynced poweroff poweroffall powercut powercycle \
     powerfailure powerloss powerlossall poweroutage reboot rebootall";

impl Recording<'_> {
    /// Whether the fault of this name, which destroys data, spares what a broker had synced. Up to 0.5.0, Perjury's `lose-tail` cut a
    /// share of each log, synced or not.
    pub(crate) fn spares_synced_data(&self, name: &str) -> bool {
        match name.parse() {
            Ok(FaultType::LoseTail) => !self.is_recorded_before([0, 6]),
            Ok(kind) => kind.cost().data == DataLoss::Unsynced,
            Err(_) => named(&[((), POWER_LOSSES)], &normal(name)).is_some(),
        }
    }
}

/// The names of faults in Jepsen and in other tools, in their [`normal`] form.
const NAMES: [(Effect, &str); 7] = [
    (Effect::TakesData, CORRUPTING),
    (Effect::TakesData, POWER_LOSSES),
    (
        Effect::TakesData,
        "deletedata deletedatadir diskloss erasedata erasedisk losedata losedisk wipe wipeall wipedata wipedisk wipenode",
    ),
    (
        Effect::TakesDown,
        "brokerkill crash crashall crashbroker crashnode kill killall killbroker killcontroller killdatabase killleader \
         killnode killpod killprocess podkill startkill",
    ),
    (
        Effect::Disturbs,
        "filldisk networkdelay networkloss networkpartition packetloss partitionhalves partitionleader partitionmajoritiesring \
         partitionone pausebroker restartbroker restartnode slowdisk start startbroker startnode startpacket startpartition \
         startpause stopbroker stopnode",
    ),
    (Effect::MovesClocks, "bumpclock checkclockoffsets clockskew resetclock skewclock strobeclock"),
    (
        Effect::Heals,
        "heal healall healnetwork healpartition resume resumebroker stop stopkill stoppacket stoppartition stoppause",
    ),
];

/// The faults that hit every node, whatever their row says.
const OF_ALL: [&str; 6] =
    ["crashall", "killall", "powerlossall", "poweroffall", "rebootall", "wipeall"];

/// What the fault of this row and name can do.
pub(super) fn nature(history: &Recording<'_>, row: usize, name: &str) -> Nature {
    let field = |field: &str| history.extra(row)?.ext.get(field);
    let (effect, silent_ms) = (own_effect(name), field(SILENT_MS).and_then(Value::as_i64));
    Nature {
        effect,
        impact: impact(name, effect),
        cost: name.parse().ok().map(perjury_history::FaultType::cost),
        leaves_damage: corrupts(name),
        api: field("api").and_then(Value::as_str).map(str::to_owned),
        unnoticed_ns: silent_ms.unwrap_or(0).saturating_mul(1_000_000),
    }
}

/// The effect of a fault in Perjury's form, whose `stop` stops a node.
pub(super) fn own_effect(name: &str) -> Effect {
    match name.parse::<FaultType>() {
        Ok(kind) if kind.takes_data() => Effect::TakesData,
        Ok(kind) if kind.takes_down() => Effect::TakesDown,
        Ok(kind) if kind.domain() == FaultDomain::Clock => Effect::MovesClocks,
        Ok(_) => Effect::Disturbs,
        Err(_) if name == OUTAGE => Effect::TakesDown,
        Err(_) if name == ELECTION || name == SETTING => Effect::Disturbs,
        Err(_) => match Maintenance::named(name) {
            Some(Maintenance::Upgrade) => Effect::TakesDown,
            Some(_) => Effect::Disturbs,
            None => named(&NAMES, &normal(name)).unwrap_or(Effect::Opaque),
        },
    }
}

/// The effect of a row of another nemesis, whose `stop` ends a fault.
fn foreign_effect(name: &str) -> Effect {
    let name = normal(name);
    let is_own = || FaultType::BREAKING.iter().any(|kind| normal(kind.as_str()) == name);
    let is_composed = || matches!(&*name, "rollingrestart" | "isolateleader");
    let own = || (is_own() || is_composed()).then_some(Effect::Disturbs);
    named(&NAMES, &name).or_else(own).unwrap_or(Effect::Opaque)
}

fn impact(name: &str, effect: Effect) -> Option<Impact> {
    let Ok(kind) = name.parse::<FaultType>() else {
        let changes_setting = name == SETTING
            || matches!(
                Maintenance::named(name),
                Some(Maintenance::AlterTopic | Maintenance::AlterBroker)
            );
        let ends = matches!(effect, Effect::TakesDown | Effect::TakesData);
        return (!changes_setting).then_some(if ends {
            Impact::EndsProcess
        } else {
            Impact::AnyBroker
        });
    };
    let cost = kind.cost();
    match (kind.injection()?.domain(), cost.process) {
        (FaultDomain::Frames, _) => None,
        (FaultDomain::Network | FaultDomain::Clock, _) => Some(Impact::AnyBroker),
        (_, ProcessEffect::Running | ProcessEffect::Paused) if !cost.may_crash_broker => {
            Some(Impact::Stalls)
        }
        _ => Some(Impact::EndsProcess),
    }
}

/// What a row of another tool's nemesis does.
pub(super) fn foreign_fault(
    history: &Recording<'_>,
    row: usize,
    value: Option<&Value>,
) -> ForeignFault {
    let name = history.spelling(row);
    let nodes = match value.map(|value| value.get("nodes").unwrap_or(value)) {
        _ if OF_ALL.contains(&&*normal(name)) => usize::MAX,
        Some(Value::String(target)) if normal(target) == "all" => usize::MAX,
        Some(Value::Array(nodes)) => nodes.len(),
        // Jepsen reports a result for each node. Node names contain a digit; option names do not.
        Some(Value::Object(results)) => {
            results.keys().filter(|name| name.contains(char::is_numeric)).count()
        }
        _ => 1,
    };
    let effect = match foreign_effect(name) {
        // A nemesis may act as an administrator.
        Effect::Opaque if history.op(row) != Op::Opaque => Effect::Disturbs,
        effect => effect,
    };
    let (time, leaves_damage) = (history.time(row), corrupts(name));
    ForeignFault { row, time, effect, leaves_damage, nodes: nodes.max(1) }
}

/// The request of this row, if it is for the election of a leader that need not be in sync.
pub(super) fn unclean_election(
    history: &Recording<'_>,
    row: usize,
    value: Option<&Value>,
) -> Option<ElectionRequest> {
    let keys = value.and_then(|value| value["keys"].as_array()).into_iter().flatten();
    let names = keys.map(|key| key.as_str().map(str::to_owned));
    elects_unclean(history.op(row), value).then(|| ElectionRequest {
        asked: history.pair(row).map_or(row, |other| other.min(row)),
        done: (history.kind(row) == Kind::Ok).then_some(row),
        partitions: names.collect::<Option<_>>().unwrap_or_default(),
    })
}

fn elects_unclean(op: Op, value: Option<&Value>) -> bool {
    let is_type = |value: &Value| {
        value
            .as_str()
            .is_some_and(|said| matches!(&*normal(said), "unclean" | "electiontype.unclean"))
    };
    let has_type = |value: &Value| {
        is_type(value) || value.as_object().is_some_and(|all| all.values().any(is_type))
    };
    op == Op::ElectUnclean || (op == Op::ElectLeaders && value.is_some_and(has_type))
}
