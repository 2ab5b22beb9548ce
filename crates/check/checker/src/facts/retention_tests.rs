//! Tests of what retention may delete.

use super::*;

#[test]
fn age_size_and_policy_decide_what_may_go() {
    const HOUR: i64 = 3_600_000 * NS_PER_MS;
    let of = |settings: &[(&str, &str)]| {
        let mut config = Configuration::default();
        settings.iter().for_each(|(name, value)| config.set(name, value, "test").unwrap());
        Retention::of(&config)
    };
    let gone = |retention: Retention| {
        retention.may_delete(Some(0), Some(HOUR), 0) || retention.may_shorten(1)
    };
    assert!(!gone(of(&[])) && !of(&[]).is_at_work(Some(200 * HOUR)), "seven days, assumed");
    assert!(gone(of(&[("retention.ms", "4000")])));
    assert!(!gone(of(&[("retention.ms", "-1")])));
    assert!(gone(of(&[("retention.ms", "-1"), ("retention.bytes", "1000")])));
    assert!(!gone(of(&[("retention.ms", "-1"), ("retention.bytes", "1000000000")])));
    assert!(!gone(of(&[("retention.ms", "4000"), ("cleanup.policy", "compact")])));
    assert!(gone(of(&[("cleanup.policy", "compact,delete"), ("retention.ms", "4000")])));
}
