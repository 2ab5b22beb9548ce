//! Finds the client that printed a line. Log collectors put a name before each line, usually with a time.
//!
//! | collected by | before the line |
//! |---|---|
//! | `docker compose logs`, foreman | `producer-1  \|`, in the logs of GitHub Actions and of foreman behind a time |
//! | `kubectl logs --prefix` | `[pod/producer-1/main]` |
//! | stern | `producer-1 main` |
//! | journalctl, syslog | `Nov 14 22:13:20 host producer[1010]:` |
//! | `grep`, `pdsh`, `parallel --tag` | `producer.log:`, `host:`, the argument |
//!
//! The name is whatever remains of that prefix without the times. `tail -f` and `head` put headings between the lines; Docker,
//! the journal and others store each line as a field of an object.

use super::line::is_of_tool;
use super::seen::Printer;
use serde_json::{Map, Value};

/// Words that occur in timestamps.
const CALENDAR: [&str; 24] = [
    "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec", "Mon",
    "Tue", "Wed", "Thu", "Fri", "Sat", "Sun", "AM", "PM", "UTC", "GMT", "CET",
];

/// One of these starts a log message, which another program's line may follow.
const LEVELS: [&str; 6] = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"];

/// Fields that hold a line.
const MESSAGES: [&str; 5] = ["log", "MESSAGE", "message", "line", "textPayload"];

/// Fields that identify the source of a line.
const SOURCES: [&str; 7] =
    ["container_name", "CONTAINER_NAME", "_SYSTEMD_UNIT", "_PID", "pod", "logStreamName", "host"];

/// The line that is kept as a field of this object, and whose it is.
pub(super) fn wrapped(object: &str) -> Option<(String, String)> {
    if is_of_tool(object) {
        return None;
    }
    let mut fields = serde_json::from_str::<Map<String, Value>>(object).ok()?;
    let line = MESSAGES.iter().find_map(|name| fields.remove(*name))?;
    let source = SOURCES.iter().filter_map(|name| fields.get(*name)?.as_str());
    Some((source.map(|name| format!("{name} ")).collect(), line.as_str()?.to_owned()))
}

/// The name of the process; without one, all lines belong to one process.
pub(super) fn process(before: &str) -> String {
    let mut name = String::new();
    let parts = before.split([' ', '\t', ':', '|', ',']);
    for part in parts.take_while(|part| !LEVELS.contains(part)).filter(|part| !is_time(part)) {
        name.push_str(part);
        name.push(' ');
    }
    name
}

/// Who prints a record after this text: an application, perhaps in a warning or an error.
pub(super) fn logger(before: &str) -> Printer {
    let mut words = before.split(|c: char| !c.is_ascii_alphabetic());
    let is_complaint = words.any(|word| LEVELS[3..].contains(&word) || word == "WARNING");
    if is_complaint { Printer::Complaint } else { Printer::Application }
}

/// Whether this belongs to a time, or is a mere number or sign.
fn is_time(part: &str) -> bool {
    CALENDAR.contains(&part) || !part.chars().any(|c| c.is_alphabetic() && c != 'T' && c != 'Z')
}

/// The file whose lines follow, if this is a heading.
pub(super) fn heading(line: &str) -> Option<&str> {
    line.trim_end().strip_prefix("==> ")?.strip_suffix(" <==")
}
