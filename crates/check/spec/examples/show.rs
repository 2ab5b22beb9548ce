//! Prints the generated history of a seed, with its features and the decision: `cargo run -p perjury-spec --example show 7`.
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "it is a command")]

fn main() -> Result<(), std::num::ParseIntError> {
    let generated = perjury_spec::generate(std::env::args().nth(1).unwrap_or_default().parse()?);
    eprintln!("{:?}\n{:?}", generated.features, perjury_spec::decide(&generated.trace, 2_000_000));
    print!("{}", generated.jsonl());
    Ok(())
}
