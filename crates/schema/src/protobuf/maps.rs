//! A map is a repeated field whose message, its *entry*, has the option `map_entry`. A text can declare the entry, or leave that
//! to `map<key, value>`. Only a declared entry counts in the message indexes of records.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto, UninterpretedOption};

use super::option_text::option_text;
use super::options::camel_case;

const OPTION: &str = "map_entry";

pub(super) fn entry_name(field: &str) -> String {
    camel_case(&format!("_{field}")) + "Entry"
}

/// Makes the text declare all entries, because the sender of a descriptor counts them.
pub(super) fn declare_entries(messages: &mut [DescriptorProto]) {
    for message in messages {
        if let Some(options) = message.options.as_mut().filter(|it| it.map_entry()) {
            options.map_entry = None;
            let name = vec![NamePart {
                name_part: OPTION.to_owned(),
                is_extension: false,
            }];
            let option = UninterpretedOption {
                name,
                identifier_value: Some("true".to_owned()),
                ..UninterpretedOption::default()
            };
            options.uninterpreted_option.insert(0, option);
        }
        declare_entries(&mut message.nested_type);
    }
}

/// Gives the declared messages the same indexes in the descriptor as in the text.
pub(super) fn put_hidden_entries_last(messages: &mut [DescriptorProto]) {
    messages.sort_by_key(|it| it.options.as_ref().is_some_and(|it| it.map_entry()));
    messages
        .iter_mut()
        .for_each(|it| put_hidden_entries_last(&mut it.nested_type));
}

/// Makes the text use `map<key, value>` wherever that says the same.
pub(super) fn hide_entries(file: &mut FileDescriptorProto) {
    let (mut uses, mut pending) = (
        BTreeMap::<String, usize>::new(),
        Vec::from_iter(&file.message_type),
    );
    while let Some(message) = pending.pop() {
        message
            .field
            .iter()
            .for_each(|it| *uses.entry(it.type_name().to_owned()).or_default() += 1);
        pending.extend(&message.nested_type);
    }
    file.message_type
        .iter_mut()
        .for_each(|it| hide_in(it, &uses));
}

fn hide_in(message: &mut DescriptorProto, uses: &BTreeMap<String, usize>) {
    let mut names = BTreeSet::from_iter(message.nested_type.iter().map(|it| it.name().to_owned()));
    let mut entries = BTreeMap::new();
    for nested in &mut message.nested_type {
        hide_in(nested, uses);
        if let Some(options) = &mut nested.options
            && (options
                .uninterpreted_option
                .extract_if(.., |it| option_text(it) == "map_entry = true")
                .count()
                > 0
                || options.map_entry())
        {
            options.map_entry = Some(true);
            entries.insert(nested.name().to_owned(), nested);
        }
    }
    // Java begins the name of an entry with a small letter.
    for field in message
        .field
        .iter_mut()
        .filter(|it| uses[it.type_name()] == 1)
    {
        let (written, usual) = (
            field.type_name().rsplit('.').next().unwrap_or_default(),
            entry_name(field.name()),
        );
        if let Some(entry) = entries
            .remove(written)
            .filter(|_| names.insert(usual.clone()))
        {
            (entry.name, field.type_name) = (Some(usual.clone()), Some(usual));
        }
    }
}
