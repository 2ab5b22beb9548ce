//! The tools that a build needs beside Rust.

/// The major version of Node.js that `web/package.json` asks for.
const NODE: u32 = 26;

/// Stands for the headers of the system's OpenSSL among the tools.
pub(crate) const HEADERS: &str = "pkg-config --modversion openssl";

/// One sentence that names the tools for which `ask` gets no version; `None` if all are there.
pub(crate) fn sentence(
    compiler: &str,
    openssl: bool,
    ask: impl Fn(&str) -> Option<String>,
) -> Option<String> {
    let mut tools = vec![(compiler, "a C++ compiler (Debian: g++)"), ("make", "GNU make")];
    tools.push(if openssl {
        ("perl", "Perl")
    } else {
        (HEADERS, "OpenSSL's headers with pkg-config (Debian: libssl-dev, pkg-config; Homebrew: openssl@3, pkgconf)")
    });
    tools.retain(|(command, _)| ask(command).is_none());
    let mut lacks: Vec<String> = tools.iter().map(|(_, name)| (*name).to_owned()).collect();
    let node = format!("Node.js {NODE} or newer with npm");
    match ask("node").filter(|_| ask("npm").is_some()) {
        None => lacks.push(node),
        Some(found) if major(&found).is_some_and(|major| major < NODE) => {
            lacks.push(format!("{node} (this is {found})"));
        }
        Some(_) => {}
    }
    let lacks = lacks.join(" and ");
    (!lacks.is_empty()).then(|| format!("To build Perjury, install {lacks}, then try again."))
}

/// The major number of a version such as `v26.15.1`.
fn major(version: &str) -> Option<u32> {
    version.trim_start_matches('v').split('.').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn without(absent: &[&str], node: &str, openssl: bool) -> Option<String> {
        sentence("c++", openssl, |tool| (!absent.contains(&tool)).then(|| node.to_owned()))
    }

    #[test]
    fn one_sentence_names_all_that_is_missing() {
        assert_eq!(without(&["perl"], "v26.0.0", false), None);
        assert_eq!(without(&[], "v27.1.0", true), None);
        assert_eq!(
            without(&["make", "npm", "perl"], "v26.1.0", true).unwrap(),
            "To build Perjury, install GNU make and Perl and Node.js 26 or newer with npm, then try again."
        );
        assert_eq!(without(&[HEADERS], "v27.1.0", true), None);
        assert!(without(&[HEADERS], "v27.1.0", false).unwrap().contains("libssl-dev"));
        assert!(without(&["c++"], "v26.1.0", false).unwrap().contains("C++ compiler"));
        assert!(without(&[], "v24.9.0", false).unwrap().contains("(this is v24.9.0)"));
    }
}
