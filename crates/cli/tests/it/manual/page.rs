//! What a page tells its reader to save and to type, and what it says will happen.

use pulldown_cmark::{CodeBlockKind, Event, Options, Parser, Tag, TagEnd};
use regex::Regex;

/// What a command prints once it serves pages, which it does until it is ended.
pub(super) const SERVING: &str = "(Ctrl-C ends it)";

#[derive(Debug, Default)]
pub(super) struct Page {
    pub(super) steps: Vec<Step>,
}

#[derive(Debug, PartialEq)]
pub(super) enum Step {
    Save { name: String, text: String },
    Type(Typed),
}

/// A command with the exit code and the output that the page shows.
#[derive(Debug, PartialEq)]
pub(super) struct Typed {
    pub(super) line: String,
    pub(super) code: i32,
    shown: String,
}

impl Page {
    pub(super) fn parse(markdown: &str) -> Page {
        let saved_as = Regex::new(r"\sas\s+`([^`]+)`:\s*$").unwrap();
        let mut page = Page::default();
        let mut events = Parser::new_ext(markdown, Options::ENABLE_TABLES).into_offset_iter();
        while let Some((event, place)) = events.next() {
            let Event::Start(Tag::CodeBlock(kind)) = event else { continue };
            let mut text = String::new();
            for (event, _) in events.by_ref() {
                let Event::Text(more) = event else {
                    assert_eq!(event, Event::End(TagEnd::CodeBlock));
                    break;
                };
                text.push_str(&more);
            }
            match saved_as.captures(&markdown[..place.start]) {
                Some(name) => page.steps.push(Step::Save { name: name[1].into(), text }),
                None => page.steps.extend(commands(&kind, &text).map(Step::Type)),
            }
        }
        page
    }
}

/// The commands that sentences name, often in part.
pub(super) fn mentions(markdown: &str) -> Vec<String> {
    let all = Parser::new_ext(markdown, Options::ENABLE_TABLES).filter_map(|event| match event {
        Event::Code(code) if code.starts_with("perjury ") => Some(code.into_string()),
        _ => None,
    });
    all.collect()
}

/// The commands of a block that is not a file. Blocks of other kinds are refused, since they might hide commands.
fn commands(kind: &CodeBlockKind, block: &str) -> impl Iterator<Item = Typed> + use<> {
    let mut all: Vec<Typed> = Vec::new();
    match kind {
        CodeBlockKind::Fenced(language) if &**language == "console" => {
            for line in block.replace("\\\n", "").lines() {
                match line.strip_prefix("$ ") {
                    Some(command) => all.push(Typed::new(command)),
                    None => all.last_mut().unwrap().shown += &format!("{line}\n"),
                }
            }
        }
        CodeBlockKind::Fenced(language) if &**language == "yaml" => {
            all.extend(block.lines().filter_map(|l| Some(Typed::new(l.split_once(" run: ")?.1))));
        }
        // A ticket is shown as it was written once. Its commands are about that run.
        CodeBlockKind::Fenced(language) if &**language == "markdown" => {}
        _ => panic!("this block is neither a file nor commands that can be run:\n{block}"),
    }
    all.into_iter()
}

/// Text without its layout and its numbers, both of which vary.
fn shape(text: &str) -> String {
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    Regex::new("[0-9]+([.,][0-9]+)*").unwrap().replace_all(&words, "N").into_owned()
}

impl Typed {
    fn new(command: &str) -> Typed {
        let (line, code) = command.split_once("# exit code ").unwrap_or((command, "0"));
        Typed { line: line.trim().into(), code: code.parse().unwrap(), shown: String::new() }
    }

    pub(super) fn serves(&self) -> bool {
        self.shown.contains(SERVING)
    }

    pub(super) fn attaches(&self) -> bool {
        self.line.contains("$BOOTSTRAP")
    }

    pub(super) fn starts_kafka(&self) -> bool {
        self.line.contains("--cluster kafka")
    }

    pub(super) fn needs_cluster(&self) -> bool {
        let starts = ["perjury demo", "perjury run ", "perjury app ", "perjury campaign run "];
        let command =
            self.line.strip_prefix("PERJURY_CLUSTERS=").and_then(|rest| rest.split_once(' '));
        let command = command.map_or(self.line.as_str(), |(_, command)| command);
        self.attaches() || starts.iter().any(|start| command.starts_with(start))
    }

    /// How an exit code and output differ from the page's. A command that was still running has no exit code.
    pub(super) fn agrees_with(&self, code: Option<i32>, output: &str) -> Result<(), String> {
        let expected = (!self.serves()).then_some(self.code);
        if code != expected {
            return Err(format!("ended with {code:?} instead of {expected:?}"));
        }
        let output = shape(output);
        let mut rest = output.as_str();
        for part in self.shown.split('…').map(shape) {
            rest = rest.split_once(&part).ok_or_else(|| format!("does not print {part:?}"))?.1;
        }
        Ok(())
    }
}

#[test]
fn a_page_has_files_commands_and_mentions() {
    let text = "Save `perjury runs` as\n`a.toml`:\n\n```toml\nx = 1\n```\n\n```console\n$ one \\\ntwo  # exit code 2\nout\n$ three\n```\n\n\
         ```yaml\n  - run: four\n```\n";
    let page = Page::parse(text);
    let saved = Step::Save { name: "a.toml".into(), text: "x = 1\n".into() };
    let first = Typed { line: "one two".into(), code: 2, shown: "out\n".into() };
    let typed = [first, Typed::new("three"), Typed::new("four")].map(Step::Type);
    assert_eq!((&page.steps[0], &page.steps[1..]), (&saved, &typed[..]));
    assert_eq!(mentions(text), ["perjury runs"]);
}

#[test]
fn only_numbers_layout_and_omissions_may_differ() {
    let typed = Typed {
        shown: "INVALID · 1,200 lost\n…\nin 2 s".into(),
        ..Typed::new("x # exit code 1")
    };
    assert_eq!(typed.agrees_with(Some(1), "seed 7\nINVALID · 3\n  lost by 4 in 0.5 s\n"), Ok(()));
    for (code, output) in [
        (Some(0), "INVALID · 3 lost in 2 s"),
        (None, "INVALID · 3 lost in 2 s"),
        (Some(1), "VALID · 3 lost in 2 s"),
        (Some(1), "INVALID · none lost in 2 s"),
        (Some(1), "in 2 s INVALID · 3 lost"),
    ] {
        assert!(typed.agrees_with(code, output).is_err(), "{code:?} {output}");
    }
}
