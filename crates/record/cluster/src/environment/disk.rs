//! A separate disk for a node: a file system in an image file, which can be made full, slow or broken.

use crate::doctor::free_bytes;
use crate::error::about;
use crate::node::NodeId;
use crate::tool;
use crate::undo::{UndoJournal, UndoLog};
use crate::undo_action::UndoAction;
use parking_lot::Mutex;
use perjury_platform::files;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// The file that fills the disk.
const BALLAST: &str = "ballast";
/// The file that is written to test whether writing works.
const PROBE: &str = "probe";
/// How long a slow disk works between two stops.
const BREATH: Duration = Duration::from_millis(20);
/// How many bytes the probe writes: more than what an inode or a started block holds.
const PROBE_BYTES: usize = 64 * 1024;

#[derive(Debug)]
struct Slowdown {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<()>,
}

/// A mounted disk. Dropping it unmounts and removes it.
#[derive(Debug)]
pub struct Disk {
    node: NodeId,
    image: PathBuf,
    mount: PathBuf,
    undo_log: UndoLog,
    slowdown: Mutex<Option<Slowdown>>,
}

impl Disk {
    /// Creates a disk of `mib` MiB in the file `disk.img` of `dir`, mounted at `disk` next to it. Blocks.
    ///
    /// # Errors
    /// The error of a tool, the file system or the undo journal; nothing is left mounted then.
    pub fn create(
        node: NodeId,
        dir: &Path,
        mib: u32,
        journal: Arc<UndoJournal>,
    ) -> io::Result<Self> {
        let failed = |path: &Path| about(path.display().to_string());
        fs::create_dir_all(dir).map_err(failed(dir))?;
        let dir = std::path::absolute(dir).map_err(failed(dir))?;
        let (image, mount) = (dir.join("disk.img"), dir.join("disk"));
        let undo_log = UndoLog::new(journal);
        let disk = Self { node, image, mount, undo_log, slowdown: Mutex::default() };
        disk.undo_log.note(UndoAction::File { path: disk.image.clone() }, Some(node))?;
        let file = File::create(&disk.image).map_err(failed(&disk.image))?;
        file.set_len(u64::from(mib.max(8)) * 1024 * 1024).map_err(failed(&disk.image))?;
        // No blocks are kept for root, which the nodes may be.
        tool::run("mkfs.ext4", &["-q", "-F", "-m", "0", &disk.image.to_string_lossy()], "")?;
        fs::create_dir_all(&disk.mount).map_err(failed(&disk.mount))?;
        disk.mount()?;
        Ok(disk)
    }

    fn mounted(&self) -> UndoAction {
        UndoAction::Mounted { path: self.mount.clone() }
    }

    fn mount(&self) -> io::Result<()> {
        self.undo_log.note(self.mounted(), Some(self.node))?;
        let (image, mount) = (self.image.to_string_lossy(), self.mount.to_string_lossy());
        tool::run("mount", &["-t", "ext4", "-o", "loop", &image, &mount], "")?;
        Ok(())
    }

    /// Where the node's data belongs.
    #[must_use]
    pub fn data_dir(&self) -> PathBuf {
        self.mount.join("data")
    }

    /// Fills the disk. Blocks.
    ///
    /// # Errors
    /// If the filler file cannot be created.
    pub fn fill(&self) -> io::Result<()> {
        let path = self.mount.join(BALLAST);
        let failed = about(path.display());
        let file = File::options().create(true).append(true).open(&path).map_err(&failed)?;
        let (mut end, mut piece) = (file.metadata().map_err(&failed)?.len(), self.free_bytes());
        let block = 4096;
        while piece >= block {
            let (from, length) = (i64::try_from(end), i64::try_from(piece));
            let (Ok(from), Ok(length)) = (from, length) else { break };
            match files::allocate(&file, from, length) {
                Ok(()) => end += piece,
                Err(_) => piece = piece / 2 / block * block,
            }
        }
        Ok(())
    }

    /// Frees the space again. Blocks.
    ///
    /// # Errors
    /// Any file system error.
    pub fn drain(&self) -> io::Result<()> {
        let path = self.mount.join(BALLAST);
        match fs::remove_file(&path) {
            Err(source) if source.kind() != io::ErrorKind::NotFound => {
                Err(about(path.display())(source))
            }
            // ext4 hands freed blocks out again only after its journal has been committed.
            _ => files::sync_file_system(&File::open(&self.mount)?),
        }
    }

    /// How many bytes are free.
    #[must_use]
    pub fn free_bytes(&self) -> u64 {
        free_bytes(&self.mount).unwrap_or(0)
    }

    /// Makes every write fail from now on, as after an error of the device. Blocks.
    ///
    /// # Errors
    /// The tool's error.
    pub fn fail(&self) -> io::Result<()> {
        // `abort` is ext4's own way to try out what follows an error of the device.
        tool::run("mount", &["-o", "remount,abort", &self.mount.to_string_lossy()], "")?;
        Ok(())
    }

    /// Remounts a failed disk. No process may use it. Blocks.
    ///
    /// # Errors
    /// The error of the tool or of the undo journal.
    pub fn repair(&self) -> io::Result<()> {
        self.undo_log.undo(&self.mounted());
        // It exits with 1 when it has repaired something; mounting reports what it could not repair.
        let _ = tool::run("e2fsck", &["-p", "-f", &self.image.to_string_lossy()], "");
        self.mount()
    }

    /// Repeatedly stalls all disk access for up to `stop`. Blocks briefly.
    ///
    /// # Errors
    /// When the undo journal cannot be written, or when the file system cannot be stopped.
    pub fn slow(&self, stop: Duration) -> io::Result<()> {
        if self.slowdown.lock().is_some() {
            return Ok(());
        }
        let path = self.mount.clone();
        self.undo_log.note(UndoAction::Frozen { path: path.clone() }, Some(self.node))?;
        freeze(&path, "-f")?;
        let ended = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&ended);
        let thread = std::thread::spawn(move || {
            while !flag.load(Ordering::Relaxed) {
                std::thread::sleep(stop);
                let _ = freeze(&path, "-u");
                std::thread::sleep(BREATH);
                if flag.load(Ordering::Relaxed) || freeze(&path, "-f").is_err() {
                    break;
                }
            }
            let _ = freeze(&path, "-u");
        });
        *self.slowdown.lock() = Some(Slowdown { stop: ended, thread });
        Ok(())
    }

    /// Ends the slowdown. Blocks for at most one stall.
    pub fn end_slowdown(&self) {
        let Some(slowdown) = self.slowdown.lock().take() else { return };
        slowdown.stop.store(true, Ordering::Relaxed);
        if slowdown.thread.join().is_err() {
            tracing::error!(mount = %self.mount.display(), "the thread that slows the disk panicked");
        }
        self.undo_log.undo(&UndoAction::Frozen { path: self.mount.clone() });
    }

    /// Unmounts and removes the disk with all that is on it. Idempotent. Blocks.
    pub fn remove(&self) {
        self.end_slowdown();
        self.undo_log.undo_all();
        let _ = fs::remove_dir(&self.mount);
    }

    /// Writes and syncs a small file, and returns how long that took. Blocks.
    ///
    /// # Errors
    /// Any file system error.
    pub fn probe(&self) -> io::Result<Duration> {
        let began = Instant::now();
        let path = self.mount.join(PROBE);
        let mut file = File::create(&path)?;
        let outcome = file.write_all(&[b'p'; PROBE_BYTES]).and_then(|()| file.sync_all());
        drop(file);
        let _ = fs::remove_file(&path);
        outcome.map(|()| began.elapsed())
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        self.remove();
    }
}

fn freeze(mount: &Path, how: &str) -> io::Result<String> {
    tool::run("fsfreeze", &[how, &mount.to_string_lossy()], "")
}
