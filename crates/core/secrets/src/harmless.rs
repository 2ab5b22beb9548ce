//! The properties of clients, brokers and topics, and the codes of errors, that anyone may see. Every other one is private.

use crate::{REMOVED, canonical, is_reference, is_secret_name};

/// Names that a history is written in, like those of its topics.
const NAMES: [&str; 5] =
    ["broker.rack", "client.rack", "group.id", "group.instance.id", "transactional.id"];

/// The words in the names of quantities. Under another name, a long number may be a PIN.
const QUANTITIES: &str = "\
    bytes connections count entries factor hours interval kbytes limit max memory messages min minutes ms num partitions ratio \
    records requests retries seconds secs size threads timeout version";

/// The choices that Kafka's and librdkafka's settings offer, in lower case.
const CHOICES: &str = "\
    true false all none any default error earliest latest smallest largest beginning end read_committed read_uncommitted \
    gzip snappy lz4 zstd uncompressed producer inherit compact delete createtime logappendtime \
    classic consumer share streams range roundrobin cooperative-sticky uniform implicit explicit \
    random consistent consistent_random murmur2 murmur2_random fnv1a fnv1a_random \
    plaintext ssl sasl_plaintext sasl_ssl plain scram-sha-256 scram-sha-512 gssapi oauthbearer oidc https tlsv1.2 tlsv1.3 pem jks pkcs12 \
    v4 v6 use_all_dns_ips resolve_canonical_bootstrap_servers_only rebootstrap trace debug info warn";

/// Whether a list of words with spaces between them has this one, in any case.
pub fn is_among(all: &str, word: &str) -> bool {
    all.split(' ').any(|one| one.eq_ignore_ascii_case(word))
}

/// Whether a property is known to hold no secret: a quantity, one of Kafka's own choices or classes, or the place where its value is kept.
pub fn is_harmless(name: &str, value: &str) -> bool {
    if value.is_empty() || value == REMOVED || (is_reference(value) && !value.contains(' ')) {
        return true;
    }
    let is_quantity =
        || value.len() <= 3 || canonical(name).split('.').any(|word| is_among(QUANTITIES, word));
    let is_number = value.chars().all(|c| c.is_ascii_digit() || "-.".contains(c));
    let is_class = |word: &str| {
        word.starts_with("org.apache.kafka.")
            && word.chars().all(|c| c.is_ascii_alphabetic() || c == '.')
    };
    let is_choice = |word: &str| is_among(CHOICES, word) || is_class(word);
    !is_secret_name(name)
        && (NAMES.contains(&name)
            || (is_number && is_quantity())
            || value.split(',').map(str::trim).all(is_choice))
}

/// Whether the code that a driver gave an error is a name, such as that of a constant or a class, and no free text.
pub fn is_error_name(code: &str) -> bool {
    code.chars().all(|c| c.is_ascii_alphanumeric() || "_-.$*".contains(c))
}
