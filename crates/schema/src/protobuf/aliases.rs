//! Confluent's registry accepts names that protox or prost-reflect reject. These libraries get other names, and whatever they
//! return has the original ones again.

use std::borrow::Cow;
use std::collections::BTreeSet;

use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, EnumValueDescriptorProto, FieldDescriptorProto,
    FileDescriptorProto,
};
use prost_reflect::{DynamicMessage, Value};

use super::options::{camel_case, each_option_list};

/// Stands for a hyphen, which connectors put in the names of packages.
pub(super) const HYPHEN: &str = "Ottla0Hyphen";
/// With a number and an underscore after it, this makes a name unique.
const SUFFIX: &str = "Ottla0Alias";

pub(super) fn restore_hyphens(file: &mut FileDescriptorProto) {
    fn restore<'a>(names: impl IntoIterator<Item = &'a mut Option<String>>) {
        names
            .into_iter()
            .flatten()
            .for_each(|it| *it = it.replace(HYPHEN, "-"));
    }
    fn restore_in(
        messages: &mut [DescriptorProto],
        enums: &mut [EnumDescriptorProto],
        fields: &mut [FieldDescriptorProto],
    ) {
        for it in fields {
            restore([
                &mut it.name,
                &mut it.type_name,
                &mut it.extendee,
                &mut it.default_value,
            ]);
        }
        for it in enums {
            restore(
                it.value
                    .iter_mut()
                    .map(|it| &mut it.name)
                    .chain([&mut it.name]),
            );
        }
        for it in messages {
            restore(
                it.oneof_decl
                    .iter_mut()
                    .map(|it| &mut it.name)
                    .chain([&mut it.name]),
            );
            restore_in(&mut it.nested_type, &mut it.enum_type, &mut it.field);
            restore_in(&mut [], &mut [], &mut it.extension);
        }
    }
    restore([&mut file.package]);
    restore_in(
        &mut file.message_type,
        &mut file.enum_type,
        &mut file.extension,
    );
    for service in &mut file.service {
        let of_methods = service
            .method
            .iter_mut()
            .flat_map(|it| [&mut it.name, &mut it.input_type, &mut it.output_type]);
        restore(of_methods.chain([&mut service.name]));
    }
    each_option_list(file, &mut |options| {
        for it in options {
            restore([&mut it.identifier_value, &mut it.aggregate_value]);
            it.name
                .iter_mut()
                .for_each(|it| it.name_part = it.name_part.replace(HYPHEN, "-"));
        }
    });
}

/// Renames fields that differ only in underscores or letter case, and enum values that another enum has too.
pub(super) fn add(file: &mut FileDescriptorProto) {
    let mut aliases = Aliases {
        is_proto3: file.syntax() == "proto3",
        count: 0,
    };
    aliases.scope(&mut file.message_type, &mut file.enum_type);
}

struct Aliases {
    is_proto3: bool,
    count: usize,
}

impl Aliases {
    fn next(&mut self, name: &str) -> String {
        self.count += 1;
        format!("{name}{SUFFIX}{}_", self.count)
    }

    fn scope(&mut self, messages: &mut [DescriptorProto], enums: &mut [EnumDescriptorProto]) {
        let mut taken = BTreeSet::new();
        for values in enums.iter_mut().map(|it| &mut it.value) {
            let own = Vec::from_iter(values.iter().map(|it| it.name().to_owned()));
            for value in values.iter_mut().filter(|it| taken.contains(it.name())) {
                value.name = Some(self.next(value.name()));
            }
            taken.extend(own);
            // In proto3, the first value has to be 0.
            if self.is_proto3 && values.first().is_some_and(|it| it.number() != 0) {
                let zero = match values.iter().position(|it| it.number() == 0) {
                    Some(place) => values.remove(place),
                    None => EnumValueDescriptorProto {
                        name: Some(self.next("")),
                        number: Some(0),
                        options: None,
                    },
                };
                values.insert(0, zero);
            }
        }
        for message in messages {
            // The oneof behind `optional` is named after its field, so `id` and `_id` conflict. protoc renames it too.
            let mut names =
                BTreeSet::from_iter(message.field.iter().map(|it| it.name().to_owned()));
            for index in message
                .field
                .iter()
                .filter(|it| it.proto3_optional())
                .filter_map(|it| it.oneof_index)
            {
                let oneof = message
                    .oneof_decl
                    .get_mut(index as usize)
                    .and_then(|it| it.name.as_mut());
                if let Some(name) = oneof.filter(|it| !names.insert(it.to_string())) {
                    *name = self.next(name);
                }
            }
            self.fields(&mut message.field);
            self.scope(&mut message.nested_type, &mut message.enum_type);
        }
    }

    fn fields(&mut self, fields: &mut [FieldDescriptorProto]) {
        let json_name = |it: &FieldDescriptorProto| {
            it.json_name
                .clone()
                .unwrap_or_else(|| camel_case(it.name()))
        };
        // A field whose name is also its JSON name can still be written under that name, so it comes last.
        let mut fields = Vec::from_iter(fields);
        fields.sort_by_cached_key(|it| json_name(it) == it.name());
        let (mut names, mut similar, mut json_names) =
            (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        // The linker reports a name that occurs twice.
        for field in fields
            .into_iter()
            .filter(|it| names.insert(it.name().to_owned()))
        {
            let json = json_name(field);
            if self.is_proto3 && !similar.insert(field.name().replace('_', "").to_lowercase()) {
                (field.name, field.json_name) = (Some(self.next(field.name())), Some(json.clone()));
            }
            if !json_names.insert(json.clone()) {
                field.json_name = Some(self.next(&json));
            }
        }
    }
}

/// The text with the original names.
pub(super) fn removed(text: &str) -> Cow<'_, str> {
    let Some((first, rest)) = text.split_once(SUFFIX) else {
        return Cow::Borrowed(text);
    };
    let restored = rest.split(SUFFIX).flat_map(|part| {
        match part
            .trim_start_matches(|it: char| it.is_ascii_digit())
            .strip_prefix('_')
        {
            Some(after) => ["", after],
            None => [SUFFIX, part],
        }
    });
    Cow::Owned([first].into_iter().chain(restored).collect())
}

/// `part` is a file, a message, a field and so on.
pub(super) fn remove(part: &mut DynamicMessage) {
    for (field, value) in part.fields_mut() {
        match (field.name(), value) {
            ("name" | "json_name", Value::String(name)) => *name = removed(name).into_owned(),
            (kind, Value::List(items)) => {
                items
                    .iter_mut()
                    .filter_map(Value::as_message_mut)
                    .for_each(remove);
                let is_unnamed = |it: &Value| {
                    Some(
                        it.as_message()?
                            .get_field_by_name("name")?
                            .as_str()?
                            .is_empty(),
                    )
                };
                items.retain(|it| kind != "value" || is_unnamed(it) != Some(true));
            }
            _ => {}
        }
    }
}
