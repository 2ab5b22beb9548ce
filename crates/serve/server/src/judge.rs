//! Work that loads a whole history into memory runs in a separate process, so a malicious file can crash only that
//! process.

use crate::access::Caller;
use crate::error::ApiError;
use crate::fair_semaphore::FairSemaphore;
use nix::sys::signal::Signal;
use perjury_checker::{Report, Verdict};
use perjury_store::{RunDir, Store};
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};
use std::time::Duration;
use tokio::process::Command;

/// No history takes longer.
const TIME_MAX: Duration = Duration::from_secs(600);

/// A command whose process is reached through pipes and ends when it is dropped.
pub(crate) fn child(program: &Path) -> Command {
    let mut command = Command::new(program);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    // The service forwards a Ctrl-C from its terminal itself.
    command.process_group(0).kill_on_drop(true);
    command
}

/// Checks histories and creates evidence in child processes.
#[derive(Debug)]
pub(crate) struct Judge {
    /// This program.
    pub(crate) program: PathBuf,
    /// How much memory an uploaded history may take.
    pub(crate) memory_mib: u64,
    /// One at a time, since each would take that much memory. A client with many requests waits for its own.
    turn: FairSemaphore,
}

/// What is to be done with a history.
pub(crate) struct Task<'a> {
    /// The requesting client.
    pub(crate) caller: &'a Caller,
    /// What an error calls the history.
    pub(crate) name: &'a str,
    /// The folder for its files.
    pub(crate) scratch: &'a Path,
    /// The arguments of `perjury`.
    pub(crate) args: &'a [&'a OsStr],
    /// How much memory it may take at most, MiB; what the machine has where it is the machine's own history.
    pub(crate) memory_mib: Option<u64>,
    /// What to do when the history is at fault.
    pub(crate) hint: &'static str,
}

/// How it ended.
pub(crate) struct Done {
    /// What the exit code says; evidence that was made is *valid*.
    pub(crate) verdict: Verdict,
    pub(crate) stdout: Vec<u8>,
}

impl Judge {
    pub(crate) fn new(program: PathBuf, memory_mib: u64) -> Judge {
        Judge { program, memory_mib, turn: FairSemaphore::new(1) }
    }

    /// Runs `perjury check` with these options on a run of the store.
    pub(crate) async fn check(
        &self,
        caller: &Caller,
        store: &Store,
        run: &RunDir,
        options: &[&str],
        hint: &'static str,
    ) -> Result<Done, ApiError> {
        let (id, scratch) = (run.id().to_string(), Scratch::new(store.root())?);
        let path = run.path().canonicalize().map_err(|e| ApiError::internal(e.to_string()))?;
        let mut args = vec![OsStr::new("check")];
        args.extend(options.iter().map(OsStr::new));
        args.push(path.as_os_str());
        let scratch = &scratch.path;
        let task = Task { caller, name: &id, scratch, args: &args, memory_mib: None, hint };
        self.perform(task).await
    }

    /// Checks the history of a run now, without saving the report.
    pub(crate) async fn report(
        &self,
        caller: &Caller,
        store: &Store,
        run: &RunDir,
    ) -> Result<Report, ApiError> {
        let hint = "A history begins when the cluster is formed.";
        let done = self.check(caller, store, run, &["--output", "json"], hint).await?;
        serde_json::from_slice(&done.stdout)
            .map_err(|e| ApiError::internal(format!("no report: {e}")))
    }

    /// Waits for its turn and does it.
    pub(crate) async fn perform(&self, task: Task<'_>) -> Result<Done, ApiError> {
        let _turn = self.turn.next(&task.caller.client_key()).await;
        let bound = task.memory_mib.map(|mib| format!("--memory-max={mib}"));
        let failed =
            |e: io::Error| ApiError::internal(format!("{} cannot be checked: {e}", task.name));
        let mut working = child(&self.program)
            .args(["--quiet", "--until-eof"])
            .args(task.args)
            .args(&bound)
            .current_dir(task.scratch)
            .env("TMPDIR", task.scratch)
            .spawn()
            .map_err(failed)?;
        // The child exits when this server does.
        let _held = working.stdin.take();
        let too_much = |what: &str| {
            ApiError::too_large(format!("{} takes more than {what} to check", task.name))
        };
        let ended = tokio::time::timeout(TIME_MAX, working.wait_with_output()).await;
        let ended = ended.map_err(|_| too_much(&format!("{} minutes", TIME_MAX.as_secs() / 60)))?;
        let Output { status, stdout, stderr } = ended.map_err(failed)?;
        let verdict = match status.code() {
            Some(0) => Verdict::Valid,
            Some(1) => Verdict::Invalid,
            Some(2) => Verdict::Unknown,
            Some(254) => {
                let refused = ApiError::unprocessable(last_message(&stderr, &task), task.hint);
                return Err(refused.or_disk_full());
            }
            None if status.signal() == Some(Signal::SIGXFSZ as i32) => {
                return Err(too_much("its room on disk"));
            }
            // An allocation that fails ends the process by a signal, and so does a system without memory.
            None if status.signal().is_some() => {
                let bound = task.memory_mib.map(|mib| format!("{mib} MiB of memory"));
                return Err(too_much(bound.as_deref().unwrap_or("the free memory")));
            }
            _ => return Err(ApiError::internal(last_message(&stderr, &task))),
        };
        Ok(Done { verdict, stdout })
    }
}

/// The child's last message, without the path of a file that is gone.
fn last_message(stderr: &[u8], task: &Task) -> String {
    let said = String::from_utf8_lossy(stderr);
    let said = said.rsplit_once("perjury: ").map_or(&*said, |(_, message)| message).trim();
    said.replace(&*task.scratch.join(UPLOAD).to_string_lossy(), task.name)
}

/// The uploaded file. The run that it becomes is stored next to it, and no run has this name.
const UPLOAD: &str = "@upload";

/// The parent of the folders for single requests, next to the runs.
fn folders(root: &Path) -> PathBuf {
    root.join(".uploads")
}

/// A folder that is gone when this is dropped. The server holds a lock on it.
pub(crate) struct Scratch {
    pub(crate) path: PathBuf,
    _held: File,
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.path) {
            tracing::warn!(%error, folder = %self.path.display(), "cannot remove the temporary folder of a request");
        }
    }
}

impl Scratch {
    /// Creates one next to the runs.
    pub(crate) fn new(root: &Path) -> Result<Scratch, ApiError> {
        let made = || -> io::Result<Scratch> {
            let folders = folders(root);
            perjury_store::create_private(&folders)?;
            // The child process has another working directory.
            let folders = folders.canonicalize()?;
            // Nobody looks for abandoned ones until this one is locked.
            let all = File::open(&folders)?;
            all.lock_shared()?;
            let path = folders.join(format!("{:032x}", rand::random::<u128>()));
            fs::create_dir(&path)?;
            let held = File::open(&path)?;
            held.lock()?;
            Ok(Scratch { path, _held: held })
        };
        made().map_err(|e| ApiError::internal(format!("cannot create a temporary folder: {e}")))
    }

    /// Removes the folders that killed servers left.
    pub(crate) fn remove_abandoned(root: &Path) {
        let remove = || -> io::Result<()> {
            let all = File::open(folders(root))?;
            all.lock()?;
            for entry in fs::read_dir(folders(root))? {
                let path = entry?.path();
                if File::open(&path)?.try_lock().is_ok() {
                    fs::remove_dir_all(path)?;
                }
            }
            Ok(())
        };
        match remove() {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                tracing::warn!(%error, "cannot remove the files that a killed server left");
            }
            _ => {}
        }
    }

    /// Where a file is kept that is submitted.
    pub(crate) fn upload(&self) -> PathBuf {
        self.path.join(UPLOAD)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_killed_server_left_is_removed_and_what_another_one_uses_is_not() {
        let root = tempfile::tempdir().unwrap();
        let used = Scratch::new(root.path()).unwrap();
        let left = folders(root.path()).join("left");
        fs::create_dir(&left).unwrap();
        fs::write(left.join(UPLOAD), "{}").unwrap();
        Scratch::remove_abandoned(root.path());
        assert!(used.path.is_dir() && !left.exists());
    }

    #[test]
    fn an_upload_is_not_in_the_way_of_its_run_whatever_that_is_called() {
        assert!(perjury_store::RunId::new(UPLOAD, "t").is_err());
    }
}
