//! What a driver prints, made fit to be stored: bounded, without the secrets that it was given, and marked as private.

use super::Start;
use super::messages::{Failure, Reply, Sent};
use crate::plan::ClientSettings;
use crate::properties;
use perjury_secrets::{Private, Secrets};

const NAME_CHARS_MAX: usize = 100;
const MESSAGE_CHARS_MAX: usize = 2000;

#[derive(Debug)]
pub(super) struct Masking {
    secrets: Private<Secrets>,
    /// Whether the user named the driver. The errors of Perjury's own are as public as librdkafka's.
    is_users: bool,
}

fn beginning(text: &str, chars: usize) -> String {
    text.chars().map(|c| if c.is_control() { ' ' } else { c }).take(chars).collect()
}

impl Masking {
    pub(super) fn of(client: &ClientSettings) -> Masking {
        let is_users = client
            .library
            .as_ref()
            .is_some_and(|library| matches!(library.start, Start::Command(_)));
        Masking { secrets: properties::kept_apart(client).into(), is_users }
    }

    /// It is cut last, since a part of a secret would not be recognised.
    pub(super) fn text(&self, text: &str, chars: usize) -> Private {
        beginning(&perjury_cluster::inherited().mask(&self.secrets.expose().text(text)), chars)
            .into()
    }

    /// The name of a library or an error, or a version. Reports show these.
    pub(super) fn name(&self, name: &str) -> String {
        beginning(&self.secrets.expose().text(name), NAME_CHARS_MAX)
    }

    pub(super) fn reply(&self, reply: &mut Reply) {
        let refused = reply.results.iter_mut().flatten().filter_map(|sent| match sent {
            Sent::At(_) => None,
            Sent::Not(failure) => Some(failure),
        });
        let of_partitions =
            reply.partitions.iter_mut().flatten().filter_map(|(_, failure)| failure.as_mut());
        refused
            .chain(of_partitions)
            .chain(&mut reply.error)
            .for_each(|failure| self.failure(failure));
    }

    fn failure(&self, Failure { code, message, .. }: &mut Failure) {
        *code = if perjury_secrets::is_error_name(code) {
            self.name(code)
        } else {
            self.text(code, MESSAGE_CHARS_MAX).quoted()
        };
        *message = match self.is_users && !message.is_empty() {
            true => self.text(message, MESSAGE_CHARS_MAX).quoted(),
            false => beginning(&self.secrets.expose().text(message), MESSAGE_CHARS_MAX),
        };
    }
}
