//! Key stores and trust stores: PEM, PKCS#12 and JKS. As in Java, the content decides, whatever type is stated.

use openssl::hash::{MessageDigest, hash};
use openssl::pkcs12::Pkcs12;
use openssl::pkey::{PKey, Private};
use openssl::x509::X509;
use std::io::Read;
use std::sync::LazyLock;

const JKS: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];
const JCEKS: [u8; 4] = [0xce; 4];
/// A system's bundle of authorities has less than a twentieth of this.
const BYTES_MAX: u64 = 16 << 20;
/// The length of a SHA-1 digest.
const DIGEST: usize = 20;
const DAMAGED: &str = "it is damaged";

/// What a store holds.
#[derive(Default)]
pub(super) struct Store {
    /// Its first private key.
    pub(super) key: Option<PKey<Private>>,
    /// That key's certificate, then those of its issuers.
    pub(super) chain: Vec<X509>,
    /// Its other certificates.
    pub(super) trusted: Vec<X509>,
}

/// The passwords of a store. Its key is read only if there is one for that, which may be empty.
#[derive(Clone, Copy, Default)]
pub(super) struct Passwords<'a> {
    pub(super) store: Option<&'a str>,
    pub(super) key: Option<&'a str>,
}

impl Store {
    /// Reads a file. The error does not name it.
    pub(super) fn read(path: &str, passwords: Passwords<'_>) -> Result<Store, String> {
        let mut bytes = Vec::new();
        let file = std::fs::File::open(path);
        let read = file.and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut bytes));
        if read.map_err(|error| error.to_string())? as u64 > BYTES_MAX {
            return Err("it is larger than 16 MiB".into());
        }
        match bytes.first_chunk() {
            Some(&JKS) => jks(&bytes, passwords),
            Some(&JCEKS) => Err("JCEKS is not supported; convert it with `keytool -importkeystore -deststoretype pkcs12`".into()),
            _ => match Pkcs12::from_der(&bytes) {
                Ok(store) => pkcs12(&store, passwords),
                Err(_) => Store::pem(&String::from_utf8_lossy(&bytes), passwords.key),
            },
        }
    }

    /// Reads PEM text, whose line breaks a properties file may have turned into spaces.
    pub(super) fn pem(text: &str, key_password: Option<&str>) -> Result<Store, String> {
        let mut store = Store::default();
        for block in text.split("-----BEGIN ").skip(1) {
            let (kind, rest) = block.split_once("-----").ok_or(DAMAGED)?;
            let (body, _) = rest.split_once("-----END ").ok_or(DAMAGED)?;
            // The headers of an old encrypted key need their lines.
            let lines: Vec<&str> = if body.contains(':') {
                body.trim().lines().collect()
            } else {
                body.split_whitespace().collect()
            };
            let block =
                format!("-----BEGIN {kind}-----\n{}\n-----END {kind}-----\n", lines.join("\n"));
            if kind.ends_with("CERTIFICATE") {
                store.trusted.push(X509::from_pem(block.as_bytes()).map_err(|_| DAMAGED)?);
            } else if let Some(password) = key_password.filter(|_| kind.ends_with("PRIVATE KEY")) {
                let password = password.replace('\0', "");
                let key =
                    PKey::private_key_from_pem_passphrase(block.as_bytes(), password.as_bytes());
                store.key =
                    Some(key.map_err(|_| "its key is damaged, or ssl.key.password is wrong")?);
            }
        }
        if store.key.is_none() && store.trusted.is_empty() {
            return Err("it has no certificate or key as PEM, PKCS#12 or JKS".into());
        }
        Ok(store)
    }
}

/// OpenSSL's module with RC2, with which Java 8 encrypts certificates. It stays loaded.
static HAS_LEGACY: LazyLock<bool> = LazyLock::new(|| {
    openssl::provider::Provider::try_load(None, "legacy", true).map(std::mem::forget).is_ok()
});

fn pkcs12(store: &Pkcs12, passwords: Passwords<'_>) -> Result<Store, String> {
    let password = passwords.store.unwrap_or_default().replace('\0', "");
    let parsed = store.parse2(&password).ok();
    let parsed = parsed.or_else(|| HAS_LEGACY.then(|| store.parse2(&password).ok())?);
    let parsed =
        parsed.ok_or("its password is wrong or missing, or its encryption is not supported")?;
    let trusted: Vec<X509> = parsed.ca.into_iter().flatten().collect();
    let mut chain = Vec::from_iter(parsed.cert);
    let issuer = |of: &X509, chain: &[X509]| {
        let signed = |by: &&X509| by.issued(of) == openssl::x509::X509VerifyResult::OK;
        trusted.iter().filter(|by| !chain.contains(by)).find(signed).cloned()
    };
    while let Some(next) = chain.last().and_then(|last| issuer(last, &chain)) {
        chain.push(next);
    }
    Ok(Store { key: parsed.pkey, chain, trusted })
}

/// The format of OpenJDK's `JavaKeyStore`: entries, then a digest of the password and all before. Without a password Java skips the digest.
fn jks(bytes: &[u8], passwords: Passwords<'_>) -> Result<Store, String> {
    let (body, digest) = bytes.split_last_chunk::<DIGEST>().ok_or(DAMAGED)?;
    if let Some(password) = passwords.store
        && sha1(&[&utf16(password), b"Mighty Aphrodite", body])? != digest
    {
        return Err("its password is wrong, or it is damaged".into());
    }
    let (mut rest, mut store) = (Fields(body), Store::default());
    let has_types = rest.take(4).and_then(|_| rest.number(4))? == 2;
    let certificate = |rest: &mut Fields<'_>| -> Result<X509, &'static str> {
        has_types.then(|| rest.sized(2)).transpose()?;
        X509::from_der(rest.sized(4)?).map_err(|_| DAMAGED)
    };
    for _ in 0..rest.number(4)? {
        let is_key = rest.number(4)? == 1;
        // The alias and the date.
        rest.sized(2).and_then(|_| rest.take(8))?;
        if !is_key {
            store.trusted.push(certificate(&mut rest)?);
            continue;
        }
        let protected = rest.sized(4)?;
        let chain =
            (0..rest.number(4)?).map(|_| certificate(&mut rest)).collect::<Result<_, _>>()?;
        if store.chain.is_empty() {
            store.key = passwords.key.map(|password| recover(protected, password)).transpose()?;
            store.chain = chain;
        }
    }
    Ok(store)
}

/// Undoes OpenJDK's `KeyProtector`: a salt, the key masked with a chain of digests, and a digest of the password and the key.
fn recover(protected: &[u8], password: &str) -> Result<PKey<Private>, &'static str> {
    let mut info = Fields(Fields(protected).der()?);
    // The algorithm comes first, and JKS has only one.
    let data = info.der().and_then(|_| info.der())?;
    let (salt, rest) = data.split_first_chunk::<DIGEST>().ok_or(DAMAGED)?;
    let (masked, check) = rest.split_last_chunk::<DIGEST>().ok_or(DAMAGED)?;
    let (password, mut mask, mut key) = (utf16(password), salt.to_vec(), Vec::new());
    for chunk in masked.chunks(DIGEST) {
        mask = sha1(&[&password, &mask])?;
        key.extend(chunk.iter().zip(&mask).map(|(byte, mask)| byte ^ mask));
    }
    if sha1(&[&password, &key])? != check {
        return Err("the password of its key (ssl.key.password) is wrong");
    }
    PKey::private_key_from_pkcs8(&key).map_err(|_| DAMAGED)
}

fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

fn sha1(parts: &[&[u8]]) -> Result<Vec<u8>, &'static str> {
    let digest = hash(MessageDigest::sha1(), &parts.concat());
    digest.map(|digest| digest.to_vec()).map_err(|_| "JKS needs SHA-1, which this OpenSSL lacks")
}

/// The bytes that are still to be read.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn take(&mut self, count: usize) -> Result<&'a [u8], &'static str> {
        self.0.split_off(..count).ok_or(DAMAGED)
    }

    fn number(&mut self, width: usize) -> Result<usize, &'static str> {
        Ok(self.take(width)?.iter().fold(0, |number, byte| number << 8 | usize::from(*byte)))
    }

    /// Bytes after their count, which has this width.
    fn sized(&mut self, width: usize) -> Result<&'a [u8], &'static str> {
        self.number(width).and_then(|count| self.take(count))
    }

    /// The content of a DER value.
    fn der(&mut self) -> Result<&'a [u8], &'static str> {
        match self.take(1).and_then(|_| self.number(1))? {
            short @ ..0x80 => self.take(short),
            long => self.sized(long - 0x80),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_is_cut_or_no_store_is_an_error() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let huge = [&JKS[..], &[0, 0, 0, 2], &[0xff; 40]].concat();
        let pem = b"-----BEGIN CERTIFICATE-----\nAAAA";
        for (bytes, why) in [
            (&JKS[..], DAMAGED),
            (&huge, DAMAGED),
            (pem, DAMAGED),
            (&JCEKS, "keytool"),
            (b"", "PKCS#12"),
        ] {
            std::fs::write(file.path(), bytes).unwrap();
            let error =
                Store::read(file.path().to_str().unwrap(), Passwords::default()).err().unwrap();
            assert!(error.contains(why), "{error}");
        }
    }
}
