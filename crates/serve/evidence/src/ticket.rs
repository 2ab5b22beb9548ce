//! Turns reports into requests to bug trackers. The caller sends them.
//!
//! | tracker | issue | attachment |
//! |---|---|---|
//! | GitHub | `POST {url}/repos/{owner}/{repo}/issues` | its API has none: the text names the bundle and its SHA-256 |
//! | Gitea | `POST {url}/api/v1/repos/{owner}/{repo}/issues` | `POST …/issues/{number}/assets`, multipart field `attachment` |
//! | Jira | `POST {url}/rest/api/2/issue` | `POST …/issue/{key}/attachments`, multipart field `file` |
//!
//! Sources: GitHub REST API 2022-11-28, "Create an issue"; Gitea's OpenAPI description, `issueCreateIssue` and
//! `issueCreateIssueAttachment`; Jira REST API v2, "Create issue" and "Add attachment".

mod field;

pub use field::Field;

use crate::bundle::Bundle;
use crate::hash::sha256;
use perjury_checker::{Judgement, Report, Verdict};
use perjury_render as render;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

/// Jira's and GitHub's bound of an issue's text lies above this.
const BODY_CHARS_MAX: usize = 30_000;

/// A kind of bug tracker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tracker {
    /// GitHub and GitHub Enterprise.
    Github,
    /// Gitea, and Forgejo, which kept its API.
    Gitea,
    /// Jira, server and cloud.
    Jira,
}

impl Tracker {
    /// Its name on the command line.
    pub fn as_str(self) -> &'static str {
        match self {
            Tracker::Github => "github",
            Tracker::Gitea => "gitea",
            Tracker::Jira => "jira",
        }
    }

    /// Whether its API can attach a file to an issue.
    pub fn takes_files(self) -> bool {
        self != Tracker::Github
    }

    /// The environment variable that holds the token.
    pub fn token_variable(self) -> &'static str {
        match self {
            Tracker::Github => "PERJURY_GITHUB_TOKEN",
            Tracker::Gitea => "PERJURY_GITEA_TOKEN",
            Tracker::Jira => "PERJURY_JIRA_TOKEN",
        }
    }

    /// The environment variable that holds the user to whom the token belongs, where the tracker may want one: Jira's cloud
    /// does, Jira's server takes a personal access token alone.
    pub fn user_variable(self) -> Option<&'static str> {
        (self == Tracker::Jira).then_some("PERJURY_JIRA_USER")
    }

    /// The header that carries the token.
    pub fn authorization(self, user: Option<&str>, token: &str) -> (&'static str, String) {
        use base64::Engine;
        let value = match (self, user) {
            (Tracker::Gitea, _) => format!("token {token}"),
            (Tracker::Jira, Some(user)) => {
                let pair = format!("{user}:{token}");
                format!("Basic {}", base64::engine::general_purpose::STANDARD.encode(pair))
            }
            _ => format!("Bearer {token}"),
        };
        ("Authorization", value)
    }
}

impl fmt::Display for Tracker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Tracker {
    type Err = String;

    fn from_str(text: &str) -> Result<Tracker, String> {
        let all = [Tracker::Github, Tracker::Gitea, Tracker::Jira];
        let named = all.into_iter().find(|tracker| tracker.as_str() == text);
        named.ok_or_else(|| format!("the tracker must be github, gitea or jira, not {text:?}"))
    }
}

/// Why a request cannot be built, or a response cannot be parsed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TicketError {
    /// The address cannot be used.
    #[error("{url:?} cannot be used as a tracker's address: {why}")]
    BadUrl {
        /// What was given.
        url: String,
        /// What is wrong and what to do.
        why: &'static str,
    },
    /// The project's name is malformed.
    #[error("{project:?} is not a project of {tracker}: give {form}")]
    BadProject {
        /// What was given.
        project: String,
        /// The tracker.
        tracker: Tracker,
        /// The form that it wants.
        form: &'static str,
    },
    /// A field of an issue cannot be set.
    #[error("the field {name:?} cannot be set: {why}")]
    BadField {
        /// Its name.
        name: String,
        /// What is wrong and what to do.
        why: &'static str,
    },
    /// An issue type or a field was given for another tracker than Jira.
    #[error("only jira takes an issue type and fields, and the tracker is {0}")]
    NotJira(Tracker),
    /// The tracker's response is not a new issue.
    #[error("the response from {tracker} names no new issue: {answer}")]
    BadAnswer {
        /// The tracker.
        tracker: Tracker,
        /// The beginning of the answer.
        answer: String,
    },
}

/// Where a ticket goes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    tracker: Tracker,
    url: String,
    project: String,
    issue_type: Option<String>,
    fields: Vec<Field>,
    /// The address for browsers, if it is not `url`.
    site: Option<String>,
}

/// What is sent besides the text.
#[derive(Debug, Clone, PartialEq)]
pub enum Body {
    /// JSON.
    Json(Value),
    /// A file as multipart form.
    File {
        /// The form's field.
        field: &'static str,
        /// The file's name.
        name: String,
        /// Its content.
        bytes: Vec<u8>,
    },
}

/// One request, without the token.
#[derive(Debug, Clone, PartialEq)]
pub struct Request {
    /// Always `POST`.
    pub method: &'static str,
    /// The whole address.
    pub url: String,
    /// Headers in addition to those of the body and of the token.
    pub headers: Vec<(&'static str, &'static str)>,
    /// The body.
    pub body: Body,
}

/// An issue that was created.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Created {
    /// Its number or key.
    pub id: String,
    /// Its web address.
    pub url: String,
}

/// The text of a ticket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ticket {
    /// One line.
    pub title: String,
    /// The title in the tracker's markup, for a text that stands alone.
    pub heading: String,
    /// The text in the tracker's markup.
    pub body: String,
}

impl Ticket {
    /// The ticket for a bundle. It tells the finding that explains the bundle's anomaly, or else the worst one. It quotes the
    /// bundle's SHA-256, so the recipient can tell that it is the right one.
    pub fn new(tracker: Tracker, bundle: &Bundle) -> Ticket {
        let report = focused(bundle);
        let mut export = crate::texts::export(&bundle.manifest.run, &report, &bundle.header);
        export.origin.bundle = Some(bundle.file_name.clone());
        export.origin.bundle_sha256 = Some(sha256(&[&bundle.bytes]));
        let text = match tracker {
            Tracker::Jira => export.jira(),
            Tracker::Gitea => export.markdown(),
            Tracker::Github => {
                export.markdown()
                    + "GitHub's API cannot attach files. If the bundle is not in a comment below, ask the author of this issue for it.\n"
            }
        };
        // Its first line is the title once more.
        let (heading, body) = text.split_once('\n').unwrap_or_default();
        let body = body.trim_start().chars().take(BODY_CHARS_MAX).collect();
        Ticket { title: export.title(), heading: heading.to_owned(), body }
    }
}

/// Whether the ticket for this bundle tells damage that its settings allow.
pub fn is_allowed(bundle: &Bundle) -> bool {
    let report = focused(bundle);
    report.verdict != Verdict::Invalid
        || report.findings.first().is_some_and(|one| one.judgement != Judgement::Violation)
}

/// The signature of the finding that a ticket about this `finding` tells; `None` if the run has nothing to report.
pub(crate) fn told(report: &Report, finding: Option<&str>) -> Option<String> {
    render::signature(&with_first(report, finding)).map(str::to_owned)
}

/// The bundle's report, with the finding that explains the bundle's anomaly first.
fn focused(bundle: &Bundle) -> Report {
    with_first(&bundle.report, bundle.finding.as_deref())
}

/// The report with the finding of this signature first.
pub(crate) fn with_first(report: &Report, finding: Option<&str>) -> Report {
    let mut report = report.clone();
    report.findings.sort_by_key(|one| Some(one.signature.as_str()) != finding);
    report
}

impl Target {
    /// A project of a tracker. `url` is the tracker's address: for GitHub that of its API. An address without TLS is accepted
    /// only for this machine, since the token would travel in clear text.
    ///
    /// # Errors
    /// [`TicketError::BadUrl`] or [`TicketError::BadProject`].
    pub fn new(tracker: Tracker, url: &str, project: &str) -> Result<Target, TicketError> {
        let bad_url = |why| Err(TicketError::BadUrl { url: url.to_owned(), why });
        let trimmed = url.trim().trim_end_matches('/');
        let plain = trimmed.strip_prefix("http://");
        let Some(rest) = trimmed.strip_prefix("https://").or(plain) else {
            return bad_url("it begins with neither https:// nor http://");
        };
        let authority = rest.split('/').next().unwrap_or_default();
        if authority.is_empty() || authority.contains('@') {
            return bad_url("give https://host, without user or password");
        }
        if rest.contains(['?', '#']) || rest.chars().any(|c| c.is_whitespace() || c.is_control()) {
            return bad_url("give only the address, without a query, fragment or spaces");
        }
        if perjury_secrets::Transport::to(trimmed).is_err() {
            return bad_url(perjury_secrets::ClearText::WHY);
        }
        let target = Target {
            tracker,
            url: trimmed.to_owned(),
            project: project.to_owned(),
            issue_type: None,
            fields: Vec::new(),
            site: None,
        };
        target.checked()
    }

    fn checked(self) -> Result<Target, TicketError> {
        let word = |part: &str| {
            let plain = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_' | b'.');
            !part.is_empty()
                && part.len() <= 100
                && !part.starts_with('.')
                && part.bytes().all(plain)
        };
        let (right, form) = match self.tracker {
            Tracker::Jira => (word(&self.project), "its key, such as KAFKA"),
            Tracker::Github | Tracker::Gitea => {
                let parts: Vec<&str> = self.project.split('/').collect();
                (parts.len() == 2 && parts.into_iter().all(word), "owner/repository")
            }
        };
        if right {
            return Ok(self);
        }
        Err(TicketError::BadProject { project: self.project, tracker: self.tracker, form })
    }

    /// The tracker.
    pub fn tracker(&self) -> Tracker {
        self.tracker
    }

    /// The tracker's address.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// The project.
    pub fn project(&self) -> &str {
        &self.project
    }

    /// With the type of Jira's issues, by name or id, and their further fields. The default type is Bug.
    ///
    /// # Errors
    /// [`TicketError::NotJira`], or [`TicketError::BadField`] for a field that is given twice.
    pub fn with_fields(
        self,
        issue_type: Option<&str>,
        fields: &[Field],
    ) -> Result<Target, TicketError> {
        let issue_type = issue_type.filter(|name| !name.is_empty()).map(str::to_owned);
        if self.tracker != Tracker::Jira && (issue_type.is_some() || !fields.is_empty()) {
            return Err(TicketError::NotJira(self.tracker));
        }
        let mut names = BTreeSet::new();
        if let Some(twice) = fields.iter().find(|field| !names.insert(field.name.clone())) {
            let why = "it is given twice; separate the names in a list by commas";
            return Err(TicketError::BadField { name: twice.name.clone(), why });
        }
        Ok(Target { issue_type, fields: fields.to_vec(), ..self })
    }

    /// The type of Jira's issues, if one was given.
    pub fn issue_type(&self) -> Option<&str> {
        self.issue_type.as_deref()
    }

    /// Their further fields.
    pub fn fields(&self) -> &[Field] {
        &self.fields
    }

    /// Where to ask for Jira's own address, if `url` is that of Atlassian's gateway, which serves no pages.
    pub fn server_info_url(&self) -> Option<String> {
        (self.tracker == Tracker::Jira && self.url.contains("/ex/jira/"))
            .then(|| format!("{}/rest/api/2/serverInfo", self.url))
    }

    /// With links to the site that this answer of [`Target::server_info_url`] names. Requests still go to the gateway.
    pub fn with_site(&self, info: &Value) -> Option<Target> {
        let site = Target::new(self.tracker, info["baseUrl"].as_str()?, &self.project).ok()?;
        Some(Target { site: Some(site.url), ..self.clone() })
    }

    fn jira_issue(&self, ticket: &Ticket) -> Value {
        let issue_type = match self.issue_type().unwrap_or("Bug") {
            id if id.bytes().all(|b| b.is_ascii_digit()) => json!({"id": id}),
            name => json!({"name": name}),
        };
        let mut fields = json!({
            "project": {"key": self.project},
            "issuetype": issue_type,
            "summary": ticket.title,
            "description": ticket.body,
        });
        for Field { name, value } in &self.fields {
            fields[name] = value.clone();
        }
        json!({"fields": fields})
    }

    /// The request that creates the issue.
    pub fn create(&self, ticket: &Ticket) -> Request {
        let Target { url, project, .. } = self;
        let issue = json!({"title": ticket.title, "body": ticket.body});
        let (url, headers, body) = match self.tracker {
            Tracker::Github => (
                format!("{url}/repos/{project}/issues"),
                vec![
                    ("Accept", "application/vnd.github+json"),
                    ("X-GitHub-Api-Version", "2022-11-28"),
                ],
                issue,
            ),
            Tracker::Gitea => (
                format!("{url}/api/v1/repos/{project}/issues"),
                vec![("Accept", "application/json")],
                issue,
            ),
            Tracker::Jira => (
                format!("{url}/rest/api/2/issue"),
                vec![("Accept", "application/json")],
                self.jira_issue(ticket),
            ),
        };
        Request { method: "POST", url, headers, body: Body::Json(body) }
    }

    /// Parses the created issue from the tracker's response.
    ///
    /// # Errors
    /// [`TicketError::BadAnswer`].
    pub fn created(&self, answer: &Value) -> Result<Created, TicketError> {
        let found = match self.tracker {
            Tracker::Github | Tracker::Gitea => answer["number"].as_u64().and_then(|number| {
                let url = answer["html_url"].as_str()?.to_owned();
                Some(Created { id: number.to_string(), url })
            }),
            Tracker::Jira => answer["key"].as_str().map(|key| Created {
                id: key.to_owned(),
                url: format!("{}/browse/{key}", self.site.as_ref().unwrap_or(&self.url)),
            }),
        };
        let plain =
            |id: &str| id.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_'));
        found.filter(|created| plain(&created.id)).ok_or_else(|| TicketError::BadAnswer {
            tracker: self.tracker,
            answer: answer.to_string().chars().take(200).collect(),
        })
    }

    /// The request that attaches the bundle; `None` where the tracker's API has no attachments.
    pub fn attach(&self, created: &Created, bundle: &Bundle) -> Option<Request> {
        let Target { url, project, .. } = self;
        let id = &created.id;
        let (url, headers, field) = match self.tracker {
            Tracker::Github => return None,
            Tracker::Gitea => (
                format!("{url}/api/v1/repos/{project}/issues/{id}/assets"),
                vec![("Accept", "application/json")],
                "attachment",
            ),
            // Without this header Jira takes the request for a forged one.
            Tracker::Jira => (
                format!("{url}/rest/api/2/issue/{id}/attachments"),
                vec![("Accept", "application/json"), ("X-Atlassian-Token", "no-check")],
                "file",
            ),
        };
        let body =
            Body::File { field, name: bundle.file_name.clone(), bytes: bundle.bytes.clone() };
        Some(Request { method: "POST", url, headers, body })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_travel_encrypted_or_not_at_all() {
        let of = |url: &str| Target::new(Tracker::Gitea, url, "team/broker");
        for good in [
            "https://bugs.example/",
            "http://127.0.0.1:3000",
            "http://[::1]:80",
            "http://localhost",
        ] {
            assert!(of(good).is_ok(), "{good}");
        }
        for bad in [
            "bugs.example",
            "http://bugs.example",
            "http://127.0.0.1.example",
            "https://user:password@bugs.example",
            "https://bugs.example/?x=1",
            "https:///",
            "ftp://bugs.example",
        ] {
            assert!(matches!(of(bad), Err(TicketError::BadUrl { .. })), "{bad}");
        }
    }

    #[test]
    fn projects_cannot_lead_elsewhere() {
        for (tracker, good) in [(Tracker::Github, "team/broker.v2"), (Tracker::Jira, "KAFKA")] {
            assert!(Target::new(tracker, "https://x", good).is_ok(), "{good}");
        }
        for bad in ["team", "team/../admin", "a/b/c", "/b", "a/", "a b/c", "a/b?x"] {
            assert!(Target::new(Tracker::Github, "https://x", bad).is_err(), "{bad}");
        }
        assert!(Target::new(Tracker::Jira, "https://x", "a/b").is_err());
    }

    #[test]
    fn answers_that_name_no_issue_are_refused() {
        let target = Target::new(Tracker::Gitea, "https://x", "a/b").unwrap();
        let good = json!({"number": 7, "html_url": "https://x/a/b/issues/7"});
        assert_eq!(target.created(&good).unwrap().id, "7");
        for bad in [json!({}), json!([1]), json!({"number": "7"}), json!({"number": 7})] {
            assert!(target.created(&bad).is_err(), "{bad}");
        }
        let jira = Target::new(Tracker::Jira, "https://x/jira", "K").unwrap();
        assert_eq!(jira.created(&json!({"key": "K-1"})).unwrap().url, "https://x/jira/browse/K-1");
        assert!(jira.created(&json!({"key": "../K"})).is_err());
    }
}
