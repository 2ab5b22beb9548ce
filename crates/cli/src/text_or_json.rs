//! The choice between text and JSON.

#[derive(clap::Args)]
pub(crate) struct TextOrJson {
    /// Format of the output.
    #[arg(short, long, default_value = "text", value_parser = ["text", "json"])]
    output: String,
}

impl TextOrJson {
    pub(crate) fn is_json(&self) -> bool {
        self.output == "json"
    }
}
