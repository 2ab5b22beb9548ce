//! Protobuf's binary encoding, from and to its JSON mapping.

use super::common_types::{CommonTypes, is_common};
use super::registry::{Registry, Schema};
use base64::prelude::{BASE64_STANDARD, Engine};
use prost_reflect::prost::Message;
use prost_reflect::prost::encoding::{decode_varint, encode_varint};
use prost_reflect::{DynamicMessage, FileDescriptor, MessageDescriptor};
use protox::file::{ChainFileResolver, File, FileResolver, GoogleFileResolver};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

/// Finds imports beside a file, or else in the folders above it, where the tree of a package begins.
#[derive(Clone)]
struct Beside(PathBuf);

impl Beside {
    fn text(&self, name: &str) -> Option<Result<String, String>> {
        let found = self
            .0
            .ancestors()
            .skip(1)
            .map(|folder| folder.join(name))
            .find(|path| path.is_file())?;
        Some(crate::text::read(&found))
    }
}

impl FileResolver for Beside {
    fn open_file(&self, name: &str) -> Result<File, protox::Error> {
        let text = self.text(name).ok_or_else(|| protox::Error::file_not_found(name))?;
        File::from_source(name, &text.map_err(protox::Error::new)?)
    }
}

/// Compiles and registers a file. Returns the message with this name, or the first if that is empty, and the file's id.
pub(super) fn read(
    path: &Path,
    name: &str,
    subject: &str,
    registry: &mut Registry,
) -> Result<(MessageDescriptor, u32), String> {
    let beside = Beside(path.canonicalize().map_err(|error| error.to_string())?);
    let mut resolver = ChainFileResolver::new();
    resolver.add(GoogleFileResolver::new());
    resolver.add(beside.clone());
    resolver.add(CommonTypes);
    let own = beside.0.file_name().unwrap_or_default().to_string_lossy();
    let mut compiler = protox::Compiler::with_file_resolver(resolver);
    // This form has the line and the column.
    compiler.open_file(&*own).map_err(|error| format!("{error:?}"))?;
    let file = compiler.descriptor_pool().get_file_by_name(&own).ok_or("it was not compiled")?;
    let names: Vec<String> = file.messages().map(|message| message.name().to_owned()).collect();
    let message =
        file.messages().find(|message| ["", message.name(), message.full_name()].contains(&name));
    let message =
        message.ok_or_else(|| format!("it has no such message among [{}]", names.join(", ")))?;
    Ok((message, register(&file, subject, &beside, registry)?))
}

/// Its imports become subjects of their own, except for the common types, which every client has.
fn register(
    file: &FileDescriptor,
    subject: &str,
    beside: &Beside,
    registry: &mut Registry,
) -> Result<u32, String> {
    let mut references = Vec::new();
    for import in file.dependencies().filter(|import| !is_common(import.name())) {
        register(&import, import.name(), beside, registry)?;
        references.push(json!({"name": import.name(), "subject": import.name(), "version": 1}));
    }
    let schema = Schema {
        schema: beside.text(file.name()).ok_or("it is gone")??,
        schema_type: Some("PROTOBUF".into()),
        references: Some(references),
        serialized: Some(BASE64_STANDARD.encode(file.encode_to_vec())),
    };
    Ok(registry.add(subject, schema))
}

/// The place of a message in its file: a list of one position in zigzag numbers, or a single zero for the first message.
pub(super) fn place(message: &MessageDescriptor) -> Vec<u8> {
    let Some(position @ 1..) = message.parent_file().messages().position(|one| one == *message)
    else {
        return vec![0];
    };
    let mut bytes = vec![2];
    encode_varint(2 * position as u64, &mut bytes);
    bytes
}

pub(super) fn after_place(mut bytes: &[u8]) -> Option<&[u8]> {
    for _ in 0..decode_varint(&mut bytes).ok()? / 2 {
        decode_varint(&mut bytes).ok()?;
    }
    Some(bytes)
}

pub(super) fn encode(message: &MessageDescriptor, json: &Value) -> Result<Vec<u8>, String> {
    DynamicMessage::deserialize(message.clone(), json)
        .map(|whole| whole.encode_to_vec())
        .map_err(|error| error.to_string())
}

pub(super) fn decode(message: &MessageDescriptor, bytes: &[u8]) -> Option<Value> {
    serde_json::to_value(DynamicMessage::decode(message.clone(), bytes).ok()?).ok()
}
