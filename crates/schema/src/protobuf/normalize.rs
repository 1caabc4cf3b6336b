//! The normalized text: full names, one spelling of options, and a fixed order wherever order has no meaning. It has one
//! for messages, which records name by index, and for the first value of an enum, which is the default.

use std::mem;

use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
};

use super::link::LinkedProtobuf;
use super::maps::hide_entries;
use super::option_text::option_name;
use super::options::{decode_with_written_options, each_option_list};
use super::text::{file_text, has_groups};

pub(super) fn normalized_text(linked: &LinkedProtobuf) -> Result<String, String> {
    let mut file = decode_with_written_options(linked.file.parent_pool(), &linked.descriptor)?;
    let mut undefined = linked.undefined_options.iter();
    each_option_list(&mut file, &mut |options| {
        options.extend(undefined.next().into_iter().flatten().cloned());
        // Stable, for the values of a repeated option.
        options.sort_by_cached_key(option_name);
    });
    hide_entries(&mut file);
    sort_imports(&mut file);
    sort_extensions(&mut file.extension);
    file.message_type.iter_mut().for_each(sort_message);
    file.enum_type.iter_mut().for_each(sort_enum);
    Ok(file_text(&file))
}

fn sort_imports(file: &mut FileDescriptorProto) {
    let mut imports: Vec<(String, i32)> = mem::take(&mut file.dependency)
        .into_iter()
        .zip(0..)
        .collect();
    imports.sort();
    for indexes in [&mut file.public_dependency, &mut file.weak_dependency] {
        let marked = (0..)
            .zip(&imports)
            .filter(|(_, (_, old))| indexes.contains(old));
        *indexes = marked.map(|(new, _)| new).collect();
    }
    file.dependency = imports.into_iter().map(|(name, _)| name).collect();
}

fn sort_extensions(extensions: &mut [FieldDescriptorProto]) {
    extensions.sort_by_cached_key(|it| (it.extendee.clone(), it.number));
}

fn sort_message(message: &mut DescriptorProto) {
    // A group is a message too.
    if !has_groups(message) {
        message.field.sort_by_key(|it| it.number);
    }
    message.reserved_range.sort_by_key(|it| it.start);
    message.reserved_name.sort();
    message.extension_range.sort_by_key(|it| it.start);
    sort_extensions(&mut message.extension);
    message.nested_type.iter_mut().for_each(sort_message);
    message.enum_type.iter_mut().for_each(sort_enum);
}

fn sort_enum(enumeration: &mut EnumDescriptorProto) {
    if let Some((_, others)) = enumeration.value.split_first_mut() {
        others.sort_by_key(|it| it.number);
    }
    enumeration.reserved_range.sort_by_key(|it| it.start);
    enumeration.reserved_name.sort();
}
