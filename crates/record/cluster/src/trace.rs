//! Puts the lines of a JVM's stack trace together.

/// How many frames are kept of an exception, and of each of its causes.
const FRAMES_MAX: usize = 12;
const LINE_BYTES_MAX: usize = 400;
const LINES_MAX: usize = 80;
const CAUSE: &str = "Caused by: ";

/// The last line, with the frames that have followed it.
#[derive(Debug, Default)]
pub(crate) struct Trace {
    lines: Vec<String>,
    /// How many frames the last exception has had.
    frames: usize,
}

impl Trace {
    pub(crate) fn has_frames(&self) -> bool {
        self.lines.len() > 1
    }

    /// Takes the next line of a log, and returns the trace that it ends.
    pub(crate) fn push(&mut self, line: &str) -> Option<String> {
        let is_frame = line.starts_with("\tat ") || (self.has_frames() && line.starts_with('\t'));
        let ended = if is_frame || line.starts_with(CAUSE) { None } else { self.finish() };
        self.frames = if is_frame { self.frames + 1 } else { 0 };
        if self.frames <= FRAMES_MAX && self.lines.len() < LINES_MAX {
            self.lines.push(line[..line.floor_char_boundary(LINE_BYTES_MAX)].to_owned());
        }
        ended
    }

    pub(crate) fn finish(&mut self) -> Option<String> {
        let trace = self.has_frames().then(|| self.lines.join("\n"));
        self.lines.clear();
        trace
    }
}

/// A trace without its messages, which differ from one time to the next.
pub(crate) fn kind(trace: &str) -> String {
    trace.lines().filter_map(|line| line.trim_start_matches(CAUSE).split(": ").next()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trace_has_its_causes_and_ends_with_the_next_line() {
        let frames = |count| "\n\tat kafka.Log.append(Log.scala:1)".repeat(count);
        let with = |count| {
            format!(
                "java.io.IOException: a{}\n{CAUSE}java.lang.Error: b{}\n\t... 3 more",
                frames(count),
                frames(1)
            )
        };
        let (log, mut trace) = (
            format!("ERROR first\n{}\nINFO values:\n\tacks = 1\nINFO last", with(40)),
            Trace::default(),
        );
        assert_eq!(
            Vec::from_iter(log.lines().filter_map(|line| trace.push(line))),
            [with(FRAMES_MAX)]
        );
        assert_eq!(trace.finish(), None);
    }
}
