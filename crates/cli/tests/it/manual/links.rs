//! Every relative link in the repository's Markdown leads to a file, and to a heading if it names one.

use super::root;
use crate::support::{ended, stderr, stdout};
use pulldown_cmark::{Event, LinkType, Options, Parser, Tag, TagEnd};
use std::collections::BTreeSet;
use std::fs::read_to_string;
use std::path::{Path, PathBuf};
use std::process::Command;

fn events(markdown: &str) -> Parser<'_> {
    Parser::new_ext(markdown, Options::ENABLE_TABLES)
}

/// The targets of links and images, other than URLs.
fn targets(markdown: &str) -> Vec<String> {
    let all = events(markdown).filter_map(|event| match event {
        Event::Start(Tag::Link { link_type: LinkType::Email, .. }) => None,
        Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => Some(dest_url),
        _ => None,
    });
    all.filter(|target| url::Url::parse(target).is_err()).map(|t| t.into_string()).collect()
}

/// The anchors that GitHub gives to headings: lower case, hyphens for spaces, no punctuation, and a number if one is taken.
fn anchors(markdown: &str) -> BTreeSet<String> {
    let (mut anchors, mut text) = (BTreeSet::new(), String::new());
    for event in events(markdown) {
        match event {
            Event::Start(Tag::Heading { .. }) => text.clear(),
            Event::Text(more) | Event::Code(more) => text.push_str(&more),
            Event::End(TagEnd::Heading(_)) => {
                let mut plain = text.to_lowercase().replace(' ', "-");
                plain.retain(|c| c.is_alphanumeric() || c == '-' || c == '_');
                let (mut anchor, mut repeats) = (plain.clone(), 0);
                while !anchors.insert(anchor) {
                    repeats += 1;
                    anchor = format!("{plain}-{repeats}");
                }
            }
            _ => {}
        }
    }
    anchors
}

/// The targets in this file that lead to none of `files`, to no directory above one, or to no heading.
fn broken(file: &Path, files: &[PathBuf]) -> Vec<String> {
    let resolves = |target: &str| {
        let (path, anchor) = target.split_once('#').unwrap_or((target, ""));
        let path = if path.is_empty() { file.to_owned() } else { file.with_file_name(path) };
        let Ok(path) = path.canonicalize() else { return false };
        let has_anchor = || read_to_string(&path).is_ok_and(|text| anchors(&text).contains(anchor));
        files.iter().any(|file| file.starts_with(&path)) && (anchor.is_empty() || has_anchor())
    };
    let all = targets(&read_to_string(file).unwrap()).into_iter();
    all.filter(|target| target.starts_with('/') || !resolves(target)).collect()
}

#[test]
fn every_link_resolves() {
    let list = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
    let listed = ended(Command::new("git").args(list).current_dir(root()));
    let root = root();
    let files: Vec<PathBuf> =
        stdout(&listed).split_terminator('\0').map(|f| root.join(f)).collect();
    assert!(files.contains(&root.join("README.md")), "{}", stderr(&listed));
    let pages =
        files.iter().filter(|file| file.extension().is_some_and(|e| e == "md") && file.exists());
    let found = pages.map(|page| (page, broken(page, &files)));
    let found: Vec<_> = found.filter(|(_, targets)| !targets.is_empty()).collect();
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn the_manual_lists_every_page_and_the_readme_every_guide() {
    let manual = root().join("web/manual");
    let names =
        manual.read_dir().unwrap().map(|file| file.unwrap().file_name().into_string().unwrap());
    let pages: Vec<String> =
        names.filter(|name| name.ends_with(".md") && name != "README.md").collect();
    let contents = read_to_string(manual.join("README.md")).unwrap();
    let guides = targets(contents.split_once("## Reference").unwrap().0);
    let guides = Vec::from_iter(pages.iter().filter(|page| guides.contains(*page)).cloned());
    assert!(!guides.is_empty());
    for (folder, prefix, pages) in [(manual, "", pages), (root(), "web/manual/", guides)] {
        let linked = targets(&read_to_string(folder.join("README.md")).unwrap());
        let missing = pages.iter().find(|page| !linked.contains(&format!("{prefix}{page}")));
        assert_eq!(missing, None, "in the README of {}", folder.display());
    }
}

#[test]
fn missing_files_and_headings_are_found() {
    let dir = tempfile::tempdir().unwrap();
    let [page, ignored] =
        ["a.md", "ignored.md"].map(|f| dir.path().canonicalize().unwrap().join(f));
    let text = "# Run `a_b`, now\n## Twice\n## Twice\n\
        [](#run-a_b-now) [](a.md#twice-1) [](.) [](https://example.org/#x) `[](code.md)`\n\
        [](#twice-2) [](b.md) ![](c.png) [](ignored.md) [](/)\n";
    std::fs::write(&page, text).unwrap();
    std::fs::write(ignored, "").unwrap();
    let found = broken(&page, std::slice::from_ref(&page));
    assert_eq!(found, ["#twice-2", "b.md", "c.png", "ignored.md", "/"]);
}
