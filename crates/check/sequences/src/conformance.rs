//! How the broker has answered each version of each API.

use crate::rows::Exchange;
use crate::space::Space;
use perjury_report::conformance::ApiConformance;
use std::collections::BTreeMap;

/// Every connection sends these before its first step.
const OF_CONNECTIONS: [&str; 3] = ["ApiVersions", "SaslHandshake", "SaslAuthenticate"];
/// No API has so many versions, so a broker that lists more is not believed.
const VERSIONS_MAX: i16 = 64;

/// What became of a request. A version has the last of these that any request had.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Standing {
    Refused,
    Right,
    Wrong,
}

#[derive(Debug, Default)]
pub(crate) struct Conformance(BTreeMap<String, BTreeMap<i16, Standing>>);

impl Conformance {
    fn note(&mut self, api: &str, version: i16, standing: Standing) {
        let versions = match self.0.get_mut(api) {
            Some(versions) => versions,
            None => self.0.entry(api.to_owned()).or_default(),
        };
        let own = versions.entry(version).or_insert(standing);
        *own = standing.max(*own);
    }

    /// Notes the requests of a step. The one that ended it has the `standing`, and those before it were served.
    pub(crate) fn add(&mut self, Exchange { step, answer, .. }: &Exchange, standing: Standing) {
        for (api, version) in &answer.also_sent {
            let has_ended = answer.ended_by.as_ref() == Some(api);
            self.note(api, *version, if has_ended { standing } else { Standing::Right });
        }
        if let Some((api, version)) =
            step.api().zip(step.version).filter(|_| answer.ended_by.is_none())
        {
            self.note(api, version, standing);
        }
    }

    /// Notes a wrong answer to a request of this API.
    pub(crate) fn add_wrong(&mut self, exchange: &Exchange, api: &str) {
        match exchange.answer.also_sent.get(api) {
            Some(version) => self.note(api, *version, Standing::Wrong),
            None => self.add(exchange, Standing::Wrong),
        }
    }

    /// One row for each API that the broker lists.
    pub(crate) fn rows(&self, space: &Space) -> Vec<ApiConformance> {
        let listed = BTreeMap::from_iter(space.versions.iter().chain(&space.listed));
        let listed = listed.into_iter().filter(|(api, _)| !OF_CONNECTIONS.contains(&api.as_str()));
        let rows = listed.map(|(api, versions)| {
            let all = versions.oldest.max(0)..=versions.newest.min(VERSIONS_MAX);
            let standing = |version: &i16| self.0.get(api)?.get(version).copied();
            let with = |wanted| all.clone().filter(|version| standing(version) == wanted).collect();
            ApiConformance {
                api: api.clone(),
                right: with(Some(Standing::Right)),
                wrong: with(Some(Standing::Wrong)),
                refused: with(Some(Standing::Refused)),
                never_tried: with(None),
            }
        });
        rows.collect()
    }
}
