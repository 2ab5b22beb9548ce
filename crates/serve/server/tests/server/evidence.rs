//! Downloads of a run.

use crate::support::{RUN, Served};
use axum::http::StatusCode;

#[tokio::test]
async fn what_cannot_be_had_says_what_to_ask_for() {
    let served = Served::with_runs();
    for (part, status) in [
        ("/evidence?redact=names", StatusCode::BAD_REQUEST),
        ("/report.html?anomaly=G2", StatusCode::UNPROCESSABLE_ENTITY),
        ("/ticket?flavor=trac", StatusCode::BAD_REQUEST),
        ("/markdown?flavor=trac", StatusCode::BAD_REQUEST),
    ] {
        let answer = served.get(&format!("{RUN}{part}")).await;
        assert_eq!(answer.status, status, "{part}");
        answer.error();
    }
    for (flavor, begin) in [("github", "## "), ("jira", "h2. ")] {
        let ticket = served.ok(&format!("{RUN}/ticket?flavor={flavor}")).await;
        let [title, text] = ["title", "text"].map(|part| ticket[part].as_str().unwrap());
        assert!(text.starts_with(begin) && text.lines().count() <= 60, "{text}");
        assert!(title.chars().count() <= 80 && !title.is_empty(), "{title}");
        assert!(text.contains("perjury verify ") && !text.contains("Attached"), "{text}");
    }
}

#[tokio::test]
async fn the_deprecated_route_markdown_is_the_text_of_the_ticket() {
    let served = Served::with_runs();
    for query in ["", "?flavor=jira"] {
        let ticket = served.ok(&format!("{RUN}/ticket{query}")).await;
        let answer = served.get(&format!("{RUN}/markdown{query}")).await;
        assert_eq!(answer.header("content-type"), "text/plain; charset=utf-8");
        assert_eq!(String::from_utf8(answer.bytes).unwrap(), ticket["text"]);
    }
    let paths = &perjury_server::openapi().unwrap()["paths"];
    assert_eq!(paths["/api/v1/runs/{name}/{time}/markdown"]["get"]["deprecated"], true);
}
