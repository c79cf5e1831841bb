//! Names the fields in which two definitions differ. The names come from the protobuf schema, so a new field needs no code here.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::LazyLock,
};

use prost::{
    Message,
    encoding::{DecodeContext, decode_key, decode_varint, skip_field},
};
use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorSet};
use quorate_core::types::service::Service;

/// The names of the fields of `Service` and of `Placement`, by number. A field of a `oneof` has the name of the `oneof`.
static FIELD_NAMES: LazyLock<[BTreeMap<u32, String>; 2]> = LazyLock::new(|| {
    let schema = FileDescriptorSet::decode(quorate_proto::FILE_DESCRIPTOR_SET).expect("the schema is generated");
    let files = schema.file.iter().filter(|file| file.package() == "quorate.v1");
    let messages = files.flat_map(|file| &file.message_type);
    ["Service", "Placement"]
        .map(|name| field_names(messages.clone().find(|message| message.name() == name).expect("it is public")))
});

fn field_names(message: &DescriptorProto) -> BTreeMap<u32, String> {
    let name = |field: &FieldDescriptorProto| match field.oneof_index.filter(|_| !field.proto3_optional()) {
        Some(index) => message.oneof_decl[index as usize].name().to_owned(),
        None => field.name().to_owned(),
    };
    message.field.iter().map(|field| (field.number().unsigned_abs(), name(field))).collect()
}

/// Returns the sorted names of the fields that differ, such as `grace` and `placement.count`.
#[must_use]
pub fn changed_fields(old: &Service, new: &Service) -> Vec<String> {
    let [old, new] = [old, new].map(|service| {
        let mut fields = BTreeSet::new();
        for (name, mut bytes) in split_fields(&service.body, &FIELD_NAMES[0]) {
            if name == "placement" {
                // The key and the length come before the fields of the inner message.
                let _ = (decode_key(&mut bytes), decode_varint(&mut bytes));
                fields.extend(
                    split_fields(bytes, &FIELD_NAMES[1]).map(|(name, bytes)| (format!("placement.{name}"), bytes)),
                );
            } else {
                fields.insert((name.to_owned(), bytes));
            }
        }
        fields
    });
    let names: BTreeSet<_> = old.symmetric_difference(&new).map(|(name, _)| name.clone()).collect();
    names.into_iter().collect()
}

/// Splits an encoded message into its fields. The encoding is deterministic, and the entries of a list or a map are adjacent.
fn split_fields<'a>(
    mut rest: &'a [u8],
    names: &'static BTreeMap<u32, String>,
) -> impl Iterator<Item = (&'static str, &'a [u8])> {
    std::iter::from_fn(move || {
        let start = rest;
        let (number, _) = decode_key(&mut { rest }).ok()?;
        while decode_key(&mut { rest }).is_ok_and(|(next, _)| next == number) {
            let (_, wire_type) = decode_key(&mut rest).ok()?;
            skip_field(wire_type, number, &mut rest, DecodeContext::default()).ok()?;
        }
        Some((names.get(&number)?.as_str(), &start[..start.len() - rest.len()]))
    })
}

#[cfg(test)]
mod tests {
    use quorate_proto::v1::{self, placement::Count, service::Kind};

    use super::changed_fields;

    #[test]
    fn changed_fields_are_named_as_in_the_schema() {
        let program =
            |command: &str| Some(Kind::Program(v1::Program { command: vec![command.into()], ..<_>::default() }));
        let old = v1::Service {
            name: "db".into(),
            kind: program("/a"),
            after: vec!["x".into(), "y".into()],
            ..<_>::default()
        };
        let changed = |new: v1::Service| {
            changed_fields(&super::super::parse(1, &old).unwrap(), &super::super::parse(2, &new).unwrap())
        };
        assert!(changed(v1::Service { placement: Some(<_>::default()), ..old.clone() }).is_empty());
        assert_eq!(changed(v1::Service { after: vec!["y".into(), "x".into()], ..old.clone() }), ["after"]);
        let placement = v1::Placement { count: Some(Count::Instances(2)), spread: "zone".into(), ..<_>::default() };
        let new = v1::Service { kind: program("/b"), placement: Some(placement), probe: Some(false), ..old.clone() };
        assert_eq!(changed(new), ["kind", "placement.count", "placement.spread", "probe"]);
    }
}
