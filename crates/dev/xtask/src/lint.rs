//! `cargo xtask lint`: oxlint on TypeScript, ruff on Python and mypy on Python source, but for the files that are exempt; go vet
//! and javac on the examples.

use crate::process::{BRIEF_JVM, command, exists, exists_as, root, run as step, target};
use crate::{python, tidy, web};
use anyhow::{Result, ensure};
use std::path::{Path, PathBuf};

const EXEMPT: &str = ".ci/exempt.txt";
/// Fixed, so that a new rule of theirs does not fail a change that did nothing wrong.
const TOOLS: [&str; 2] = ["ruff==0.17.9", "mypy==2.5.0"];

/// The files that each tool gets.
#[derive(Debug, Default)]
struct Work<'f> {
    oxlint: Vec<&'f Path>,
    ruff: Vec<&'f Path>,
    mypy: Vec<&'f Path>,
}

/// Runs the tools and stops at the first that objects.
pub(crate) fn run() -> Result<()> {
    // Both mostly wait for downloads.
    std::thread::scope(|scope| {
        let examples = scope.spawn(examples);
        scripts().and(examples.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

/// Nothing else needs Go or a Java compiler, so a machine without one is told, and not set up.
pub(crate) fn examples() -> Result<()> {
    let java = "mvn --quiet --batch-mode dependency:copy-dependencies \"-DoutputDirectory=$0\" && \
                javac -Xlint:all,-path -Werror -cp \"$0/*\" -d \"$0\" *.java connect/*.java ../../../worker/drivers/java/*.java";
    // To vet the example, Go compiles its libraries, which need not be optimised.
    let go = "test -z \"$(gofmt -d . | tee /dev/stderr)\" && go vet '-gcflags=all=-N -l -dwarf=false' ./...";
    let (has_go, has_java) = (exists_as("go", "version"), exists("mvn") && exists("javac"));
    for (folder, has_tools, script) in [
        ("record/app/examples/go", has_go, go),
        ("record/worker/drivers/go", has_go, go),
        ("record/app/examples/java", has_java, java),
    ] {
        if !has_tools {
            println!("lint: the examples in {folder} are not checked, for want of its tools");
            continue;
        }
        let mut shell = command("sh", &["-c", script]);
        step(
            shell
                .arg(target("lint-java"))
                .env("JDK_JAVA_OPTIONS", BRIEF_JVM)
                // The compiler's garbage collector is slow, and cgo would compile C.
                .envs([("GOGC", "off"), ("GOMEMLIMIT", "1GiB"), ("CGO_ENABLED", "0")])
                .current_dir(root().join("crates").join(folder)),
        )?;
    }
    Ok(())
}

/// Lints TypeScript and Python.
pub(crate) fn scripts() -> Result<()> {
    let files = tidy::tracked()?;
    let work = divide(&files, &std::fs::read_to_string(root().join(EXEMPT))?)?;
    let check = |program: PathBuf, options: &[&str], files: &[&Path]| {
        // Without a file, each would look at all.
        if files.is_empty() {
            return Ok(());
        }
        let mut tool = command(&program.to_string_lossy(), options);
        step(tool.args(files).env("MYPYPATH", format!("{}/src", python::PACKAGE)))
    };
    web::install()?;
    check(root().join("web/node_modules/.bin/oxlint"), &["--deny-warnings"], &work.oxlint)?;
    if !work.ruff.is_empty() {
        let bin = python::environment(&target("lint"), &TOOLS)?;
        check(bin.join("ruff"), &["check", "--no-cache"], &work.ruff)?;
        // Exempt modules that new ones import are read for their types, but not judged.
        let imports = ["--follow-imports=silent", "--ignore-missing-imports"];
        let strict = [&["--strict", "--cache-dir=/dev/null"][..], &imports].concat();
        check(bin.join("mypy"), &strict, &work.mypy)?;
    }
    println!("lint: {} files, no problems", work.oxlint.len() + work.ruff.len());
    Ok(())
}

fn divide<'f>(files: &'f [PathBuf], exempt: &str) -> Result<Work<'f>> {
    let exempt: Vec<&Path> =
        exempt.lines().filter(|l| !l.starts_with('#')).map(Path::new).collect();
    for file in &exempt {
        // A new file of that name would escape the tools.
        let is_there = files.iter().any(|known| known == file);
        ensure!(is_there, "{} is gone: remove it from {EXEMPT}", file.display());
    }
    let mut work = Work::default();
    for file in files.iter().filter(|file| !exempt.contains(&file.as_path())) {
        match file.extension().and_then(|extension| extension.to_str()) {
            Some("ts" | "tsx" | "mts" | "js" | "mjs") => work.oxlint.push(file),
            Some("py") => {
                work.ruff.push(file);
                if !file.iter().any(|folder| folder == "tests") {
                    work.mypy.push(file);
                }
            }
            _ => {}
        }
    }
    Ok(work)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_files_are_linted_and_new_python_source_is_type_checked() {
        let names = ["old.ts", "new.test.ts", "old.py", "src/new.py", "tests/test_new.py", "a.rs"];
        let files = names.map(PathBuf::from);
        let work = divide(&files, "# why\nold.ts\nold.py\n").unwrap();
        assert_eq!(work.oxlint, [Path::new("new.test.ts")]);
        assert_eq!(work.ruff, ["src/new.py", "tests/test_new.py"].map(Path::new));
        assert_eq!(work.mypy, [Path::new("src/new.py")]);
        assert!(divide(&files, "gone.py").unwrap_err().to_string().starts_with("gone.py is gone"));
    }
}
