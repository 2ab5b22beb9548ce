//! Each function against real processes and sockets, with Linux's means and with the portable ones.

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use perjury_platform::{PORTABLE, WriteTrap, is_portable, memory, processes, sockets};
use std::net::{TcpListener, TcpStream};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Child, Command, Output};
use std::time::{Duration, Instant};

struct Sleeper(Child);

impl Sleeper {
    fn start(mark: &str) -> Sleeper {
        let mut sleep = Command::new("sleep");
        Sleeper(sleep.arg("60").env("MARK", mark).process_group(0).spawn().expect("sleep starts"))
    }

    fn signal(&self, signal: Signal) {
        kill(Pid::from_raw(self.0.id().cast_signed()), signal).expect("it is not reaped");
    }

    fn process(&self) -> Option<processes::Process> {
        processes::find(self.0.id()).expect("the kernel answers")
    }
}

impl Drop for Sleeper {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[track_caller]
fn eventually(holds: impl Fn() -> bool) {
    let began = Instant::now();
    while !holds() {
        assert!(began.elapsed() < Duration::from_secs(30));
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// Runs tests of this file in another process.
fn again(arguments: &[&str], variables: &[(&str, &str)]) -> Output {
    let mut tests = Command::new(std::env::current_exe().expect("it has a path"));
    tests.args(arguments).envs(variables.iter().copied()).output().expect("it starts")
}

#[test]
fn all_of_these_pass_with_the_portable_means() {
    let output = again(&["--skip", "all_of_these"], &[(PORTABLE, "1")]);
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success() && printed.contains("a_port_has_its_owner ... ok"),
        "{printed}"
    );
}

#[test]
fn a_process_is_followed_through_a_pause_to_its_end() {
    let sleeper = Sleeper::start("");
    let first = sleeper.process().unwrap();
    assert!(!first.is_stopped() && first.group == first.pid);
    assert_eq!(processes::find_again(first.pid, first.start + 1000).unwrap(), None);
    let now = || processes::find_again(first.pid, first.start).unwrap();
    sleeper.signal(Signal::SIGSTOP);
    eventually(|| now().unwrap().is_stopped());
    sleeper.signal(Signal::SIGKILL);
    eventually(|| now().is_none_or(|process| process.has_ended()));
    assert_eq!(now().is_none(), is_portable());
    assert_eq!(processes::find(u32::MAX).unwrap(), None);
}

#[test]
fn a_start_that_the_other_means_recorded_is_understood() {
    if let Ok(parent) = std::env::var("PARENT") {
        let (pid, start) = parent.split_once(' ').unwrap();
        let found = processes::find_again(pid.parse().unwrap(), start.parse().unwrap());
        return assert!(found.unwrap().is_some());
    }
    let own = processes::find(std::process::id()).unwrap().unwrap();
    let other = if is_portable() { "0" } else { "1" };
    let variables = [(PORTABLE, other), ("PARENT", &format!("{} {}", own.pid, own.start))];
    assert!(again(&["a_start_that"], &variables).status.success());
}

#[test]
fn processes_are_found_by_group_and_by_variable() {
    let mark = format!("of-{}", std::process::id());
    let (marked, _other) = (Sleeper::start(&mark), Sleeper::start("other"));
    let pids = |found: Vec<processes::Process>| Vec::from_iter(found.iter().map(|one| one.pid));
    assert_eq!(pids(processes::in_group(marked.0.id())), [marked.0.id()]);
    let variable = format!("MARK={mark}");
    eventually(|| {
        pids(processes::with_variable(|one| one == variable.as_bytes())) == [marked.0.id()]
    });
}

#[test]
fn a_port_has_its_owner() {
    for listener in ["127.0.0.1:0", "[::1]:0"].map(TcpListener::bind).into_iter().flatten() {
        let (at, own) = (listener.local_addr().unwrap(), std::process::id());
        // A child that another test is starting holds the socket too, for a moment.
        eventually(|| sockets::owners(at.port()).iter().map(|owner| owner.pid).eq([own]));
        assert!(sockets::listening_ports().contains(&at.port()));
        let client = TcpStream::connect(at).unwrap();
        eventually(|| sockets::comes_from_this_user(client.local_addr().unwrap(), at));
        assert!(!sockets::comes_from_this_user("127.0.0.1:1".parse().unwrap(), at));
        eventually(|| sockets::ports_of(own).listening.contains(&at.port()));
        let connected = sockets::ports_of(own).connected;
        assert_eq!(connected.is_some_and(|ports| ports.contains(&at.port())), !is_portable());
    }
}

#[test]
fn a_process_above_its_limit_of_memory_ends_by_a_signal() {
    if std::env::var_os("GREEDY").is_some() {
        memory::limit(64 << 20).unwrap();
        let taken = std::hint::black_box(vec![1_u8; 128 << 20]);
        std::thread::sleep(Duration::from_secs(30));
        return drop(taken);
    }
    assert!(memory::resident().unwrap() < memory::available().unwrap());
    assert_eq!(again(&["a_process_above"], &[("GREEDY", "1")]).status.signal(), Some(6));
}

#[test]
fn a_write_stops_the_group_or_needs_linux() {
    let (sleeper, dir) = (Sleeper::start(""), tempfile::tempdir().unwrap());
    let trap = WriteTrap::set(dir.path(), sleeper.0.id());
    if is_portable() {
        return assert!(trap.unwrap_err().to_string().ends_with("needs Linux"));
    }
    let trap = trap.unwrap();
    assert!(!trap.has_sprung());
    std::fs::write(dir.path().join("state"), "1").unwrap();
    assert!(trap.has_sprung());
    eventually(|| sleeper.process().unwrap().is_stopped());
}

#[test]
fn text_is_read_in_utf_8_or_utf_16_and_refused_in_other_encodings() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let read = |bytes: &[u8]| {
        std::fs::write(&file, bytes).and_then(|()| perjury_platform::text::read(file.path()))
    };
    for text in ["", "a", "caf\u{e9} \u{1f600}\r\n"] {
        let marked = format!("\u{feff}{text}");
        let little = Vec::from_iter(marked.encode_utf16().flat_map(u16::to_le_bytes));
        let big = Vec::from_iter(marked.encode_utf16().flat_map(u16::to_be_bytes));
        for bytes in [text.as_bytes(), marked.as_bytes(), &little, &big] {
            assert_eq!(read(bytes).unwrap(), text, "{bytes:?}");
        }
    }
    assert_eq!(read("\u{fffd}".as_bytes()).unwrap(), "\u{fffd}");
    for (what, bytes) in [
        ("Latin-1", &b"caf\xe9"[..]),
        ("Latin-1 after a mark", b"\xef\xbb\xbfcaf\xe9"),
        ("UTF-16 without a mark", b"a\0b\0"),
        ("UTF-16 that is cut short", b"\xff\xfea\0b"),
        ("half of a surrogate pair", b"\xff\xfe\x00\xd8a\0"),
        ("UTF-32", b"\xff\xfe\0\0a\0\0\0"),
    ] {
        assert!(read(bytes).unwrap_err().to_string().contains("save it as UTF-8"), "{what}");
    }
}
