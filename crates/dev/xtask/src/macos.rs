//! Type-checks the program for macOS on Linux, and keeps what depends on the system in one place.

use crate::folders::crate_of;
use crate::process::{cargo, command, run, sh};
use anyhow::Result;
use std::path::Path;

const TARGET: &str = "aarch64-apple-darwin";

/// Stand-ins for the build scripts that would run Apple's compiler, by the `links` of their crates. Each has what its Rust code needs.
const BUILD_SCRIPTS: [&str; 4] = [
    r#"rdkafka.rustc-cfg=[]"#,
    r#"jemalloc.rustc-cfg=["prefixed"]"#,
    r#"openssl.rustc-cfg=["openssl","ossl101","ossl102","ossl102f","ossl102h","ossl110","ossl110f","ossl110g","ossl110h","ossl111","ossl111b","ossl111c","ossl111d","ossl300"]"#,
    r#"openssl.version_number="30000000""#,
];

/// Runs `cargo check` for Apple's processors. No C is compiled and nothing is linked, since both need Apple's SDK.
pub(crate) fn check() -> Result<()> {
    sh("rustup", &["target", "add", TARGET])?;
    let mut check = command(&cargo(), &["check", "--target", TARGET, "--bins"]);
    check.args(["--package=perjury", "--package=xtask"]);
    check.args(BUILD_SCRIPTS.map(|script| format!("--config=target.{TARGET}.{script}")));
    // The other build scripts take any compiler that succeeds.
    check.envs(["CC", "AR"].map(|tool| (format!("{tool}_{TARGET}"), "true")));
    run(check.env("SDKROOT", "/"))
}

/// Where the program's source depends on the system outside the crate that is meant for it.
pub(crate) fn breaches(file: &Path, text: &str) -> Vec<String> {
    let Some((name, inside)) = crate_of(file) else { return Vec::new() };
    let is_own =
        |line: &str| ["target_os", "\"/proc/", "os::linux"].iter().any(|word| line.contains(word));
    let line = text
        .lines()
        .position(is_own)
        .filter(|_| inside.starts_with("src") && !["platform", "xtask"].contains(&name));
    Vec::from_iter(line.map(|line| {
        format!("{}:{}: this belongs in crates/core/platform", file.display(), line + 1)
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_platform_reads_proc() {
        let count = |file| breaches(Path::new(file), "read(\"/proc/self/status\")").len();
        assert_eq!(count("crates/operate/store/src/status.rs"), 1);
        assert_eq!(count("crates/core/platform/src/memory.rs"), 0);
        assert_eq!(count("crates/cli/tests/it/memory.rs"), 0);
    }
}
