//! Gives librdkafka its tokens for OAUTHBEARER, with the SASL extensions that the rdkafka crate has no place for.

use crate::properties::token::Source;
use rdkafka::bindings::rd_kafka_oauthbearer_set_token;
use rdkafka::client::{Client, ClientContext, OAuthToken};
use rdkafka::types::{RDKafka, RDKafkaRespErr};
use std::error::Error;
use std::ffi::{CStr, CString, c_char};
use std::sync::atomic::{AtomicPtr, Ordering};
use std::sync::{Arc, OnceLock};

/// The part of a client's context that answers its requests for a token.
#[derive(Debug, Default, Clone)]
pub(crate) struct Tokens(Arc<OnceLock<AtomicPtr<RDKafka>>>);

impl Tokens {
    /// Names the client whose context this is. Its first request waits for that.
    pub(crate) fn belong_to<C: ClientContext>(&self, client: &Client<C>) {
        self.0.get_or_init(|| client.native_ptr().into());
    }

    /// For `generate_oauth_token` alone, whose `config` is `sasl.oauthbearer.config`.
    pub(crate) fn generate(&self, config: Option<&str>) -> Result<OAuthToken, Box<dyn Error>> {
        let source: Source = serde_json::from_str(config.unwrap_or_default())?;
        let (token, extensions) = (source.token()?, source.extensions()?);
        let lifetime_ms = i64::try_from(token.expires_at.as_millis())?;
        // Only the broker derives the principal; librdkafka merely wants one.
        let token = OAuthToken { token: token.text, principal_name: "perjury".into(), lifetime_ms };
        if extensions.is_empty() {
            return Ok(token);
        }
        self.set(token, extensions)?;
        // The crate would replace the token by one without extensions. librdkafka ignores a failure that has no text.
        Err("".into())
    }

    #[expect(unsafe_code, reason = "the rdkafka crate cannot pass SASL extensions")]
    fn set(
        &self,
        token: OAuthToken,
        extensions: Vec<(String, String)>,
    ) -> Result<(), Box<dyn Error>> {
        let (text, principal) = (CString::new(token.token)?, CString::new(token.principal_name)?);
        let words = extensions.into_iter().flat_map(<[String; 2]>::from).map(CString::new);
        let words = words.collect::<Result<Vec<_>, _>>()?;
        let mut pointers: Vec<*const c_char> = words.iter().map(|word| word.as_ptr()).collect();
        let mut why = [0_u8; 512];
        // SAFETY: this runs within a poll of the client, which is therefore alive. The strings outlive the call, which copies them.
        let code = unsafe {
            rd_kafka_oauthbearer_set_token(
                self.0.wait().load(Ordering::Relaxed),
                text.as_ptr(),
                token.lifetime_ms,
                principal.as_ptr(),
                pointers.as_mut_ptr(),
                pointers.len(),
                why.as_mut_ptr().cast(),
                why.len(),
            )
        };
        match code {
            RDKafkaRespErr::RD_KAFKA_RESP_ERR_NO_ERROR => Ok(()),
            _ => Err(CStr::from_bytes_until_nul(&why)?.to_string_lossy().into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::client::Setup;
    use crate::librdkafka::pair::LocalPair;
    use crate::plan::{ClientSettings, TopicSettings};
    use std::collections::BTreeMap;
    use std::time::Duration;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    /// The SaslAuthenticate of the next connection, which is then refused by closing it.
    async fn login(listener: &TcpListener) -> std::io::Result<String> {
        let (mut client, _) = listener.accept().await?;
        loop {
            let mut request = vec![0; client.read_u32().await? as usize];
            client.read_exact(&mut request).await?;
            let body: &[u8] = match (request[1], request[3]) {
                (18, 0..3) => b"\0\0\0\0\0\x02\0\x11\0\0\0\x01\0\x24\0\0\0\x01",
                (18, _) => b"\0\0\x03\0\x11\0\0\0\x01\0\0\x24\0\0\0\x01\0\0\0\0\0\0",
                (17, _) => b"\0\0\0\0\0\x01\0\x0bOAUTHBEARER",
                _ => return Ok(String::from_utf8_lossy(&request).into()),
            };
            client.write_u32(u32::try_from(body.len() + 4).unwrap()).await?;
            client.write_all(&[&request[4..8], body].concat()).await?;
        }
    }

    #[tokio::test]
    async fn every_login_carries_the_extensions() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let bootstrap = &listener.local_addr().unwrap().to_string();
        let properties = [
            ("security.protocol", "SASL_PLAINTEXT"),
            ("sasl.mechanisms", "OAUTHBEARER"),
            ("sasl.oauthbearer.token.command", "echo abc"),
            ("sasl.oauthbearer.extensions", "logicalCluster=lkc-1, identityPoolId=pool-2"),
        ];
        let properties =
            BTreeMap::from(properties.map(|(name, value)| (name.into(), value.into())));
        let due = "auth=Bearer abc\x01logicalCluster=lkc-1\x01identityPoolId=pool-2\x01\x01";
        let security = crate::properties::security(&properties).unwrap();
        let deadline = tokio::time::Instant::now() + Duration::from_secs(60);
        let (_, said) = tokio::join!(security.connect(bootstrap, deadline), login(&listener));
        assert!(said.as_ref().is_ok_and(|said| said.contains(due)), "{said:?}");

        let topic = &TopicSettings::default();
        let settings = &ClientSettings { properties: properties.into(), ..Default::default() };
        let setup = Setup { bootstrap, topic, settings, transactional: None };
        let _pair = LocalPair::new(setup, None, crate::librdkafka::pair::Expiry::ByCaller).unwrap();
        for _ in 0..4 {
            let said = tokio::time::timeout_at(deadline, login(&listener)).await.unwrap().unwrap();
            assert!(said.contains(due), "{said:?}");
        }
    }
}
