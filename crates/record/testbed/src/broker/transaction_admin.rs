//! Listing and describing transactions, and the producers that a partition knows.

use std::collections::BTreeMap;
use std::sync::Arc;

use kafka_protocol::error::ResponseError;
use kafka_protocol::messages::describe_producers_response::{PartitionResponse, TopicResponse};
use kafka_protocol::messages::describe_transactions_response::{TopicData, TransactionState};
use kafka_protocol::messages::{
    DescribeProducersRequest, DescribeProducersResponse, DescribeTransactionsRequest,
    DescribeTransactionsResponse, ListTransactionsRequest, ListTransactionsResponse, ProducerId,
    TopicName, TransactionalId, list_transactions_response,
};

use super::dispatch::Answer;
use super::group_admin::passes;
use super::groups::text;
use super::{Context, Reply};
use crate::clock::now_ms;
use crate::coordinator::transactions::{Phase, Transaction};

/// Kafka's name for a phase.
fn state(phase: Phase) -> &'static str {
    match phase {
        Phase::Empty => "Empty",
        Phase::Ongoing => "Ongoing",
        Phase::Committing => "PrepareCommit",
        Phase::Aborting => "PrepareAbort",
        Phase::Committed => "CompleteCommit",
        Phase::Aborted => "CompleteAbort",
    }
}

/// For how many milliseconds this coordinator has known a transaction to be open.
fn age(transaction: &Transaction) -> Option<i64> {
    let began = transaction.began.filter(|_| transaction.phase == Phase::Ongoing)?;
    i64::try_from(began.elapsed().as_millis()).ok()
}

/// Answers ListTransactions with the transactional ids that this node coordinates.
pub(super) async fn list(
    context: Arc<Context>,
    request: ListTransactionsRequest,
    answer: Answer,
) -> Reply {
    let shards =
        match context.coordinators.transactions.led(&context.plane, &context.replicas).await {
            Ok(shards) => shards,
            Err(error) => {
                return answer
                    .with(&ListTransactionsResponse::default().with_error_code(error.code()));
            }
        };
    let is_asked = |one: &Transaction| {
        passes(&request.state_filters, state(one.phase))
            && (request.producer_id_filters.is_empty()
                || request.producer_id_filters.contains(&ProducerId(one.producer_id)))
            && (request.duration_filter < 0 || age(one) > Some(request.duration_filter))
    };
    let listed = |(id, one): (&String, &Transaction)| {
        list_transactions_response::TransactionState::default()
            .with_transactional_id(TransactionalId(text(id.clone())))
            .with_producer_id(ProducerId(one.producer_id))
            .with_transaction_state(state(one.phase).into())
    };
    let all = shards.iter().flat_map(|shard| {
        Vec::from_iter(shard.lock().ids.iter().filter(|(_, one)| is_asked(one)).map(listed))
    });
    answer.with(&ListTransactionsResponse::default().with_transaction_states(all.collect()))
}

/// Answers DescribeTransactions.
pub(super) async fn describe(
    context: Arc<Context>,
    request: DescribeTransactionsRequest,
    answer: Answer,
) -> Reply {
    let mut states = Vec::new();
    for id in request.transactional_ids {
        let shard = context.coordinators.transaction_shard(&id).await;
        let found = shard.and_then(|shard| {
            shard
                .lock()
                .ids
                .get(id.as_str())
                .map(described)
                .ok_or(ResponseError::TransactionalIdNotFound)
        });
        states.push(
            found
                .unwrap_or_else(|error| TransactionState::default().with_error_code(error.code()))
                .with_transactional_id(id),
        );
    }
    answer.with(&DescribeTransactionsResponse::default().with_transaction_states(states))
}

fn described(transaction: &Transaction) -> TransactionState {
    let mut topics: BTreeMap<&String, Vec<i32>> = BTreeMap::new();
    for (topic, partition) in &transaction.partitions {
        topics.entry(topic).or_default().push(*partition);
    }
    let topic = |(name, all): (&String, Vec<i32>)| {
        TopicData::default().with_topic(TopicName(text(name.clone()))).with_partitions(all)
    };
    TransactionState::default()
        .with_transaction_state(state(transaction.phase).into())
        .with_transaction_timeout_ms(i32::try_from(transaction.timeout_ms).unwrap_or(i32::MAX))
        .with_transaction_start_time_ms(age(transaction).map_or(-1, |ms| now_ms() - ms))
        .with_producer_id(ProducerId(transaction.producer_id))
        .with_producer_epoch(transaction.epoch)
        .with_topics(topics.into_iter().map(topic).collect())
}

/// Answers DescribeProducers from this node's replicas.
pub(super) fn describe_producers(
    context: &Context,
    request: &DescribeProducersRequest,
    answer: Answer,
) -> Reply {
    let topics = request.topics.iter().map(|topic| {
        let partitions = topic.partition_indexes.iter().map(|index| {
            let response = PartitionResponse::default().with_partition_index(*index);
            match context.hosted(&topic.name, *index) {
                Ok(partition) => response.with_active_producers(partition.active_producers()),
                Err(error) => response.with_error_code(error.code()),
            }
        });
        TopicResponse::default().with_name(topic.name.clone()).with_partitions(partitions.collect())
    });
    answer.with(&DescribeProducersResponse::default().with_topics(topics.collect()))
}
