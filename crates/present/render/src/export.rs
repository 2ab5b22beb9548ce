//! The forms of a report that are made to be passed on.

use crate::Origin;
use perjury_history::Header;
use perjury_report::report::Report;
use std::borrow::Cow;

/// A report and the details of its run, as others may see them.
#[derive(Debug, Clone)]
pub struct Export<'r> {
    pub(crate) report: Cow<'r, Report>,
    /// What the header says, to which the caller adds the names of the run and its evidence.
    pub origin: Origin,
    setup: crate::setup::Setup,
    driver: crate::library::Sources,
}

impl<'r> Export<'r> {
    /// The report on a history with this header, as they are. `perjury_privacy::Filter::export` makes the one that others may see.
    pub fn unfiltered(report: &'r Report, header: &Header) -> Self {
        Export {
            report: Cow::Borrowed(report),
            origin: Origin::in_header(header),
            setup: crate::setup::Setup::of(header),
            driver: crate::library::sources(header),
        }
    }

    /// The same with its own copy of the report.
    pub fn into_owned(self) -> Export<'static> {
        Export {
            report: Cow::Owned(self.report.into_owned()),
            origin: self.origin,
            setup: self.setup,
            driver: self.driver,
        }
    }

    /// One line of less than 80 characters: what broke, and after which fault and why, as far as there is room.
    pub fn title(&self) -> String {
        crate::subject::title(&self.report)
    }

    /// A ticket in Markdown.
    pub fn markdown(&self) -> String {
        crate::markdown::markdown(&self.report, &self.origin, &self.setup, &self.driver)
    }

    /// A ticket in Jira's wiki markup.
    pub fn jira(&self) -> String {
        crate::jira::jira(&self.report, &self.origin, &self.setup, &self.driver)
    }

    /// JUnit XML.
    pub fn junit(&self) -> String {
        crate::junit::junit(&self.report, &self.origin)
    }

    /// SARIF.
    pub fn sarif(&self) -> String {
        crate::sarif::sarif(&self.report, &self.origin)
    }

    /// Annotations for GitHub Actions.
    pub fn annotations(&self) -> String {
        crate::github::annotations(&self.report)
    }
}
