//! The part of Confluent's schema registry that serializers use. It checks no compatibility.

use apache_avro::Uuid;
use axum::extract::{Path, RawQuery, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use tokio_util::task::AbortOnDropHandle;

/// A schema as clients send and get it.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Schema {
    pub(super) schema: String,
    /// Absent for Avro.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) schema_type: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) references: Option<Vec<Value>>,
    /// A Protobuf file's descriptor in base64, for clients that cannot compile its text.
    #[serde(skip)]
    pub(super) serialized: Option<String>,
}

impl Schema {
    pub(super) fn avro(schema: String) -> Schema {
        Schema { schema, ..Schema::default() }
    }

    pub(super) fn json(schema: String) -> Schema {
        Schema { schema, schema_type: Some(JSON.into()), ..Schema::default() }
    }
}

const JSON: &str = "JSON";
/// The GUID of a schema is this number with its id in the last four bytes.
const GUIDS: u128 = 0x7065_726a_7572_4000_8000_0000 << 32;

/// The id of the schema with this GUID.
pub(super) fn id_of(guid: Uuid) -> Option<u32> {
    (guid.as_u128() ^ GUIDS).try_into().ok()
}

#[derive(Debug, Default)]
pub(super) struct Registry {
    /// By id, each with its parsed form if it is Avro.
    schemas: BTreeMap<u32, (Schema, Option<apache_avro::Schema>)>,
    /// The ids of each subject's versions.
    subjects: BTreeMap<String, Vec<u32>>,
}

impl Registry {
    /// Registers a schema unless it is known, and returns its id.
    pub(super) fn add(&mut self, subject: &str, schema: Schema) -> u32 {
        let known = self.schemas.iter().find(|(_, (one, _))| one.schema == schema.schema);
        let id =
            known.map_or(self.schemas.keys().next_back().map_or(1, |last| last + 1), |(id, _)| *id);
        let is_avro = schema.schema_type.as_deref().is_none_or(|kind| kind == "AVRO");
        let avro = is_avro.then(|| super::avro::parse(&schema.schema).ok()).flatten();
        self.schemas.entry(id).or_insert((schema, avro));
        let versions = self.subjects.entry(subject.to_owned()).or_default();
        if !versions.contains(&id) {
            versions.push(id);
        }
        id
    }

    pub(super) fn avro(&self, id: u32) -> Option<&apache_avro::Schema> {
        self.schemas.get(&id)?.1.as_ref()
    }

    pub(super) fn is_json(&self, id: u32) -> bool {
        self.schemas.get(&id).is_some_and(|(schema, _)| schema.schema_type.as_deref() == Some(JSON))
    }

    fn show(&self, id: u32, subject: Option<&str>, query: Option<String>) -> Answer {
        let (schema, _) = self.schemas.get(&id).ok_or_else(|| missing(40403, "Schema"))?;
        let mut json = json!(schema);
        json["guid"] = Uuid::from_u128(GUIDS | u128::from(id)).to_string().into();
        if let Some(serialized) = schema
            .serialized
            .as_ref()
            .filter(|_| query.is_some_and(|all| all.contains("format=serialized")))
        {
            json["schema"] = json!(serialized);
        }
        if let Some(subject) = subject {
            json["version"] =
                json!(self.versions(subject)?.iter().position(|one| *one == id).map(|at| at + 1));
            json["subject"] = subject.into();
            json["id"] = id.into();
        }
        Ok(Json(json))
    }

    fn versions(&self, subject: &str) -> Result<&Vec<u32>, Refusal> {
        self.subjects.get(subject).ok_or_else(|| missing(40401, "Subject"))
    }
}

type Shared = State<Arc<Mutex<Registry>>>;
type Refusal = (StatusCode, Json<Value>);
type Answer = Result<Json<Value>, Refusal>;

fn missing(code: u32, what: &str) -> Refusal {
    (
        StatusCode::NOT_FOUND,
        Json(json!({"error_code": code, "message": format!("{what} not found")})),
    )
}

/// The registry on loopback. Dropping it stops it.
pub(crate) struct Server {
    pub(crate) url: String,
    _serving: AbortOnDropHandle<std::io::Result<()>>,
}

impl Server {
    pub(super) async fn start(registry: Arc<Mutex<Registry>>) -> std::io::Result<Server> {
        let routes = Router::new()
            .route("/schemas/ids/{id}", get(by_id))
            .route("/schemas/guids/{guid}", get(by_guid))
            .route("/subjects", get(subjects))
            // A client that may not register looks its schema up, which a deployment would have registered.
            .route("/subjects/{subject}", post(register))
            .route("/subjects/{subject}/versions", get(versions).post(register))
            .route("/subjects/{subject}/versions/{version}", get(version))
            .fallback(async || missing(404, "Route"));
        let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let url = format!("http://{}", listener.local_addr()?);
        let serving =
            tokio::spawn(axum::serve(listener, routes.with_state(registry)).into_future());
        Ok(Server { url, _serving: AbortOnDropHandle::new(serving) })
    }
}

async fn by_id(registry: Shared, Path(id): Path<u32>, RawQuery(query): RawQuery) -> Answer {
    registry.lock().show(id, None, query)
}

async fn by_guid(registry: Shared, Path(guid): Path<String>, RawQuery(query): RawQuery) -> Answer {
    let id = guid.parse().ok().and_then(id_of).ok_or_else(|| missing(40403, "Schema"))?;
    registry.lock().show(id, None, query)
}

async fn subjects(registry: Shared) -> Json<Value> {
    Json(registry.lock().subjects.keys().cloned().collect())
}

async fn register(
    registry: Shared,
    Path(subject): Path<String>,
    Json(schema): Json<Schema>,
) -> Answer {
    let mut registry = registry.lock();
    let id = registry.add(&subject, schema);
    registry.show(id, Some(&subject), None)
}

async fn versions(registry: Shared, Path(subject): Path<String>) -> Answer {
    Ok(Json((1..=registry.lock().versions(&subject)?.len()).collect()))
}

async fn version(
    registry: Shared,
    Path((subject, version)): Path<(String, String)>,
    RawQuery(query): RawQuery,
) -> Answer {
    let registry = registry.lock();
    let ids = registry.versions(&subject)?;
    let id = match version.as_str() {
        "latest" | "-1" => ids.last(),
        number => number.parse().ok().and_then(|number: usize| ids.get(number.checked_sub(1)?)),
    };
    registry.show(*id.ok_or_else(|| missing(40402, "Version"))?, Some(&subject), query)
}
