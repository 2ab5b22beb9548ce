//! The kinds of changes to the machine, and how each is undone.

use crate::broker_override::BrokerOverride;
use crate::engine::ContainerChange;
use crate::error::about;
use crate::identity::ProcessIdentity;
use crate::tool;
use perjury_platform::files::mount_points;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fmt, io};

/// The nftables table that holds a run's packet rules in each namespace.
pub(crate) const RULES: &str = "perjury";
/// How often a busy mount is tried, and how long the pause is.
const UNMOUNT_TRIES: u32 = 20;
const UNMOUNT_PAUSE: Duration = Duration::from_millis(50);

/// A change that must be undone. Changes are undone in the order of the variants: a process that waits for a frozen disk cannot be
/// killed, a mount is busy while a process uses it, and a namespace exists as long as any process in it. A link is deleted before its
/// namespace, which could otherwise keep it while closed connections have data to deliver.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "action")]
pub enum UndoAction {
    /// A process was stopped by SIGSTOP; SIGCONT undoes it.
    Stopped {
        /// The process.
        process: ProcessIdentity,
    },
    /// A file system was frozen; thawing undoes it.
    Frozen {
        /// Where it is mounted.
        path: PathBuf,
    },
    /// A process was started; SIGKILL undoes it.
    Started {
        /// The process.
        process: ProcessIdentity,
    },
    /// Containers were changed or made through the Docker API.
    Containers {
        /// The engine's address, as `DOCKER_HOST` takes it.
        engine: String,
        /// What was done.
        change: ContainerChange,
    },
    /// A broker that outlives the run was given a dynamic setting; deleting it undoes that.
    BrokerSetting {
        /// The broker and the setting.
        setting: BrokerOverride,
    },
    /// Packet rules were set within a namespace; deleting their table undoes it.
    Rules {
        /// The namespace.
        namespace: String,
    },
    /// The bandwidth of a device was limited; deleting the queueing discipline undoes it.
    Shaped {
        /// The namespace of the device; absent for the host's own.
        namespace: Option<String>,
        /// The device.
        device: String,
    },
    /// A file system was mounted; unmounting undoes it.
    Mounted {
        /// Where.
        path: PathBuf,
    },
    /// A private file was created; removing it undoes that.
    File {
        /// The file.
        path: PathBuf,
    },
    /// A bridge (or another device) was created; deleting it undoes that.
    Device {
        /// Its name.
        name: String,
    },
    /// A network namespace was created; deleting it undoes that.
    Namespace {
        /// Its name.
        name: String,
    },
    /// A scratch folder was created; removing it with its contents undoes that.
    Folder {
        /// The folder.
        path: PathBuf,
    },
}

impl UndoAction {
    /// The affected process, if any.
    #[must_use]
    pub fn process(&self) -> Option<ProcessIdentity> {
        match self {
            Self::Stopped { process } | Self::Started { process } => Some(*process),
            _ => None,
        }
    }

    /// Undoes a change to the machine, as opposed to a process. Returns whether anything was left of it.
    ///
    /// # Errors
    /// The error of the system tool or the file system.
    pub(crate) fn undo_resource(&self) -> io::Result<bool> {
        match self {
            Self::Stopped { .. } | Self::Started { .. } => Ok(false),
            Self::Containers { engine, change } => change.undo(engine),
            Self::BrokerSetting { setting } => setting.undo(),
            Self::Frozen { path } if !is_mounted(path) => Ok(false),
            // A file system that is not frozen cannot be thawed: then nothing is left of the action.
            Self::Frozen { path } => {
                let thaw = || tool::run("fsfreeze", &["-u", &path.to_string_lossy()], "").is_ok();
                let first = thaw();
                // A tool that a killed process had just started may freeze it once more.
                std::thread::sleep(UNMOUNT_PAUSE);
                Ok(thaw() || first)
            }
            Self::Rules { namespace } => {
                let table = |verb| {
                    tool::run(
                        "ip",
                        &["netns", "exec", namespace, "nft", verb, "table", "inet", RULES],
                        "",
                    )
                };
                if !namespace_exists(namespace) || table("list").is_err() {
                    return Ok(false);
                }
                table("delete").map(|_| true)
            }
            Self::Shaped { namespace, device } => {
                let mut args = Vec::new();
                if let Some(namespace) = namespace {
                    if !namespace_exists(namespace) {
                        return Ok(false);
                    }
                    args.extend(["-n", namespace.as_str()]);
                }
                args.extend(["qdisc", "del", "dev", device, "root"]);
                // An error says that the device, or its queueing discipline, is not there any more.
                Ok(tool::run("tc", &args, "").is_ok())
            }
            Self::Mounted { path } => unmount(path),
            Self::File { path } => removed(path, std::fs::remove_file(path)),
            Self::Namespace { name } if !namespace_exists(name) => Ok(false),
            Self::Namespace { name } => {
                tool::run("ip", &["netns", "delete", name], "").map(|_| true)
            }
            Self::Device { name } if !Path::new("/sys/class/net").join(name).exists() => Ok(false),
            Self::Device { name } => tool::run("ip", &["link", "delete", name], "").map(|_| true),
            Self::Folder { path } if is_mounted_below(path) => {
                let text = format!("a disk is still mounted below {}", path.display());
                Err(io::Error::other(text))
            }
            Self::Folder { path } => removed(path, std::fs::remove_dir_all(path)),
        }
    }
}

impl fmt::Display for UndoAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stopped { process } => write!(f, "{process} was stopped"),
            Self::Frozen { path } => write!(f, "the disk at {} was frozen", path.display()),
            Self::Started { process } => write!(f, "{process} was started"),
            Self::Containers { change, .. } => change.fmt(f),
            Self::BrokerSetting { setting } => setting.fmt(f),
            Self::Rules { namespace } => write!(f, "packet rules were set in {namespace}"),
            Self::Shaped { device, .. } => write!(f, "the bandwidth of {device} was limited"),
            Self::Mounted { path } => write!(f, "a disk was mounted at {}", path.display()),
            Self::File { path } | Self::Folder { path } => {
                write!(f, "{} was made", path.display())
            }
            Self::Namespace { name } => write!(f, "the network namespace {name} was created"),
            Self::Device { name } => write!(f, "the network device {name} was created"),
        }
    }
}

/// What came of removing a file or folder: whether it was there.
fn removed(path: &Path, outcome: io::Result<()>) -> io::Result<bool> {
    match outcome {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        outcome => {
            outcome.map(|()| true).map_err(about(format!("cannot remove {}", path.display())))
        }
    }
}

/// Whether a named network namespace exists.
#[must_use]
pub(crate) fn namespace_exists(name: &str) -> bool {
    Path::new("/run/netns").join(name).exists()
}

/// Whether something is mounted at `path`.
#[must_use]
pub(crate) fn is_mounted(path: &Path) -> bool {
    mount_points().iter().any(|mount| mount == path)
}

fn is_mounted_below(path: &Path) -> bool {
    mount_points().iter().any(|mount| mount.starts_with(path))
}

/// Unmounts, waiting a little for processes that are just ending; lazily when it stays busy.
pub(crate) fn unmount(path: &Path) -> io::Result<bool> {
    if !is_mounted(path) {
        return Ok(false);
    }
    let shown = path.to_string_lossy();
    for _ in 0..UNMOUNT_TRIES {
        if tool::run("umount", &[&shown], "").is_ok() {
            return Ok(true);
        }
        std::thread::sleep(UNMOUNT_PAUSE);
    }
    tool::run("umount", &["-l", &shown], "").map(|_| true)
}
