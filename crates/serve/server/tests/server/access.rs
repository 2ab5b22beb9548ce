//! Signing in, share links, and cross-site requests.

use crate::support::{Answer, RUN, Served};
use axum::body::{Body, to_bytes};
use axum::http::{Request, StatusCode};
use perjury_server::Role;
use serde_json::{Value, json};
use std::time::Duration;
use tower::ServiceExt;

async fn post(served: &Served, path: &str, headers: &[(&str, &str)], body: Value) -> Answer {
    let mut request = Request::post(path);
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    served.send(request.body(Body::from(body.to_string())).unwrap()).await
}

async fn get_with(served: &Served, path: &str, cookie: &str) -> Answer {
    let request = Request::get(path).header("cookie", cookie);
    served.send(request.body(Body::empty()).unwrap()).await
}

/// The cookie of an answer as a browser sends it back.
fn cookie(answer: &Answer) -> String {
    let set = answer.header("set-cookie");
    assert!(set.contains("HttpOnly") && set.contains("SameSite=Lax"), "{set}");
    set.split(';').next().unwrap().to_owned()
}

#[tokio::test]
async fn a_server_without_tokens_is_open_to_its_machine_but_not_to_other_pages_or_proxies() {
    let served = Served::with_runs();
    let session = served.ok("/api/v1/session").await;
    assert_eq!((&session["open"], &session["role"]), (&json!(true), &json!("admin")));
    let plan = json!({"toml": "name = \"a\""});
    assert_eq!(
        post(&served, "/api/v1/plans/validate", &[], plan.clone()).await.status,
        StatusCode::OK
    );
    // A browser says where a request comes from; only our own pages know the token.
    let foreign = [("origin", "http://elsewhere.example")];
    let refused = post(&served, "/api/v1/plans/validate", &foreign, plan.clone()).await;
    assert_eq!((refused.status, refused.error()), (StatusCode::FORBIDDEN, "csrf".into()));
    let csrf = session["csrf"].as_str().unwrap();
    let own = [("origin", "http://127.0.0.1:8080"), ("x-csrf-token", csrf)];
    assert_eq!(
        post(&served, "/api/v1/plans/validate", &own, plan.clone()).await.status,
        StatusCode::OK
    );
    // A request that a proxy forwards may come from anywhere.
    for proxy in [("x-forwarded-for", "192.0.2.7"), ("forwarded", "for=192.0.2.7")] {
        let passed_on = post(&served, "/api/v1/plans/validate", &[proxy], plan.clone()).await;
        assert_eq!(passed_on.status, StatusCode::UNAUTHORIZED, "{proxy:?}");
    }
}

#[tokio::test]
async fn nobody_is_let_in_without_a_token_and_the_last_one_opens_nothing_when_it_goes() {
    let served = Served::closed();
    for _ in 0..2 {
        let answer = served.get("/api/v1/runs").await;
        let expected = (StatusCode::UNAUTHORIZED, "unauthorized".into());
        assert_eq!((answer.status, answer.error()), expected);
        let hint = answer.json()["error"]["hint"].as_str().unwrap().to_owned();
        assert!(hint.contains("perjury token create"), "{hint}");
        assert_eq!(served.ok("/api/v1/session").await["open"], false);
        served.token(Role::Admin);
        served.revoke(Role::Admin);
    }
}

#[tokio::test]
async fn a_link_with_a_token_signs_in_and_leads_to_an_address_without_it() {
    let served = Served::closed();
    let token = served.token(Role::Admin);
    let entered = served.get(&format!("/login?token={token}")).await;
    assert_eq!((entered.status, entered.header("location")), (StatusCode::SEE_OTHER, "/"));
    assert_eq!(get_with(&served, "/api/v1/runs", &cookie(&entered)).await.status, StatusCode::OK);
    let wrong = served.get("/login?token=perjury_no").await;
    assert_eq!((wrong.status, wrong.header("set-cookie")), (StatusCode::FORBIDDEN, ""));
    assert_eq!(served.get("/login?next=%2F").await.status, StatusCode::OK);
}

#[tokio::test]
async fn a_session_ends_with_its_token_and_when_its_bearer_signs_out() {
    let served = Served::closed();
    let sign_in = async |role: Role| {
        let token = served.token(role);
        cookie(&post(&served, "/api/v1/session", &[], json!({"token": token})).await)
    };
    let seen = async |session: &str| get_with(&served, "/api/v1/runs", session).await.status;
    let session = sign_in(Role::Admin).await;
    assert_eq!(seen(&session).await, StatusCode::OK);
    // Another token of the same name inherits nothing.
    served.revoke(Role::Admin);
    let next = sign_in(Role::Admin).await;
    assert_eq!(seen(&session).await, StatusCode::UNAUTHORIZED);
    assert_eq!(seen(&next).await, StatusCode::OK);
    let out = Request::delete("/api/v1/session").header("cookie", &next);
    assert_eq!(served.send(out.body(Body::empty()).unwrap()).await.status, StatusCode::NO_CONTENT);
    assert_eq!(seen(&next).await, StatusCode::UNAUTHORIZED);
}

#[tokio::test]
async fn a_browser_signs_in_with_a_token_and_writes_with_a_second_one() {
    let served = Served::closed();
    let token = served.token(Role::Run);
    let wrong = post(&served, "/api/v1/session", &[], json!({"token": "perjury_no"})).await;
    assert_eq!((wrong.status, wrong.error()), (StatusCode::UNAUTHORIZED, "wrong-token".into()));
    let login = post(&served, "/api/v1/session", &[], json!({"token": token})).await;
    assert_eq!((login.status, &login.json()["role"]), (StatusCode::OK, &json!("run")));
    let session = cookie(&login);
    assert_eq!(get_with(&served, "/api/v1/runs", &session).await.status, StatusCode::OK);
    let csrf = get_with(&served, "/api/v1/session", &session).await.json()["csrf"].clone();
    let plan = json!({"toml": "name = \"a\""});
    let without =
        post(&served, "/api/v1/plans/validate", &[("cookie", &session)], plan.clone()).await;
    assert_eq!(without.status, StatusCode::FORBIDDEN);
    let both = [("cookie", session.as_str()), ("x-csrf-token", csrf.as_str().unwrap())];
    assert_eq!(post(&served, "/api/v1/plans/validate", &both, plan).await.status, StatusCode::OK);
    // A modified session is invalid.
    let changed = format!("{session}0");
    assert_eq!(get_with(&served, "/api/v1/runs", &changed).await.status, StatusCode::UNAUTHORIZED);
}

#[tokio::test]
async fn a_share_link_shows_its_run_to_a_stranger_and_nothing_else() {
    let served = Served::closed();
    let token = format!("Bearer {}", served.token(Role::Run));
    let path = format!("{RUN}/share");
    let made = post(&served, &path, &[("authorization", &token)], json!({"hours": 1})).await;
    assert_eq!(made.status, StatusCode::OK, "{}", made.json());
    let url = made.json()["url"].as_str().unwrap().to_owned();
    let opened = served.get(&url).await;
    assert_eq!(opened.status, StatusCode::SEE_OTHER);
    assert_eq!(opened.header("location"), "/runs/lost/20261123T120431.207Z");
    let session = cookie(&opened);
    for seen in [RUN.to_owned(), format!("{RUN}/timeline"), "/api/v1/glossary".into()] {
        assert_eq!(get_with(&served, &seen, &session).await.status, StatusCode::OK, "{seen}");
    }
    for hidden in
        ["/api/v1/runs", "/api/v1/campaigns", "/api/v1/runs/clean/20261121T000000.000Z", "/metrics"]
    {
        assert_eq!(
            get_with(&served, hidden, &session).await.status,
            StatusCode::FORBIDDEN,
            "{hidden}"
        );
    }
    let expired = post(&served, &path, &[("authorization", &token)], json!({"hours": 0})).await;
    assert_eq!(expired.status, StatusCode::BAD_REQUEST);
    let forged = format!("{url}0");
    let refused = served.get(&forged).await;
    assert_eq!((refused.status, refused.error()), (StatusCode::FORBIDDEN, "bad-link".into()));
    // A browser that opens it gets a page with the explanation.
    let page = Request::get(&forged).header("accept", "text/html,application/xhtml+xml");
    let page = served.send(page.body(Body::empty()).unwrap()).await;
    assert_eq!(page.status, StatusCode::FORBIDDEN);
    assert!(page.header("content-type").starts_with("text/html"));
    assert_eq!(page.header("set-cookie"), "");
}

/// The checker of these tests makes no evidence, and so no copy with pseudonyms.
#[tokio::test]
async fn a_share_link_never_falls_back_to_the_originals_of_a_foreign_history() {
    let served = Served::closed();
    let header = json!({"perjury": "history", "format": "1.0"});
    let place = served.place("uploaded/20261124T000000.000Z");
    std::fs::write(place.join("history.jsonl"), format!("{header}\n")).unwrap();
    let run = "/api/v1/runs/uploaded/20261124T000000.000Z";
    let token = format!("Bearer {}", served.token(Role::Run));
    let auth = [("authorization", token.as_str())];
    let made = post(&served, &format!("{run}/share"), &auth, json!({"hours": 1})).await;
    let session = cookie(&served.get(made.json()["url"].as_str().unwrap()).await);
    for part in ["", "/operations", "/timeline", "/files/history.jsonl"] {
        let answer = get_with(&served, &format!("{run}{part}"), &session).await;
        assert_eq!((answer.status, answer.error()), (StatusCode::FORBIDDEN, "only-shared".into()));
    }
}

#[tokio::test]
async fn a_share_link_is_listed_can_be_revoked_and_ends_with_the_token_that_made_it() {
    let served = Served::closed();
    let bearer = format!("Bearer {}", served.token(Role::Run));
    let auth = [("authorization", bearer.as_str())];
    let path = format!("{RUN}/share");
    let open = async || {
        let made = post(&served, &path, &auth, json!({"hours": 1})).await;
        assert_eq!(made.status, StatusCode::OK, "{}", made.json());
        let url = made.json()["url"].as_str().unwrap().to_owned();
        let session = cookie(&served.get(&url).await);
        assert_eq!(get_with(&served, RUN, &session).await.status, StatusCode::OK);
        (url, session)
    };
    let (first, second) = (open().await, open().await);
    let ask = |method: &str, path: &str| {
        let request = Request::builder().method(method).uri(path).header(auth[0].0, auth[0].1);
        served.send(request.body(Body::empty()).unwrap())
    };
    let listed = ask("GET", &path).await.json();
    let names: Vec<&str> =
        listed["links"].as_array().unwrap().iter().map(|l| l["name"].as_str().unwrap()).collect();
    assert_eq!(names.len(), 2);
    let revoked = ask("DELETE", &format!("{path}/{}", names[0])).await;
    assert_eq!(revoked.status, StatusCode::NO_CONTENT);
    let works = async |(url, session): &(String, String)| {
        let opened = served.get(url).await.status == StatusCode::SEE_OTHER;
        let seen = get_with(&served, RUN, session).await.status == StatusCode::OK;
        assert_eq!(opened, seen, "the link and its session");
        seen
    };
    assert!(!works(&first).await && works(&second).await);
    served.revoke(Role::Run);
    assert!(!works(&second).await);
}

#[tokio::test]
async fn who_guesses_tokens_waits_and_keeps_nobody_out() {
    let served = Served::closed();
    let token = served.token(Role::Read);
    let mut refused = 0;
    for _ in 0..40 {
        let answer = post(&served, "/api/v1/session", &[], json!({"token": "x"})).await;
        if answer.status == StatusCode::TOO_MANY_REQUESTS {
            assert_eq!(answer.headers["retry-after"], "2");
            refused += 1;
        }
    }
    assert!(refused > 0);
    let right = post(&served, "/api/v1/session", &[], json!({"token": token})).await;
    assert_eq!(right.status, StatusCode::OK);
}

#[tokio::test]
async fn a_wrong_token_in_a_header_is_called_wrong_and_counts_as_a_guess() {
    let served = Served::closed();
    let with = async |token: &str| {
        let request =
            Request::get("/api/v1/runs").header("authorization", format!("Bearer {token}"));
        served.send(request.body(Body::empty()).unwrap()).await
    };
    assert_eq!(with("perjury_no").await.error(), "wrong-token");
    let mut refused = 0;
    for _ in 0..100 {
        refused += usize::from(with("perjury_no").await.status == StatusCode::TOO_MANY_REQUESTS);
    }
    assert!(refused > 0);
    assert_eq!(with(&served.token(Role::Read)).await.status, StatusCode::OK);
}

#[tokio::test]
async fn a_session_that_began_over_tls_is_sent_only_over_tls() {
    let served = Served::closed();
    let login = json!({"token": served.token(Role::Read)});
    for (scheme, is_secure) in [("https", true), ("http", false)] {
        let answer =
            post(&served, "/api/v1/session", &[("x-forwarded-proto", scheme)], login.clone()).await;
        assert_eq!(answer.header("set-cookie").ends_with("; Secure"), is_secure);
    }
}

#[tokio::test]
async fn events_end_with_the_session_and_with_the_token_of_who_watches() {
    let served = Served::closed();
    let token = served.token(Role::Read);
    let session = cookie(&post(&served, "/api/v1/session", &[], json!({"token": token})).await);
    let watch = async |name: &str, value: &str| {
        let request = Request::get("/api/v1/events").header(name, value);
        let answer =
            served.app.clone().oneshot(request.body(Body::empty()).unwrap()).await.unwrap();
        assert_eq!(answer.status(), StatusCode::OK);
        answer.into_body()
    };
    let by_session = tokio::spawn(to_bytes(watch("cookie", &session).await, 1 << 20));
    let by_token =
        tokio::spawn(to_bytes(watch("authorization", &format!("Bearer {token}")).await, 1 << 20));
    let soon = Duration::from_secs(20);
    let out = Request::delete("/api/v1/session").header("cookie", &session);
    assert_eq!(served.status(out.body(Body::empty()).unwrap()).await, StatusCode::NO_CONTENT);
    assert!(tokio::time::timeout(soon, by_session).await.is_ok(), "after signing out");
    assert!(!by_token.is_finished());
    served.revoke(Role::Read);
    assert!(tokio::time::timeout(soon, by_token).await.is_ok(), "after revoking");
}
