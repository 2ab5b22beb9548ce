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
