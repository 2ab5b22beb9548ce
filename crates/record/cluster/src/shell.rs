//! What a user's shell command is given: values for its placeholders, and the environment.
//!
//! No quoting is right everywhere: the placeholder may be inside either kind of quotes, or pass through a second shell, as with `ssh`
//! and `sh -c`. So only text that needs no quoting is put in.

/// Whether a shell takes this text as one word, and literally, inside quotes and outside.
pub(crate) fn is_plain(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || "_./:@%+-".contains(c))
}

/// The same for `host:port`, where an IPv6 address has brackets.
pub(crate) fn is_plain_address(address: &str) -> bool {
    is_plain(address) || address.parse::<std::net::SocketAddrV6>().is_ok()
}

/// The values that the user's commands inherit, to mask them in what is stored. The path of a file that exists is no secret, and stack
/// traces are full of those.
#[must_use]
pub fn inherited() -> &'static perjury_secrets::Environment {
    static ALL: std::sync::OnceLock<perjury_secrets::Environment> = std::sync::OnceLock::new();
    ALL.get_or_init(|| {
        let text = |text: std::ffi::OsString| text.to_string_lossy().into_owned();
        let is_file = |value: &str| value.starts_with('/') && std::path::Path::new(value).exists();
        let all = std::env::vars_os().map(|(name, value)| (text(name), text(value)));
        perjury_secrets::Environment::new(all.filter(|(_, value)| !is_file(value)))
    })
}
