//! A campaign's results as Markdown, for a ticket or a pull request.

use super::Overview;
use crate::audit::markdown::text;
use crate::campaign::Campaign;

impl Overview {
    /// The conclusion, and a table of the campaign's runs. The plan is left out: it may name a user's hosts.
    #[must_use]
    pub fn markdown(&self, campaign: &Campaign) -> String {
        let mut all = format!("## {}\n\n{}\n\n", text(&campaign.name), text(&self.conclusion));
        all += "| settings | seed | verdict | acknowledged | lost | duplicated | finding | run |\n|---|---|---|---|---|---|---|---|\n";
        for setting in &self.settings {
            for cell in setting.cells.iter().flatten() {
                let Some(run) = campaign.runs.get(cell.run) else { continue };
                let counts = cell.ledger.map(|of| {
                    [of.acknowledged, of.lost, of.duplicated].map(|count| count.to_string())
                });
                let [verdict, finding, id] = [&cell.verdict_in_words, &cell.finding, &run.run]
                    .map(|said| text(said.as_deref().unwrap_or_default()));
                let (name, counts) = (text(&setting.name), counts.unwrap_or_default().join(" | "));
                all += &format!(
                    "| {name} | {} | {verdict} | {counts} | {finding} | {id} |\n",
                    run.seed
                );
            }
        }
        all
    }
}
