//! A broker that refuses every password.

use crate::support::{binary, ended, stderr};
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};

const SASL_HANDSHAKE: u8 = 17;
const API_VERSIONS: u8 = 18;
const SASL_AUTHENTICATE: u8 = 36;
const SASL_AUTHENTICATION_FAILED: u8 = 58;

/// Answers one connection as Kafka does up to the failed login.
fn refuse(mut client: TcpStream) -> io::Result<()> {
    loop {
        let mut size = [0; 4];
        client.read_exact(&mut size)?;
        let mut request = vec![0; u32::from_be_bytes(size) as usize];
        client.read_exact(&mut request)?;
        let body = match request[1] {
            // Version 0: no error, and two APIs with their lowest and highest version.
            API_VERSIONS => [
                &[0, 0, 0, 0, 0, 2][..],
                &[0, SASL_HANDSHAKE, 0, 0, 0, 1],
                &[0, SASL_AUTHENTICATE, 0, 0, 0, 0],
            ]
            .concat(),
            SASL_HANDSHAKE => [&[0, 0, 0, 0, 0, 1, 0, 5][..], b"PLAIN"].concat(),
            _ => [&[0, SASL_AUTHENTICATION_FAILED, 0, 7][..], b"go away", &[0; 4]].concat(),
        };
        let size = u32::try_from(body.len() + 4).unwrap().to_be_bytes();
        client.write_all(&[&size[..], &request[4..8], &body].concat())?;
    }
}

#[test]
fn a_wrong_password_is_called_a_failed_authentication_and_is_not_told() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        listener.incoming().flatten().for_each(|client| drop(refuse(client)))
    });
    let store = tempfile::tempdir().unwrap();
    let mut command = binary();
    command.env("WORD", "a-wrong-word").args(["run", "-b", &address, "--store"]).arg(store.path());
    command.args(["-X", "security.protocol=sasl_plaintext", "-X", "sasl.mechanisms=PLAIN"]);
    let output = ended(command.args(["-X", "sasl.username=bob", "-X", "sasl.password=env:WORD"]));
    let said = stderr(&output);
    assert_eq!(output.status.code(), Some(254), "{said}");
    assert!(
        said.contains(&format!("perjury: Authentication failed for user bob at {address}")),
        "{said}"
    );
    assert!(said.contains("sasl.password") && !said.contains("a-wrong-word"), "{said}");
}
