//! Whether a driver follows the protocol: its requests on a healthy cluster, where each has one right answer.

use super::ClientDriver;
use crate::client::{Client, Setup, Transactional};
use crate::member::Member;
use crate::plan::{ClientSettings, WorkerPlan};
use crate::seam::Polled;
use perjury_history::{IsolationLevel, OpError, Scalar};
use std::fmt::Debug;
use std::time::Duration;
use tokio::time::Instant;

const LIMIT: Duration = Duration::from_secs(30);
const WAIT: Duration = Duration::from_millis(100);

type Checked = Result<(), String>;

/// Tries a driver on partition 0 of the plan's topic, which must be empty. Returns the parts of the protocol that it has shown.
///
/// # Errors
/// The first request that went wrong, and how.
pub async fn conformance(
    driver: &ClientDriver,
    bootstrap: &str,
    plan: &WorkerPlan,
) -> Result<Vec<&'static str>, String> {
    let usual = ClientSettings {
        isolation_level: if driver.offer.has("read-committed") {
            IsolationLevel::ReadCommitted
        } else {
            IsolationLevel::ReadUncommitted
        },
        idempotence: plan.client.idempotence && driver.offer.has("idempotence"),
        ..ClientSettings::default()
    };
    let settings = &ClientSettings {
        properties: plan.client.properties.clone(),
        library: plan.client.library.clone(),
        ..usual
    };
    let setup = Setup { bootstrap, topic: &plan.topic, settings, transactional: None };
    let all = async {
        basics(driver, setup).await?;
        if driver.offer.has("groups") {
            groups(driver, setup).await?;
        }
        let transacts = driver.offer.has("transactions") && settings.idempotence;
        if transacts {
            transactions(driver, setup).await?;
        }
        let parts =
            [("assign", "polls"), ("offset-queries", "offset queries"), ("groups", "groups")];
        let shown = parts
            .into_iter()
            .filter(|(feature, _)| driver.offer.has(feature))
            .map(|(_, part)| part);
        Ok(["sends"].into_iter().chain(shown).chain(transacts.then_some("transactions")).collect())
    };
    let checked = all.await;
    driver.health().map_err(|error| error.to_string()).and(checked)
}

fn expect<T: PartialEq + Debug>(
    request: &str,
    got: Result<T, impl Into<OpError>>,
    wanted: T,
) -> Checked {
    match got.map_err(Into::into) {
        Ok(got) if got == wanted => Ok(()),
        Ok(got) => Err(format!("{request} gave {got:?} instead of {wanted:?}")),
        Err(OpError { code, message }) => Err(format!("{request} failed with {code}: {message}")),
    }
}

fn open(driver: &ClientDriver, setup: Setup<'_>) -> Result<Client, String> {
    Ok(Client::with(setup, Box::new(driver.pair(setup).map_err(|error| error.to_string())?)))
}

/// Each value is the offset that it must get.
async fn send(client: &mut Client, values: &[i64], tombstone: bool) -> Checked {
    let topic = client.topic().to_owned();
    let answers = client.enqueue(0, (&topic, 0), values, tombstone).answers(|| ()).await;
    let offsets = answers
        .into_iter()
        .map(|(answer, ())| answer.map(|offset| offset.unwrap_or(-1)))
        .collect::<Result<Vec<_>, _>>();
    expect(
        "send",
        offsets.map_err(|outcome| OpError { code: outcome.code, message: outcome.reason }),
        values.to_vec(),
    )
}

async fn read(request: &str, mut poll: impl AsyncFnMut() -> Polled, wanted: &[i64]) -> Checked {
    let (mut got, limit) = (Vec::new(), Instant::now() + LIMIT);
    while got.len() < wanted.len() && Instant::now() < limit {
        let Polled { records, lost, .. } = poll().await;
        expect(request, lost.map_or(Ok(()), Err), ())?;
        for record in records.into_values().flatten() {
            let is_whole =
                record.meta.is_some_and(|meta| meta.corrupt.is_none() && meta.ts.is_some());
            let offset =
                record.offset.filter(|offset| is_whole && record.value == Scalar::Int(*offset));
            got.push(offset.ok_or_else(|| {
                format!(
                    "{request} gave a record with a wrong offset, key, value, header or timestamp"
                )
            })?);
        }
    }
    expect(request, Ok::<_, OpError>(got), wanted.to_vec())
}

async fn basics(driver: &ClientDriver, setup: Setup<'_>) -> Checked {
    let mut client = open(driver, setup)?;
    send(&mut client, &[0, 1, 2], false).await?;
    send(&mut client, &[3], true).await?;
    if driver.offer.has("assign") {
        expect("assign", client.assign(&[0], |_| None).await, ())?;
        read("a poll from the beginning", async || client.poll(WAIT, 10).await, &[0, 1, 2, 3])
            .await?;
        expect("assign", client.rewind(&[(0, 2)].into(), |_| None).await, ())?;
        read("a poll after a second assign", async || client.poll(WAIT, 10).await, &[2, 3]).await?;
    }
    if driver.offer.has("offset-queries") {
        expect("watermarks", client.watermarks(0, LIMIT).await, (0, 4))?;
        expect("offset-for-time", client.offset_for_time(0, 1, LIMIT).await, Some(0))?;
        expect("offset-for-time", client.offset_for_time(0, 1 << 50, LIMIT).await, None)?;
    }
    client.close().await;
    Ok(())
}

async fn groups(driver: &ClientDriver, setup: Setup<'_>) -> Checked {
    let mut member = Member::new(Box::new(
        driver.member(setup, &setup.topic.topic, None).map_err(|error| error.to_string())?,
    ));
    expect("subscribe", member.subscribe().await, ())?;
    read("a member's poll", async || member.poll(WAIT, 10).await.0, &[0, 1, 2, 3]).await?;
    if !member.owned().contains(&0)
        || (driver.offer.has("generations") && member.identity().generation.is_none())
    {
        return Err(
            "a member's polls gave records, but no event of their assignment or no generation"
                .into(),
        );
    }
    expect("committed", member.committed(&[0]).await, [(0, None)].into())?;
    expect("commit", member.commit(&[(0, 3)].into()).await.map_err(|trouble| trouble.error), ())?;
    expect("committed", member.committed(&[0]).await, [(0, Some(3))].into())?;
    member.close().await;
    Ok(())
}

async fn transactions(driver: &ClientDriver, setup: Setup<'_>) -> Checked {
    let own =
        Transactional { id: setup.topic.topic.clone(), timeout_ms: 60_000, group: setup.group() };
    let mut client = open(driver, Setup { transactional: Some(&own), ..setup })?;
    expect("init-transactions", client.init_transactions(LIMIT).await, ())?;
    expect("begin-transaction", client.begin_transaction().await, ())?;
    send(&mut client, &[4], false).await?;
    expect("abort-transaction", client.abort_transaction(LIMIT).await, ())?;
    expect("begin-transaction", client.begin_transaction().await, ())?;
    // The abort's marker has offset 5.
    send(&mut client, &[6], false).await?;
    let offset = driver.offer.has("send-offsets").then_some(2);
    if let Some(offset) = offset {
        expect("send-offsets", client.send_offsets(&[(0, offset)].into(), LIMIT).await, ())?;
    }
    expect("commit-transaction", client.commit_transaction(LIMIT).await, ())?;
    // The commit's markers follow its response, and not every library waits for them.
    let deadline = Instant::now() + LIMIT;
    while !client.committed_offsets(&[0], LIMIT).await.is_ok_and(|all| all[&0] == offset)
        && Instant::now() < deadline
    {
        tokio::time::sleep(WAIT).await;
    }
    expect("committed", client.committed_offsets(&[0], LIMIT).await, [(0, offset)].into())?;
    if driver.offer.has("assign") {
        expect("assign", client.assign(&[0], |_| Some(3)).await, ())?;
        read("a poll with read_committed", async || client.poll(WAIT, 10).await, &[3, 6]).await?;
    }
    client.close().await;
    Ok(())
}
