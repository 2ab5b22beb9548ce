//! What a driver prints, made fit to be stored: bounded, without the secrets that it was given, and marked as private.

use super::Start;
use super::messages::{Failure, Reply, Sent};
use crate::plan::ClientSettings;
use crate::properties;
use parking_lot::Mutex;
use perjury_secrets::{Private, Secrets};
use std::collections::VecDeque;
use std::fs::File;
use std::io::Write;
use std::path::Path;

const NAME_CHARS_MAX: usize = 100;
const MESSAGE_CHARS_MAX: usize = 2000;
const LOG: &str = "driver.log";
const LOG_BYTES_MAX: usize = 16 << 20;
/// Enough for a stack trace.
const LINES_KEPT: usize = 80;
const LINE_CHARS_MAX: usize = 300;

/// A driver's standard error.
#[derive(Debug)]
pub(super) struct Output {
    pub(super) masking: Masking,
    kept: Mutex<Kept>,
}

#[derive(Debug, Default)]
struct Kept {
    last: VecDeque<Private>,
    file: Option<File>,
    bytes: usize,
}

impl Output {
    pub(super) fn new(client: &ClientSettings, folder: Option<&Path>) -> Output {
        let file = folder.and_then(|folder| {
            File::create(folder.join(LOG))
                .inspect_err(|error| tracing::warn!(%error, "the run will lack {LOG}"))
                .ok()
        });
        Output { masking: Masking::of(client), kept: Mutex::new(Kept { file, ..Kept::default() }) }
    }

    pub(super) fn add(&self, line: &str) {
        if line.trim().is_empty() {
            return;
        }
        let line = self.masking.text(line, MESSAGE_CHARS_MAX);
        tracing::debug!(target: "driver", "{}", line.quoted());
        let Kept { last, file, bytes } = &mut *self.kept.lock();
        *bytes += line.expose().len() + 1;
        file.take_if(|file| *bytes > LOG_BYTES_MAX || writeln!(file, "{}", line.expose()).is_err());
        last.push_back(beginning(line.expose(), LINE_CHARS_MAX).into());
        last.drain(..last.len().saturating_sub(LINES_KEPT));
    }

    /// Its last lines, as a history may have them.
    pub(super) fn last(&self) -> Vec<String> {
        self.kept.lock().last.iter().map(|line| self.stored(line)).collect()
    }

    /// The lines of a stack, as a history may have them.
    pub(super) fn stack(&self, lines: &[String]) -> Vec<String> {
        let masked = lines.iter().map(|line| self.masking.text(line, LINE_CHARS_MAX));
        masked.take(LINES_KEPT).map(|line| self.stored(&line)).collect()
    }

    fn stored(&self, line: &Private) -> String {
        if self.masking.is_users { line.quoted() } else { line.expose().clone() }
    }

    /// So many of them for a message. The indented frames of a stack trace say less than the line above them.
    pub(super) fn quote(&self, count: usize) -> String {
        let all = Vec::from_iter(
            self.kept
                .lock()
                .last
                .iter()
                .filter(|line| !line.expose().starts_with(' '))
                .map(Private::quoted),
        );
        all[all.len().saturating_sub(count)..].join(" | ")
    }
}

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
        *code = if let Ok(number) = code.parse() {
            perjury_cluster::proxy::error_name(number)
        } else if perjury_secrets::is_error_name(code) {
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
