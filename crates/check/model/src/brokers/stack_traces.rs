//! Reads the class and the place of an error from a stack trace in a broker's log.

/// What identifies an error in every run and release.
#[derive(Debug, Clone)]
pub(crate) struct LoggedError {
    /// Its class without the package, or `panic`.
    pub(crate) class: String,
    /// The innermost method that is not the runtime's, or the source file of a panic. Lines change with every release.
    pub(crate) place: String,
    /// Whether it stands for a defect of the code.
    pub(crate) is_defect: bool,
}

/// The error in a logged line, if that has a stack trace of the JVM or a panic of Rust.
pub(crate) fn logged_error(line: &str) -> Option<LoggedError> {
    root_cause(line).or_else(|| panicked(line))
}

fn root_cause(trace: &str) -> Option<LoggedError> {
    let mut lines = trace.rsplit("\nCaused by: ").next()?.lines();
    let head = lines.next()?;
    let head = head
        .strip_prefix("Exception in thread \"")
        .and_then(|rest| rest.split_once("\" "))
        .map_or(head, |(_, rest)| rest);
    let (package, class) = head.split(':').next()?.trim().rsplit_once('.')?;
    let frames = lines.filter_map(|line| {
        line.trim_start().strip_prefix("at ")?.split('(').next()?.rsplit('/').next()
    });
    let is_of_runtime = |frame: &&str| {
        ["java.", "jdk.", "sun.", "scala."].iter().any(|prefix| frame.starts_with(prefix))
    };
    let mut names = frames.min_by_key(is_of_runtime)?.rsplit('.');
    // Compilers number their lambdas, as in `$anonfun$onComplete$4`.
    let method =
        names.next()?.split('$').find(|part| !matches!(*part, "" | "anonfun" | "lambda"))?;
    let place = name(&format!("{}.{method}", names.next()?.split('$').next()?));
    // Kafka has classes of its own for what a failover brings, and the runtime has them for I/O and timeouts. The classes of the
    // language itself mean a broken assumption.
    let is_of_language = matches!(package, "java.lang" | "java.util" | "java.nio" | "scala");
    let is_defect = is_of_language && class != "InterruptedException";
    Some(LoggedError { class: name(class), place, is_defect })
}

/// Reads `thread 'main' panicked at src/log.rs:3:5:`.
fn panicked(line: &str) -> Option<LoggedError> {
    let (file, _) =
        line.split_once("thread '")?.1.split_once(" panicked at ")?.1.split_once(".rs:")?;
    let place = name(file.rsplit(' ').next()?.rsplit("src/").next()?).replace('/', ".") + ".rs";
    Some(LoggedError { class: "panic".to_owned(), place, is_defect: true })
}

/// A signature is one word in a list of known findings.
fn name(text: &str) -> String {
    text.chars().filter(|c| c.is_ascii_alphanumeric() || "._-/".contains(*c)).take(120).collect()
}
