//! SASL logins: PLAIN (RFC 4616), SCRAM (RFC 5802) and OAUTHBEARER (RFC 7628).

use super::security::{Login, Password};
use super::types::ProbeError;
use super::wire::Connection;
use kafka_protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};
use kafka_protocol::protocol::StrBytes;
use openssl::base64::{decode_block, encode_block};
use openssl::error::ErrorStack;
use openssl::hash::{MessageDigest, hash};
use openssl::pkey::PKey;
use openssl::sign::Signer;
use tokio::time::{Instant, timeout_at};

/// Kafka accepts at most 16,384. A broker that asks for very many would keep a thread busy.
const ITERATIONS_MAX: usize = 1_000_000;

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

impl From<ErrorStack> for Failure {
    fn from(error: ErrorStack) -> Self {
        Failure::Login(error.to_string())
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
            Login::Scram256(by) => self.scram(by, MessageDigest::sha256(), deadline).await,
            Login::Scram512(by) => self.scram(by, MessageDigest::sha512(), deadline).await,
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

    async fn scram(
        &mut self,
        by: &Password,
        digest: MessageDigest,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let mut random = [0; 18];
        openssl::rand::rand_bytes(&mut random)?;
        let scram = Scram { by, digest, nonce: encode_block(&random) };
        let challenge = self.say(format!("n,,{}", scram.first()), deadline).await?;
        let (proof, expected) = scram.answer(&challenge)?;
        if self.say(proof, deadline).await?.split(',').next() == Some(&expected) {
            return Ok(());
        }
        Err(Failure::Login("the broker did not prove that it knows the password".into()))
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
struct Scram<'a> {
    by: &'a Password,
    digest: MessageDigest,
    nonce: String,
}

impl Scram<'_> {
    fn first(&self) -> String {
        format!("n={},r={}", self.by.user.replace('=', "=3D").replace(',', "=2C"), self.nonce)
    }

    /// The answer to the broker's first message, and the last message of a broker that knows the password.
    fn answer(&self, challenge: &str) -> Result<(String, String), Failure> {
        let field = |name: &str| challenge.split(',').find_map(|one| one.strip_prefix(name));
        let nonce = field("r=").filter(|nonce| nonce.starts_with(&self.nonce));
        let salt = field("s=").and_then(|salt| decode_block(salt).ok());
        let rounds = field("i=").and_then(|i| i.parse().ok());
        let rounds = rounds.filter(|rounds| (1..=ITERATIONS_MAX).contains(rounds));
        let ((nonce, salt), rounds) = (nonce.zip(salt).zip(rounds))
            .ok_or_else(|| Failure::Login("the broker's SCRAM challenge is malformed".into()))?;
        let mut salted = vec![0; self.digest.size()];
        let password = self.by.password.as_bytes();
        openssl::pkcs5::pbkdf2_hmac(password, &salt, rounds, self.digest, &mut salted)?;
        let unproved = format!("c=biws,r={nonce}");
        let all = format!("{},{challenge},{unproved}", self.first());
        let key = self.hmac(&salted, "Client Key")?;
        let signature = self.hmac(&hash(self.digest, &key)?, &all)?;
        let proof: Vec<u8> = key.iter().zip(signature).map(|(key, sign)| key ^ sign).collect();
        let verifier = self.hmac(&self.hmac(&salted, "Server Key")?, &all)?;
        let answer = format!("{unproved},p={}", encode_block(&proof));
        Ok((answer, format!("v={}", encode_block(&verifier))))
    }

    fn hmac(&self, key: &[u8], text: &str) -> Result<Vec<u8>, ErrorStack> {
        let key = PKey::hmac(key)?;
        Signer::new(self.digest, &key)?.sign_oneshot_to_vec(text.as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_challenge_must_continue_the_nonce_and_ask_for_bounded_work() {
        let by = Password { user: "a,b=c".into(), password: "pencil".into() };
        let scram = Scram { by: &by, digest: MessageDigest::sha256(), nonce: "ours".into() };
        assert_eq!(scram.first(), "n=a=2Cb=3Dc,r=ours");
        assert!(scram.answer("r=ourstheirs,s=c2FsdA==,i=4096").is_ok());
        for wrong in
            ["r=theirs,s=c2FsdA==,i=4096", "r=ours1,s=c2FsdA==,i=999999999", "r=ours1,i=1", ""]
        {
            assert!(scram.answer(wrong).is_err(), "{wrong}");
        }
    }
}
