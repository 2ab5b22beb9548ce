//! When a storage may be reached without TLS. A key only signs requests, but a token is sent as it is.

use crate::bucket::BucketError;
use object_store::{ClientConfigKey, ObjectStoreScheme};
use perjury_secrets::Transport;

/// Reads a variable of the environment.
type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

/// The settings of the client that keep a token from other machines.
pub(crate) fn settings(
    scheme: &ObjectStoreScheme,
    variable: Variables<'_>,
) -> Result<Vec<(ClientConfigKey, String)>, BucketError> {
    let has = |names: &[&str]| names.iter().any(|name| variable(name).is_some());
    // Without a key, the machine's role or identity supplies a token.
    let (endpoints, unsigned, has_only_key) = match scheme {
        ObjectStoreScheme::AmazonS3 => (
            vec!["AWS_ENDPOINT", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"],
            "AWS_SKIP_SIGNATURE",
            has(&["AWS_ACCESS_KEY_ID"]) && !has(&["AWS_SESSION_TOKEN", "AWS_TOKEN"]),
        ),
        ObjectStoreScheme::MicrosoftAzure => (
            vec!["AZURE_STORAGE_ENDPOINT", "AZURE_ENDPOINT"],
            "AZURE_SKIP_SIGNATURE",
            has(&["AZURE_STORAGE_ACCOUNT_KEY", "AZURE_STORAGE_ACCESS_KEY"])
                && !has(&["AZURE_STORAGE_TOKEN", "AZURE_CREDENTIAL_TYPE"]),
        ),
        _ => (vec!["GOOGLE_BASE_URL"], "GOOGLE_SKIP_SIGNATURE", false),
    };
    let allow_http = |allowed: bool| (ClientConfigKey::AllowHttp, allowed.to_string());
    if has_only_key || variable(unsigned).is_some_and(|value| value.eq_ignore_ascii_case("true")) {
        return Ok(vec![allow_http(true)]);
    }
    let mut settings = vec![allow_http(false)];
    for name in endpoints {
        let Some(url) = variable(name) else { continue };
        if Transport::to(&url).map_err(|_| BucketError::ClearText(name))? == Transport::Loopback {
            // The client ignores the environment's proxy only if it is given another one, so it gets one that applies to no host.
            let excluded = (ClientConfigKey::ProxyExcludes, "*,0.0.0.0/0,::/0".to_owned());
            settings = vec![allow_http(true), (ClientConfigKey::ProxyUrl, url), excluded];
        }
    }
    Ok(settings)
}
