//! SASL logins: PLAIN (RFC 4616), SCRAM (RFC 5802) and OAUTHBEARER (RFC 7628).

use super::security::{Login, Password};
use super::types::ProbeError;
use super::wire::Connection;
use kafka_protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};
use kafka_protocol::protocol::StrBytes;
use rsasl::prelude::{Mechname, SASLClient, SASLConfig, Session};
use tokio::time::{Instant, timeout_at};

/// Kafka accepts at most 16,384. A broker that asks for very many would keep a thread busy.
const ITERATIONS_MAX: u32 = 1_000_000;

/// Why a login ends.
enum Failure {
    Connection(ProbeError),
    Login(String),
}

impl From<ProbeError> for Failure {
    fn from(error: ProbeError) -> Self {
        Failure::Connection(error)
    }
}

impl Connection {
    pub(super) async fn log_in(
        &mut self,
        login: &Login,
        deadline: Instant,
    ) -> Result<(), ProbeError> {
        self.authenticate(login, deadline).await.map_err(|failure| match failure {
            Failure::Connection(error) => error,
            Failure::Login(detail) => ProbeError::Authentication {
                address: self.address.clone(),
                user: login.user().map(str::to_owned),
                detail,
            },
        })
    }

    async fn authenticate(&mut self, login: &Login, deadline: Instant) -> Result<(), Failure> {
        let mechanism = StrBytes::from_static_str(login.mechanism());
        let request = SaslHandshakeRequest::default().with_mechanism(mechanism);
        let version = self.version::<SaslHandshakeRequest>(1, 1);
        let version = version.map_err(|_| Failure::Login("the listener has no SASL".into()))?;
        let answer = self.request(&request, version, deadline).await?;
        if answer.error_code != 0 {
            let offered: Vec<&str> = answer.mechanisms.iter().map(StrBytes::as_str).collect();
            let offered = if offered.is_empty() { "none".to_owned() } else { offered.join(", ") };
            let asked = login.mechanism();
            return Err(Failure::Login(format!("the listener lacks {asked}; it has {offered}")));
        }
        match login {
            Login::Plain(Password { user, password }) => {
                self.say(format!("\0{user}\0{password}"), deadline).await.map(drop)
            }
            Login::Scram256(by) | Login::Scram512(by) => {
                let mut scram = Scram::new(by, login.mechanism()).map_err(Failure::Login)?;
                let first = scram.step(None).map_err(Failure::Login)?;
                let challenge = self.say(first, deadline).await?;
                let proof = scram.step(Some(&challenge)).map_err(Failure::Login)?;
                let last = self.say(proof, deadline).await?;
                let unproved = "the broker did not prove that it knows the password";
                scram.step(Some(&last)).map(drop).map_err(|_| Failure::Login(unproved.into()))
            }
            Login::Token { source, extensions } => {
                let source = source.clone();
                let token = timeout_at(deadline, tokio::task::spawn_blocking(move || source()));
                let token =
                    token.await.map_err(|_| Failure::Login("no token came in time".into()))?;
                let token = token.unwrap_or_else(|panic| Err(panic.to_string()));
                let mut pairs = vec![format!("auth=Bearer {}", token.map_err(Failure::Login)?)];
                pairs.extend(extensions.iter().map(|(name, value)| format!("{name}={value}")));
                let message = format!("n,,\x01{}\x01\x01", pairs.join("\x01"));
                // A broker that accepts the token has nothing to say.
                let refusal = self.say(message, deadline).await?;
                if refusal.is_empty() { Ok(()) } else { Err(Failure::Login(refusal)) }
            }
        }
    }

    /// Sends one message of a login, and returns the broker's.
    async fn say(&mut self, message: String, deadline: Instant) -> Result<String, Failure> {
        let version = self.version::<SaslAuthenticateRequest>(0, 1)?;
        let request = SaslAuthenticateRequest::default().with_auth_bytes(message.into());
        let answer = self.request(&request, version, deadline).await?;
        match (answer.error_code, answer.error_message) {
            (0, _) => Ok(String::from_utf8_lossy(&answer.auth_bytes).into_owned()),
            (_, Some(message)) => Err(Failure::Login(message.to_string())),
            (code, None) => Err(Failure::Login(format!("Kafka error {code}"))),
        }
    }
}

/// The client's side of one SCRAM login. As in Kafka's `ScramFormatter`, passwords are not normalised.
struct Scram(Session);

impl Scram {
    fn new(by: &Password, mechanism: &str) -> Result<Scram, String> {
        let mechanism = Mechname::parse(mechanism.as_bytes()).map_err(|why| why.to_string())?;
        SASLConfig::with_credentials(None, by.user.clone(), by.password.clone())
            .and_then(|config| SASLClient::new(config).start_suggested_iter([mechanism]))
            .map(Scram)
            .map_err(|why| why.to_string())
    }

    /// The next message, given the broker's last one.
    fn step(&mut self, received: Option<&str>) -> Result<String, String> {
        // The library panics at a shorter field, and accepts any number of iterations.
        let is_bounded = |n: &str| n.parse::<u32>().is_ok_and(|n| n <= ITERATIONS_MAX);
        let is_safe =
            |field: &str| field.len() >= 2 && field.strip_prefix("i=").is_none_or(is_bounded);
        if received.is_some_and(|text| !text.split(',').all(is_safe)) {
            return Err("the broker's SCRAM challenge is malformed".into());
        }
        let mut message = Vec::new();
        let stepped = self.0.step(received.map(str::as_bytes), &mut message);
        stepped.map_err(|why| format!("SCRAM failed: {why}"))?;
        Ok(String::from_utf8_lossy(&message).into_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use openssl::hash::MessageDigest;
    use openssl::pkey::PKey;
    use openssl::sign::Signer;

    /// SASLprep would make `IXIX` of it.
    const PASSWORD: &str = "I\u{ad}X\u{2168}";
    const BEGINNING: &str = "n=a=2Cb=3Dc,r=";

    /// A login after its first message, and its nonce.
    fn begun(mechanism: &str) -> (Scram, String) {
        let by = Password { user: "a,b=c".into(), password: PASSWORD.into() };
        let mut scram = Scram::new(&by, mechanism).unwrap();
        let first = scram.step(None).unwrap();
        (scram, first.strip_prefix(&format!("n,,{BEGINNING}")).unwrap().to_owned())
    }

    /// Whether the login accepts a broker that has these bytes as the password.
    fn accepts(mechanism: &str, digest: MessageDigest, password: &str) -> bool {
        let (mut scram, nonce) = begun(mechanism);
        let challenge = format!("r={nonce}theirs,s=c2FsdA==,i=2");
        scram.step(Some(&challenge)).unwrap();
        let mut salted = vec![0; digest.size()];
        openssl::pkcs5::pbkdf2_hmac(password.as_bytes(), b"salt", 2, digest, &mut salted).unwrap();
        let hmac = |key: &[u8], text: &str| {
            let key = PKey::hmac(key).unwrap();
            Signer::new(digest, &key).unwrap().sign_oneshot_to_vec(text.as_bytes()).unwrap()
        };
        let all = format!("{BEGINNING}{nonce},{challenge},c=biws,r={nonce}theirs");
        let signature = openssl::base64::encode_block(&hmac(&hmac(&salted, "Server Key"), &all));
        scram.step(Some(&format!("v={signature}"))).is_ok()
    }

    #[test]
    fn passwords_are_not_normalised() {
        for (mechanism, digest) in
            [("SCRAM-SHA-256", MessageDigest::sha256()), ("SCRAM-SHA-512", MessageDigest::sha512())]
        {
            assert!(accepts(mechanism, digest, PASSWORD), "{mechanism}");
            assert!(!accepts(mechanism, digest, "IXIX"), "{mechanism}");
        }
    }

    #[test]
    fn a_challenge_must_continue_the_nonce_and_ask_for_bounded_work() {
        for wrong in [
            "r=theirs,s=c2FsdA==,i=4096",
            "r=OURS1,s=c2FsdA==,i=999999999",
            "r=OURS1,i=1",
            "r=OURS1,,",
            "",
        ] {
            let (mut scram, nonce) = begun("SCRAM-SHA-256");
            assert!(scram.step(Some(&wrong.replace("OURS", &nonce))).is_err(), "{wrong}");
        }
    }
}
