//! What Perjury sets by itself. A reader who repeats a finding without it needs that as much as what the user has set.

use crate::client::Setup;
use crate::librdkafka::{COMMON, OF_CONSUMERS, OF_PRODUCERS};
use crate::plan::{ClientSettings, Shape, WorkerPlan, Workload};
use std::collections::BTreeMap;

impl WorkerPlan {
    /// The properties of the tested clients, before the user's are applied.
    #[must_use]
    pub fn client_presets(&self) -> BTreeMap<String, String> {
        let settings = &ClientSettings {
            properties: BTreeMap::new().into(),
            library: None,
            ..self.client.clone()
        };
        let (mut all, is_member) = (BTreeMap::new(), self.workload == Workload::Group);
        if self.client.library.is_some() {
            all = crate::driver::settings::of_both(
                Setup { bootstrap: "", topic: &self.topic, settings, transactional: None },
                is_member,
            );
        } else {
            let mut set =
                |name: &str, value: &str| drop(all.insert(name.to_owned(), value.to_owned()));
            COMMON
                .iter()
                .chain(&OF_PRODUCERS)
                .chain(&OF_CONSUMERS)
                .for_each(|(name, value)| set(name, value));
            set("message.timeout.ms", &settings.send_timeout_ms.to_string());
            if is_member {
                let member = crate::librdkafka::member::config("", "", None, settings);
                let own = BTreeMap::from_iter(member.config_map());
                own.into_iter()
                    .filter(|(name, value)| !value.is_empty() && **name != *"client.id")
                    .for_each(|(name, value)| set(name, value));
            }
            if self.has_transactions() {
                set("metadata.recovery.strategy", "none");
            }
            if self.shape != Shape::OneByOne {
                set(
                    "batch.num.messages",
                    &format!(
                        "{} or {} (depending on the producer)",
                        self.batch_of(0),
                        self.batch_of(2)
                    ),
                );
            }
        }
        all.extend(
            self.has_transactions().then(|| {
                ("transaction.timeout.ms".into(), self.transaction_timeout_ms.to_string())
            }),
        );
        all
    }

    /// The settings that the workload gives its topic.
    #[must_use]
    pub fn topic_presets(&self) -> BTreeMap<String, String> {
        let all = self.workload.topics(self).into_iter().take(1).flat_map(|topic| topic.configs);
        all.filter(|(name, _)| !self.topic.configs.contains_key(name)).collect()
    }
}
