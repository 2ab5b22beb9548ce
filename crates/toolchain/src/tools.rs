//! The tools that a build needs beside Rust.

/// The oldest Node.js on which Vite runs.
const NODE: (u32, u32) = (20, 19);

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
    let node = format!("Node.js {}.{} or newer with npm", NODE.0, NODE.1);
    match ask("node").filter(|_| ask("npm").is_some()) {
        None => lacks.push(node),
        Some(found) if number(&found).is_some_and(|number| number < NODE) => {
            lacks.push(format!("{node} (this is {found})"));
        }
        Some(_) => {}
    }
    let lacks = lacks.join(" and ");
    (!lacks.is_empty()).then(|| format!("To build Perjury, install {lacks}, then try again."))
}

/// The major and minor number of a version such as `v20.19.1`.
fn number(version: &str) -> Option<(u32, u32)> {
    let mut parts = version.trim_start_matches('v').split('.').map(str::parse);
    Some((parts.next()?.ok()?, parts.next()?.ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn without(absent: &[&str], node: &str, openssl: bool) -> Option<String> {
        sentence("c++", openssl, |tool| (!absent.contains(&tool)).then(|| node.to_owned()))
    }

    #[test]
    fn one_sentence_names_all_that_is_missing() {
        assert_eq!(without(&["perl"], "v20.19.0", false), None);
        assert_eq!(without(&[], "v24.1.0", true), None);
        assert_eq!(
            without(&["make", "npm", "perl"], "v22.0.0", true).unwrap(),
            "To build Perjury, install GNU make and Perl and Node.js 20.19 or newer with npm, then try again."
        );
        assert_eq!(without(&[HEADERS], "v24.1.0", true), None);
        assert!(without(&[HEADERS], "v24.1.0", false).unwrap().contains("libssl-dev"));
        assert!(without(&["c++"], "v22.0.0", false).unwrap().contains("C++ compiler"));
        assert!(without(&[], "v20.9.0", false).unwrap().contains("(this is v20.9.0)"));
    }
}
