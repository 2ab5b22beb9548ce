//! The one-file report: a page with its data inside.

use serde_json::Value;

/// What comes before and after the data.
const BEGIN: &str = "<script type=\"application/json\" id=\"perjury-data\">";
const END: &str = "</script>";

/// A page cut at its data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PageParts<'a> {
    pub(crate) before: &'a str,
    pub(crate) data: &'a str,
    pub(crate) after: &'a str,
}

/// Cuts a page at its data; `None` when it has no place for any.
pub(crate) fn cut(page: &str) -> Option<PageParts<'_>> {
    let begin = page.find(BEGIN)? + BEGIN.len();
    let end = begin + page[begin..].find(END)?;
    Some(PageParts { before: &page[..begin], data: &page[begin..end], after: &page[end..] })
}

/// Whether this looks like a one-file report at all, whatever happened to it since.
pub(crate) fn looks_like_one(page: &str) -> bool {
    page.contains("perjury-data") || page.contains(crate::data::SCHEMA)
}

/// JSON as it is inside a page: on one line, and nothing in it can end the element.
pub(crate) fn inside(value: &Value) -> String {
    value.to_string().replace('<', "\\u003c")
}

/// The one-file page around other data that it can show, such as scorecards.
#[must_use]
pub fn page_with(data: &Value) -> Option<String> {
    cut(perjury_pages::REPORT).map(|parts| [parts.before, &inside(data), parts.after].concat())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn data_cannot_end_its_element() {
        let text = inside(&json!({"line": "</script><script>alert(1)"}));
        assert!(!text.contains('<'));
        assert_eq!(
            serde_json::from_str::<Value>(&text).unwrap()["line"],
            "</script><script>alert(1)"
        );
    }

    #[test]
    fn the_embedded_page_has_a_place_for_data() {
        let page = perjury_pages::REPORT;
        let parts = cut(page).unwrap();
        assert_eq!(parts.data, "null");
        assert_eq!(page, [parts.before, parts.data, parts.after].concat());
    }
}
