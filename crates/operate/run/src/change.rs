//! Changes the settings of a plan that exists, as audits and shrinking do. The code that resolves settings accepts or refuses the change.

use crate::clusters::Clusters;
use crate::plan::RunPlan;
use crate::settings::Settings;
use serde_json::{Value, json};

impl RunPlan {
    /// This plan with other settings. `edit` gets [the settings that the plan follows from](RunPlan::settings).
    ///
    /// Only what the edit changes is replaced. The faults stay, and so does all that no setting reaches, such as the plan's round.
    ///
    /// # Errors
    /// The message with which [`Settings::resolve`] would refuse the new settings.
    pub fn changed(&self, edit: impl FnOnce(&mut Settings)) -> Result<RunPlan, String> {
        let mut settings =
            Settings { schedule: Some(Vec::new()), recovery_time_limit: None, ..self.settings() };
        let before = self.resolved_again(&settings)?;
        edit(&mut settings);
        let mut after = self.resolved_again(&settings)?;
        // The time for recovery follows from the timeouts, unless the user has set it.
        if self.worker.recovery_limit_ms != before.worker.recovery_limit_ms
            && settings.recovery_time_limit.is_none()
        {
            after.worker.recovery_limit_ms = before.worker.recovery_limit_ms;
        }
        let mut fields = json!(self);
        apply_difference(&mut fields, &json!(before), json!(after));
        let mut plan: RunPlan = serde_json::from_value(fields).map_err(|why| why.to_string())?;
        plan.without_effect.clone_from(&self.without_effect);
        plan.provenance.clone_from(&self.provenance);
        plan.validate().map(|()| plan)
    }

    fn resolved_again(&self, settings: &Settings) -> Result<RunPlan, String> {
        let mut plan = settings.plan(&self.cluster.driver, self.worker.seed)?;
        settings.choose_client(&mut plan, &Clusters::default())?;
        Ok(plan)
    }
}

/// Changes in `target` what differs between `before` and `after`.
fn apply_difference(target: &mut Value, before: &Value, after: Value) {
    match (target, before, after) {
        (_, before, after) if *before == after => {}
        (Value::Object(target), Value::Object(before), Value::Object(after)) => {
            target.retain(|key, _| after.contains_key(key) || !before.contains_key(key));
            for (key, value) in
                after.into_iter().filter(|(key, value)| before.get(key) != Some(value))
            {
                let old = before.get(&key).unwrap_or(&Value::Null);
                apply_difference(target.entry(key).or_insert(Value::Null), old, value);
            }
        }
        (target, _, after) => *target = after,
    }
}

#[cfg(test)]
mod tests {
    use crate::{Author, Clusters, RunPlan, Settings, Span};

    fn plan(settings: &str) -> RunPlan {
        let settings: Settings = toml::from_str(settings).unwrap();
        settings.resolve(None, 1, Clusters::default().for_author(Author::User)).unwrap()
    }

    #[test]
    fn a_change_gives_the_plan_that_the_new_settings_resolve_to() {
        let kafka = "cluster = 'kafka'\nworkload = 'admin'\nproperties = { 'linger.ms' = 3 }";
        let changed = plan(kafka).changed(|settings| {
            (settings.options.destructive_admin, settings.properties) = (Some(true), None);
        });
        assert_eq!(
            changed,
            Ok(plan("cluster = 'kafka'\nworkload = 'admin'\ndestructive_admin = true"))
        );
    }

    #[test]
    fn a_change_is_refused_as_its_settings_would_be() {
        let refused = plan("").changed(|settings| settings.options.first_offset = Some(9));
        assert!(refused.unwrap_err().contains("give --cluster kafka"));
    }

    #[test]
    fn what_no_setting_reaches_stays() {
        let mut old = plan("poll_timeout = '7ms'");
        old.worker.topic.topic = "orders".into();
        let new = old.changed(|settings| settings.burst = Some(2)).unwrap();
        assert_eq!((new.worker.burst, new.worker.client.poll_ms), (2, 7));
        assert_eq!(
            (new.worker.topic, new.worker.schedule),
            (old.worker.topic, old.worker.schedule)
        );
    }

    #[test]
    fn the_time_for_recovery_follows_a_timeout_unless_the_user_has_set_it() {
        let recovery_ms = |given: &str| {
            let patient =
                |settings: &mut Settings| settings.send_timeout = Some(Span::of_millis(50_000));
            plan(given).changed(patient).unwrap().worker.recovery_limit_ms
        };
        assert_eq!(["", "recovery_time_limit = 7"].map(recovery_ms), [100_000, 7_000]);
    }
}
