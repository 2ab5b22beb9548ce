//! The description of the API: every route with its parameters, and the schema of every response.
//!
//! utoipa describes the routes. Their responses are described by schemars, which reads serde's attributes as serde does:
//! what is always written is required, and what may be left out is never null.

use crate::error::{ErrorAnswer, PreparingAnswer};
use crate::live::{Progress, StateChange};
use crate::routes::calibrations::{CalibrationAnswer, CalibrationList};
use crate::routes::campaigns::{
    CampaignDetail, CampaignList, CampaignSummary, Created, ReplayStarted,
};
use crate::routes::docs::Description;
use crate::routes::evidence::{FiledTicket, Ticket};
use crate::routes::findings::{FindingList, RunFindings};
use crate::routes::glossary::Glossary;
use crate::routes::health::Health;
use crate::routes::logs::LogsAnswer;
use crate::routes::machine::{Choices, Doctor};
use crate::routes::operations::{LogAnswer, OperationsAnswer};
use crate::routes::plans::{Checked, ExamplePlans};
use crate::routes::retention::{RetentionPreview, Round};
use crate::routes::run::{Detail, TimelineAnswer};
use crate::routes::runs::{Comparison, ListAnswer, TrendAnswer};
use crate::routes::session::{KnownLinks, Session, SharedLink};
use crate::routes::upload::JudgedRun;
use schemars::generate::SchemaSettings;
use schemars::transform::transform_subschemas;
use schemars::{JsonSchema, Schema};
use serde_json::{Map, Value, json};
use std::borrow::Cow;
use utoipa::openapi::RefOr;
use utoipa::openapi::schema::Schema as Undescribed;
use utoipa::{OpenApi, PartialSchema, ToSchema};

/// Lets routes name these types as the body of their answers.
macro_rules! answers {
    ($($answer:ty),+ $(,)?) => {
        $(
            impl PartialSchema for $answer {
                /// Holds the place of what [`schemas`] gives.
                fn schema() -> RefOr<Undescribed> {
                    RefOr::T(Undescribed::default())
                }
            }

            impl ToSchema for $answer {
                fn name() -> Cow<'static, str> {
                    <$answer as JsonSchema>::schema_name()
                }
            }
        )+

        /// The schemas of all answers and of all that they hold, by name.
        fn schemas() -> Map<String, Value> {
            let settings = SchemaSettings::draft2020_12().for_serialize();
            let settings = settings.with(|s| s.definitions_path = "/components/schemas".into());
            let mut generator = settings.with_transform(as_written).into_generator();
            $(generator.subschema_for::<$answer>();)+
            generator.take_definitions(true)
        }
    };
}

answers![
    CalibrationAnswer,
    CalibrationList,
    CampaignDetail,
    CampaignList,
    CampaignSummary,
    Checked,
    Choices,
    Comparison,
    Created,
    Detail,
    Doctor,
    ErrorAnswer,
    FindingList,
    Glossary,
    Health,
    JudgedRun,
    KnownLinks,
    ListAnswer,
    LogAnswer,
    LogsAnswer,
    ExamplePlans,
    OperationsAnswer,
    RetentionPreview,
    PreparingAnswer,
    Progress,
    ReplayStarted,
    Round,
    RunFindings,
    Session,
    SharedLink,
    StateChange,
    Ticket,
    FiledTicket,
    TimelineAnswer,
    TrendAnswer,
    crate::routes::changes::Changes,
    crate::routes::timetables::TimetableList,
    crate::routes::shards::Receipt,
    crate::webhook::Message,
    crate::webhook::digests::CampaignMessage,
];

/// Says of each property that may be left out that it is never null. What only readers need goes: defaults, and the titles
/// that schemars makes up for variants.
fn as_written(schema: &mut Schema) {
    transform_subschemas(&mut as_written, schema);
    schema.remove("title");
    schema.remove("default");
    let required = schema.get("required").cloned().unwrap_or_default();
    let is_required = |name: &str| required.as_array().is_some_and(|r| r.iter().any(|r| r == name));
    let properties = schema.get_mut("properties").and_then(Value::as_object_mut);
    for (name, property) in properties.into_iter().flatten() {
        for kinds in ["type", "anyOf"] {
            let kinds = property.get_mut(kinds).and_then(Value::as_array_mut);
            if let Some(kinds) = kinds.filter(|_| !is_required(name)) {
                kinds.retain(|kind| *kind != "null" && kind["type"] != "null");
            }
        }
    }
}

/// The description of the API, OpenAPI 3.1.
///
/// # Errors
/// None in practice: the description consists of plain maps and strings.
pub fn openapi() -> serde_json::Result<Value> {
    let mut described = Description::openapi().nest("/api/v1", crate::api().into_openapi());
    described.merge(crate::others().into_openapi());
    let mut document = serde_json::to_value(described)?;
    if let Some(named) = document["components"]["schemas"].as_object_mut() {
        named.extend(schemas());
        named.sort_keys();
    }
    let refused = json!({
        "description": "why it is rejected, and what to do",
        "content": {"application/json": {"schema": {"$ref": "#/components/schemas/ErrorAnswer"}}},
    });
    for (_, methods) in document["paths"].as_object_mut().into_iter().flatten() {
        for (_, operation) in methods.as_object_mut().into_iter().flatten() {
            operation["responses"]["default"] = refused.clone();
        }
    }
    Ok(document)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_schema_has_a_name_of_its_own() {
        // Of two types with one name, schemars gives the second a number.
        let numbered: Vec<String> = schemas()
            .keys()
            .filter(|name| name.ends_with(|c: char| c.is_numeric()))
            .cloned()
            .collect();
        assert!(numbered.is_empty(), "{numbered:?}");
    }

    #[test]
    fn what_may_be_left_out_is_never_null() {
        let schemas = schemas();
        let example = &schemas["Example"];
        assert_eq!(example["required"], json!(["sentence", "ops"]));
        assert_eq!(example["properties"]["key"]["type"], json!(["string"]));
        let summary = &schemas["RunSummary"];
        assert_eq!(summary["properties"]["headline"]["type"], json!(["string", "null"]));
        assert!(summary["required"].as_array().unwrap().contains(&json!("headline")));
    }
}
