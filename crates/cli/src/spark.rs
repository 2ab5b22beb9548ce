//! `perjury check --spark`, which hands the check to `perjury/spark.py` of the Python package.

use crate::exit::usage;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

/// This process becomes the driver of the same check on Spark. It returns only what went wrong.
pub(crate) fn submit(paths: &[PathBuf]) -> anyhow::Error {
    let [path] = paths else { return usage("--spark takes one path: a file or a run directory") };
    let python = std::env::var_os("PYSPARK_DRIVER_PYTHON").unwrap_or_else(|| "python3".into());
    // Python's own exit code for a module that it lacks would say that the history is invalid.
    let tried = Command::new(&python).args(["-c", "import perjury.spark"]).output();
    if !tried.is_ok_and(|tried| tried.status.success()) {
        return usage(format!(
            "--spark: {} lacks the package perjury or PySpark; pip install \"perjury-….whl[spark]\", which `cargo xtask wheel` makes",
            python.display()
        ));
    }
    let options = std::env::args_os().skip_while(|word| word != "check").skip(1);
    let options = options.filter(|word| word != path.as_os_str() && word != "--");
    Command::new(python).args(["-m", "perjury.spark"]).arg(path).args(options).exec().into()
}
