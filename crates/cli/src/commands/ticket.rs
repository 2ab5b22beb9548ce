//! `perjury ticket`: the report of a run in a bug tracker.

use crate::commands::evidence::{EvidenceArgs, mended, note_pseudonyms};
use crate::exit::{self, usage};
use crate::out_file::OutFile;
use crate::output;
use anyhow::{Context, Result, bail};
use perjury_evidence::ticket::{Body, Field, Request, Target, Ticket, Tracker, is_allowed};
use perjury_evidence::{Bundle, bundle, https};
use perjury_store::Triages;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;
use ureq::Agent;
use ureq::unversioned::multipart::{Form, Part};

/// A tracker that takes longer does not answer.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(60);
/// No answer of a tracker about an issue is longer.
const ANSWER_BYTES_MAX: u64 = 4 << 20;

/// Arguments of `perjury ticket`.
///
/// The token is taken from the environment alone: PERJURY_GITHUB_TOKEN, PERJURY_GITEA_TOKEN or PERJURY_JIRA_TOKEN, with
/// PERJURY_JIRA_USER for Jira's cloud.
#[derive(clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    what: EvidenceArgs,
    /// Kind of tracker: github, gitea (also for Forgejo), jira.
    #[arg(long)]
    tracker: Tracker,
    /// Address of the tracker. For GitHub, give the address of its API.
    #[arg(long)]
    url: String,
    /// Project for the issue: owner/repository, or a Jira project key.
    #[arg(long)]
    project: String,
    /// Type of the issue in Jira, by name or id [default: Bug].
    #[arg(long, value_name = "TYPE")]
    issue_type: Option<String>,
    /// Additional field for the issue in Jira, such as components=core,clients. Repeatable; the value is text or JSON.
    #[arg(long, value_name = "NAME=VALUE")]
    field: Vec<Field>,
    /// Address of the run's page, to which the ticket links.
    #[arg(long, value_name = "URL", value_parser = link)]
    link: Option<String>,
    /// Print the requests without the token, and send nothing.
    #[arg(long)]
    dry_run: bool,
    /// File a ticket even if the finding already has one.
    #[arg(long)]
    again: bool,
    /// Also write the evidence to this file. If the tracker cannot take attachments, the file is always written [default: RUN-ANOMALY.zip].
    #[arg(short = 'o', long = "out")]
    out: Option<PathBuf>,
}

/// An address that is no markup in any tracker.
fn link(text: &str) -> Result<String, String> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || ":/.-_%".contains(c);
    let is_web = ["https://", "http://"].iter().any(|scheme| text.starts_with(scheme));
    let why = "give an address such as https://host/path, without a user, a query or a fragment";
    (is_web && text.chars().all(is_plain)).then(|| text.to_owned()).ok_or_else(|| why.to_owned())
}

/// The token for a tracker, from the environment.
pub(super) fn token(tracker: Tracker) -> Result<String> {
    let variable = tracker.token_variable();
    let token = std::env::var(variable).ok().filter(|t| !t.trim().is_empty());
    token.ok_or_else(|| {
        usage(format!("set the environment variable {variable} to a token that may create issues"))
    })
}

pub(crate) fn run(args: &Args, quiet: bool) -> Result<ExitCode> {
    let target = Target::new(args.tracker, &args.url, &args.project);
    let target = target.and_then(|one| one.with_fields(args.issue_type.as_deref(), &args.field));
    let target = target.map_err(|e| usage(e.to_string()))?;
    let (out, dir) = (args.out.as_deref(), args.what.run_dir()?);
    let out = out.map(|path| args.what.out_file(path)).transpose()?;
    let (source, wanted, key) = args.what.read()?;
    let (subject, run) = (source.subject(), source.id().to_owned());
    let made = bundle(source, &wanted, key.as_ref()).map_err(mended)?;
    let subject = if is_allowed(&made) { subject.allowing() } else { subject };
    let triages = args.what.store()?.map(|store| Triages::of(&store));
    let signature = made.signature.clone();
    let finding = triages.as_ref().zip(signature.as_deref());
    if let Some((triages, signature)) = finding.filter(|_| !args.again)
        && let Some(url) = triages.ticket(&subject, signature)?
    {
        output::write(&url)?;
        if !quiet {
            eprintln!(
                "nothing was filed: the finding {signature} already has this ticket; --again files another"
            );
        }
        return Ok(ExitCode::from(exit::VALID));
    }
    note_pseudonyms(&made, &wanted, quiet);
    let mut ticket = Ticket::new(args.tracker, &made);
    ticket.body.extend(args.link.iter().map(|link| format!("\nThe whole report: {link}\n")));
    let create = target.create(&ticket);
    if args.dry_run {
        show_requests(&target, &create, &made)?;
        return Ok(ExitCode::from(exit::VALID));
    }
    let sender = Sender::new(args.tracker, &args.url)?;
    let target = sender.with_site(target);
    let file = out.map_or_else(|| args.what.out_file(Path::new(&made.file_name)), Ok);
    let path = args.out.clone().unwrap_or_else(|| made.file_name.clone().into());
    // Before the ticket, so that none names evidence that does not exist.
    let file = if args.out.is_some() || !args.tracker.takes_files() {
        let file = file?;
        file.write(&made.bytes).map(|()| Ok(file))?
    } else {
        file
    };
    let created = target.created(&sender.send(create)?)?;
    output::write(&created.url)?;
    // Before the upload, so that a second call files no duplicate even if that fails.
    let recorded = dir.map_or(Ok(()), |dir| dir.record_ticket(&created.url));
    let marked = finding
        .map(|(triages, name)| triages.mark_reported(&subject, name, &created.url, Some(run)));
    match target.attach(&created, &made).map(|attach| sender.send(attach)) {
        Some(Ok(_)) => {}
        Some(Err(error)) => return Err(error.context(unattached(&created.url, file, &made))),
        None if quiet => {}
        None => eprintln!(
            "GitHub's API does not accept attachments, so the evidence is in {}: drag it into a comment on the issue",
            path.display()
        ),
    }
    marked.transpose().with_context(|| {
        format!("the issue {} was created, but its finding is not marked as reported", created.url)
    })?;
    recorded.with_context(|| {
        format!("the issue {} was created, but its run is not protected from pruning", created.url)
    })?;
    if triages.is_none() && signature.is_some() && !quiet {
        eprintln!(
            "this ticket is not recorded in any store, so running the command again would file a duplicate; give --store with an existing directory to prevent that"
        );
    }
    Ok(ExitCode::from(exit::VALID))
}

/// Writes the evidence that the tracker refused, and says where it is.
fn unattached(issue: &str, file: Result<OutFile>, made: &Bundle) -> String {
    let now = match file.and_then(|file| file.write(&made.bytes).map(|()| file)) {
        Ok(file) => format!("attach {} yourself", file.path().display()),
        Err(error) => error.to_string(),
    };
    format!("the issue {issue} was created, but the evidence could not be attached ({now})")
}

/// Prints what a dry run would have sent.
fn show_requests(target: &Target, create: &Request, made: &Bundle) -> Result<()> {
    output::write(&shown(create, target.tracker()))?;
    let example = perjury_evidence::ticket::Created { id: "ISSUE".into(), url: String::new() };
    target
        .attach(&example, made)
        .map_or(Ok(()), |attach| output::write(&format!("\n{}", shown(&attach, target.tracker()))))
}

/// A request as text, with a placeholder for the token.
fn shown(request: &Request, tracker: Tracker) -> String {
    let token = format!("${}", tracker.token_variable());
    let (name, value) = match tracker {
        // Basic authorization would hide the placeholder.
        Tracker::Jira => ("Authorization", format!("Bearer {token}")),
        _ => tracker.authorization(None, &token),
    };
    let mut lines = vec![format!("{} {}", request.method, request.url), format!("{name}: {value}")];
    lines.extend(request.headers.iter().map(|(name, value)| format!("{name}: {value}")));
    match &request.body {
        Body::Json(value) => {
            lines.push("Content-Type: application/json".into());
            lines.push(String::new());
            lines.push(format!("{value:#}"));
        }
        Body::File { field, name, bytes } => {
            lines.push("Content-Type: multipart/form-data".into());
            lines.push(String::new());
            lines.push(format!("{field}=@{name} ({} bytes)", bytes.len()));
        }
    }
    lines.join("\n") + "\n"
}

/// Sends requests with the token.
struct Sender {
    tracker: Tracker,
    agent: Agent,
    authorization: (&'static str, String),
}

impl Sender {
    fn new(tracker: Tracker, url: &str) -> Result<Sender> {
        let token = token(tracker)?;
        let user = tracker.user_variable().and_then(|name| std::env::var(name).ok());
        let config = https::client(url.trim()).map_err(|why| usage(why.to_string()))?;
        let config = config.timeout_global(Some(ANSWER_TIME_MAX));
        let user = user.as_deref().filter(|u| !u.is_empty());
        Ok(Sender {
            tracker,
            agent: config.build().into(),
            authorization: tracker.authorization(user, token.trim()),
        })
    }

    /// Asks a gateway for the site behind it. A ticket with a poor link is better than none, so a failure is only noted.
    fn with_site(&self, target: Target) -> Target {
        let Some(url) = target.server_info_url() else { return target };
        let (name, value) = &self.authorization;
        let answer = self.agent.get(&url).header(*name, value).call();
        let text = answer.and_then(|mut answer| answer.body_mut().read_to_string());
        let info = text.ok().and_then(|text| text.parse::<Value>().ok());
        target.with_site(&info.unwrap_or_default()).unwrap_or_else(|| {
            output::to_stderr(&format!(
                "note    {url} names no site, so the link leads to the gateway"
            ));
            target
        })
    }

    /// The tracker's answer; anything but success is an error that quotes it.
    fn send(&self, request: Request) -> Result<Value> {
        let (name, value) = &self.authorization;
        let mut call = self.agent.post(&request.url).header(*name, value);
        for (name, value) in &request.headers {
            call = call.header(*name, *value);
        }
        let answer = match request.body {
            Body::Json(body) => {
                call.header("Content-Type", "application/json").send(body.to_string().as_bytes())
            }
            Body::File { field, name, bytes } => {
                let part = Part::bytes(&bytes).file_name(&name).mime_str("application/zip")?;
                call.send(Form::new().part(field, part))
            }
        };
        if let Some(why) = answer.as_ref().err().and_then(https::untrusted) {
            return Err(usage(format!("nothing was sent to {}: {why}", request.url)));
        }
        let mut answer = answer.with_context(|| {
            format!("{} does not answer: check --url, and whether the tracker runs", request.url)
        })?;
        let status = answer.status();
        let text = answer.body_mut().with_config().limit(ANSWER_BYTES_MAX).read_to_string();
        let text =
            text.with_context(|| format!("the response from {} cannot be read", request.url))?;
        if status.is_success() {
            return serde_json::from_str(&text)
                .with_context(|| format!("the response from {} is not JSON", request.url));
        }
        let plain = |c: char| if c.is_control() { ' ' } else { c };
        // Some servers quote the credentials that they refuse.
        let text =
            text.replace(value.rsplit(' ').next().unwrap_or(value), perjury_secrets::REMOVED);
        let begin: String = text.chars().map(plain).take(300).collect();
        let hint = match status.as_u16() {
            301..=308 => "; redirects are not followed, so give the final address",
            400 if self.tracker == Tracker::Jira => {
                "; give what the project requires with --issue-type and --field (for a server, --tracker-issue-type and --tracker-field)"
            }
            401 | 403 => "; the token is not valid there or may not create issues",
            404 => "; check --url and --project, and whether the token may see the project",
            _ => "",
        };
        let answered = format!("{} answered {status}{hint}: {begin}", request.url);
        if status.is_client_error() || status.is_redirection() {
            return Err(usage(answered));
        }
        bail!(answered)
    }
}
