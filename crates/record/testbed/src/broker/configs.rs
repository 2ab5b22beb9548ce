//! Changing and describing settings.

use std::collections::BTreeMap;
use std::sync::Arc;

use kafka_protocol::error::ResponseError;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult,
};
use kafka_protocol::messages::incremental_alter_configs_request::AlterableConfig;
use kafka_protocol::messages::{
    AlterConfigsRequest, AlterConfigsResponse, DescribeConfigsRequest, DescribeConfigsResponse,
    IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, alter_configs_response,
    incremental_alter_configs_response,
};

use super::dispatch::Answer;
use super::groups::text;
use super::topics::{Problem, accept, configs, deadline, propose, wait_for};
use super::{Context, Reply};
use crate::control::commands::Command;
use crate::control::image::Image;
use crate::coordinator;
use crate::settings::{
    self, CLEANUP_POLICY, DELETE_RETENTION, MIN_INSYNC_REPLICAS, RETENTION_BYTES, RETENTION_MS,
    SELECTOR, UNCLEAN_ELECTION,
};

/// Resource types.
const TOPIC_RESOURCE: i8 = 2;
const BROKER_RESOURCE: i8 = 4;

/// Where a described setting comes from: set for the topic, in the broker's properties, or a default.
const FROM_TOPIC: i8 = 1;
const FROM_BROKER: i8 = 4;
const FROM_DEFAULT: i8 = 5;

/// The operations of IncrementalAlterConfigs.
const SET: i8 = 0;
const DELETE: i8 = 1;
const APPEND: i8 = 2;
const SUBTRACT: i8 = 3;

/// How long a change of settings may take, in milliseconds: the request does not say.
const ALTER_MS: i32 = 5_000;

type Settings = BTreeMap<String, String>;

/// Answers AlterConfigs, which replaces all settings of topics.
pub(super) async fn alter(
    context: Arc<Context>,
    request: AlterConfigsRequest,
    answer: Answer,
) -> Reply {
    let mut responses = Vec::new();
    for resource in request.resources {
        let wanted = configs(
            &context.plane,
            resource.configs.iter().map(|one| (&one.name, one.value.as_ref())),
        );
        let done = store(
            &context,
            (resource.resource_type, &resource.resource_name),
            wanted,
            request.validate_only,
        )
        .await
        .err();
        responses.push(
            alter_configs_response::AlterConfigsResourceResponse::default()
                .with_resource_type(resource.resource_type)
                .with_resource_name(resource.resource_name)
                .with_error_code(done.as_ref().map_or(0, |(error, _)| error.code()))
                .with_error_message(done.map(|(_, message)| text(message))),
        );
    }
    answer.with(&AlterConfigsResponse::default().with_responses(responses))
}

/// Answers IncrementalAlterConfigs. Of two changes to one topic at the same moment, one may be lost.
pub(super) async fn alter_incrementally(
    context: Arc<Context>,
    request: IncrementalAlterConfigsRequest,
    answer: Answer,
) -> Reply {
    let mut responses = Vec::new();
    for resource in request.resources {
        let before = context
            .plane
            .image()
            .topics
            .get(resource.resource_name.as_str())
            .map(|topic| topic.configs.clone());
        let of_broker = context.plane.config.properties.of_topics();
        let wanted = resource
            .configs
            .iter()
            .try_fold(before.unwrap_or_default(), |all, one| changed(all, one, &of_broker));
        let done = store(
            &context,
            (resource.resource_type, &resource.resource_name),
            wanted,
            request.validate_only,
        )
        .await
        .err();
        responses.push(
            incremental_alter_configs_response::AlterConfigsResourceResponse::default()
                .with_resource_type(resource.resource_type)
                .with_resource_name(resource.resource_name)
                .with_error_code(done.as_ref().map_or(0, |(error, _)| error.code()))
                .with_error_message(done.map(|(_, message)| text(message))),
        );
    }
    answer.with(&IncrementalAlterConfigsResponse::default().with_responses(responses))
}

fn changed(
    mut all: Settings,
    change: &AlterableConfig,
    of_broker: &Settings,
) -> Result<Settings, Problem> {
    let (name, given) = (change.name.to_string(), change.value.as_deref().unwrap_or_default());
    let before = all.remove(&name);
    let value = match change.config_operation {
        SET => Some(given.to_owned()),
        DELETE => of_broker.get(&name).cloned(),
        // No other setting is a list.
        operation @ (APPEND | SUBTRACT) if name == CLEANUP_POLICY => {
            let kept = before
                .as_deref()
                .unwrap_or("delete")
                .split(',')
                .filter(|one| !given.split(',').any(|other| other == *one));
            Some(kept.chain((operation == APPEND).then_some(given)).collect::<Vec<_>>().join(","))
        }
        operation => {
            return Err((
                ResponseError::InvalidConfig,
                format!("operation {operation} does not apply to {name}"),
            ));
        }
    };
    if let Some(value) = value {
        settings::check(&name, &value).map_err(|why| (ResponseError::InvalidConfig, why))?;
        all.insert(name, value);
    }
    Ok(all)
}

/// Gives a topic these settings, and waits until this node has them.
async fn store(
    context: &Context,
    (kind, name): (i8, &str),
    wanted: Result<Settings, Problem>,
    validate_only: bool,
) -> Result<(), Problem> {
    if kind != TOPIC_RESOURCE || coordinator::is_internal(name) {
        let message = "only settings of clients' topics can be changed".to_owned();
        return Err((ResponseError::InvalidRequest, message));
    }
    let (wanted, deadline) = (wanted?, deadline(ALTER_MS));
    if validate_only {
        return Ok(());
    }
    let command = Command::ConfigureTopic { name: name.to_owned(), configs: wanted.clone() };
    accept(propose(&context.plane, &command, deadline).await?)?;
    // It is decided, even if a later change hides it.
    let _ = wait_for(&context.plane, deadline, |image| {
        image.topics.get(name).is_none_or(|topic| topic.configs == wanted)
    })
    .await;
    Ok(())
}

/// Answers DescribeConfigs with what is set, and with the defaults of what promises depend on.
pub(super) fn describe(
    context: &Context,
    request: &DescribeConfigsRequest,
    answer: Answer,
) -> Reply {
    let image = context.plane.image();
    let results = request.resources.iter().map(|resource| described(context, &image, resource));
    answer.with(&DescribeConfigsResponse::default().with_results(results.collect()))
}

fn described(
    context: &Context,
    image: &Image,
    resource: &DescribeConfigsResource,
) -> DescribeConfigsResult {
    let result = DescribeConfigsResult::default()
        .with_resource_type(resource.resource_type)
        .with_resource_name(resource.resource_name.clone());
    let topic = match resource.resource_type {
        TOPIC_RESOURCE => match image.topics.get(resource.resource_name.as_str()) {
            Some(topic) => Some(topic),
            None => return result.with_error_code(ResponseError::UnknownTopicOrPartition.code()),
        },
        BROKER_RESOURCE => None,
        _ => return result.with_error_code(ResponseError::InvalidRequest.code()),
    };
    let min_insync = context.plane.config.min_insync_replicas.to_string();
    let mut all = BTreeMap::from([
        (MIN_INSYNC_REPLICAS, min_insync.as_str()),
        (UNCLEAN_ELECTION, "false"),
        (CLEANUP_POLICY, "delete"),
        (DELETE_RETENTION, "86400000"),
        (RETENTION_MS, "-1"),
        (RETENTION_BYTES, "-1"),
    ]);
    let mut of_broker = context.plane.config.properties.of_topics();
    let selects = topic.is_none() && context.plane.config.properties.selects_by_rack();
    of_broker.extend(selects.then(|| (SELECTOR.0.to_owned(), SELECTOR.1.to_owned())));
    let set = topic.map_or(&of_broker, |topic| &topic.configs);
    all.extend(set.iter().map(|(name, value)| (name.as_str(), value.as_str())));
    let asked = |name: &str| {
        resource
            .configuration_keys
            .as_ref()
            .is_none_or(|keys| keys.iter().any(|key| **key == *name))
    };
    let settings = all.into_iter().filter(|(name, _)| asked(name)).map(|(name, value)| {
        let source = match set.get(name) {
            None => FROM_DEFAULT,
            set if set == of_broker.get(name) => FROM_BROKER,
            Some(_) => FROM_TOPIC,
        };
        DescribeConfigsResourceResult::default()
            .with_name(text(name.to_owned()))
            .with_value(Some(text(value.to_owned())))
            .with_config_source(source)
            .with_read_only(topic.is_none())
    });
    result.with_configs(settings.collect())
}
