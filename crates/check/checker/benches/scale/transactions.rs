//! Isolation levels of large histories of transactions.

use super::{MIB, child, slope};
use perjury_sim::general::{Isolation, StoreOptions, Workload, transactions};
use std::error::Error;
use std::path::Path;

/// Clients at the same time.
const PROCESSES: u32 = 20;

/// Reads and checks histories of 10³, 10⁴ and 10⁵ transactions, with 20 clients, each in a process of its own.
pub(crate) fn table(folder: &Path) -> Result<(), Box<dyn Error>> {
    println!(
        "| transactions over | store | transactions | verdict | read s | check s | peak MiB |"
    );
    println!("|---|---|---|---|---|---|---|");
    for (workload, isolation) in [
        (Workload::ListAppend, Isolation::StrictSerializable),
        (Workload::RwRegister, Isolation::StrictSerializable),
        (Workload::RwRegister, Isolation::Snapshot),
    ] {
        let (mut times, mut peaks) = (Vec::new(), Vec::new());
        for operations in [1_000u32, 10_000, 100_000] {
            let options = StoreOptions {
                workload,
                isolation,
                operations: operations.into(),
                processes: PROCESSES,
                keys: 10,
                ..StoreOptions::seeded(1)
            };
            child::write(&transactions(&options).0, "edn", folder)?;
            let seen = child::measure("edn", folder)?;
            let size = f64::from(operations).ln();
            times.push((size, seen.total().max(1e-6).ln()));
            peaks.push((size, seen.peak.ln()));
            println!(
                "| {workload:?} | {isolation:?} | {operations} | {} | {:.2} | {:.2} | {:.0} |",
                seen.verdict,
                seen.read_s,
                seen.check_s,
                seen.peak / MIB
            );
        }
        if let (Some(time), Some(peak)) = (slope(&times), slope(&peaks)) {
            println!("| | | | | | grows as n^{time:.2} | grows as n^{peak:.2} |");
        }
    }
    Ok(())
}
