//! Finds the imports of a file among its references and the built-in files, and lets prost-reflect resolve names and
//! options. Nothing is read from a disk.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::prost_types::{FileDescriptorProto, SourceCodeInfo, UninterpretedOption};
use prost_reflect::{DescriptorError, DescriptorPool, FileDescriptor, Value};

use super::aliases;
use super::built_in::{META_FILE, built_in_text, file_of, well_known_file};
use super::encode::encode_in_order;
use super::limits::{
    EXTENSIONS_MAX, IMPORT_DEPTH_MAX, IMPORTS_MAX, OPTION_DEPTH_MAX, at_most, excerpt,
    library_message,
};
use super::options::{ProtobufExtensionNames, decode_file, each_option_list};
use super::parse::parse_file;
use super::tokens::{ProtobufToken, ProtobufTokens};
use crate::schema::ReferencedText;

/// Among its imports; one of which may be called `default`.
const OWN_NAME: &str = "(the schema)";
/// What Confluent's clients call the file.
const SERIALIZED_NAME: &str = "default";

pub(super) struct LinkedProtobuf {
    pub(super) file: FileDescriptor,
    /// The `FileDescriptorProto` for clients.
    pub(super) descriptor: Vec<u8>,
    /// The custom options that nothing defines, in the order of [`each_option_list`]. Confluent's registry takes them, so
    /// they stay in the text.
    pub(super) undefined_options: Vec<Vec<UninterpretedOption>>,
}

/// Which files are loaded, and which of them a file can use.
#[derive(Clone, Copy, PartialEq)]
enum Loading {
    Imported,
    /// All references are loaded first, in their order, so that a chain of imports of any length needs no recursion.
    InOrder,
    /// Confluent's registry finds a type in any reference or built-in file, whatever the imports say. The time for that grows
    /// with the square of their number.
    SeeingAll,
}

pub(super) fn link(
    root: FileDescriptorProto,
    references: &[ReferencedText<'_>],
) -> Result<LinkedProtobuf, String> {
    let mut linked = link_with(root.clone(), references, Loading::Imported);
    if references.len() >= IMPORT_DEPTH_MAX {
        linked = linked.or_else(|_| link_with(root.clone(), references, Loading::InOrder));
    }
    linked.or_else(|why| link_with(root, references, Loading::SeeingAll).map_err(|_| why))
}

fn link_with(
    mut root: FileDescriptorProto,
    references: &[ReferencedText<'_>],
    loading: Loading,
) -> Result<LinkedProtobuf, String> {
    root.name = Some(OWN_NAME.to_owned());
    import_meta_if_used(&mut root);
    let (imports, public) = (root.dependency.clone(), root.public_dependency.clone());
    let mut loader = ProtobufLoader {
        references: references.iter().map(|it| (it.name, it.text)).collect(),
        sees_all: loading == Loading::SeeingAll,
        open: Vec::new(),
        exports: BTreeMap::new(),
        files: Vec::new(),
    };
    for reference in references.iter().filter(|_| loading != Loading::Imported) {
        loader.load(reference.name, OWN_NAME)?;
    }
    loader.add(root)?;
    let (pool, undefined_options) = link_files(loader.files)?;

    let file = pool.get_file_by_name(OWN_NAME).expect("it was just added");
    let mut descriptor = decode_file(&pool, &file.encode_to_vec())?;
    aliases::remove(&mut descriptor);
    let imports = imports.into_iter().map(Value::String).collect();
    let public = public.into_iter().map(Value::I32).collect();
    descriptor.set_field_by_name("name", Value::String(SERIALIZED_NAME.to_owned()));
    descriptor.set_field_by_name("dependency", Value::List(imports));
    descriptor.set_field_by_name("public_dependency", Value::List(public));
    Ok(LinkedProtobuf {
        file,
        descriptor: encode_in_order(descriptor),
        undefined_options,
    })
}

/// Confluent's registry knows `(confluent.field_meta)` and its like without the import.
fn import_meta_if_used(file: &mut FileDescriptorProto) {
    let mut is_used = false;
    each_option_list(file, &mut |options| {
        is_used |= options.iter().flat_map(|it| &it.name).any(|part| {
            let name = part.name_part.trim_start_matches('.');
            name.starts_with("confluent.") && name.ends_with("_meta")
        });
    });
    let is_imported = file.dependency.iter().any(|it| it.ends_with(META_FILE));
    if is_used && !is_imported && file.package() != "confluent" {
        file.dependency.push(META_FILE.to_owned());
    }
}

/// A file, and apart from it its lines: with them the linker's time would grow with their square.
type ProtobufSource = (FileDescriptorProto, SourceCodeInfo);

struct ProtobufLoader<'a> {
    references: BTreeMap<&'a str, &'a str>,
    /// Whether a file can use all that were loaded before it, and can import files that do not exist.
    sees_all: bool,
    /// The files whose imports are being loaded.
    open: Vec<String>,
    /// For each loaded file the places in `files` of those that it passes on with `import public`.
    exports: BTreeMap<String, BTreeSet<usize>>,
    /// Each after its imports.
    files: Vec<ProtobufSource>,
}

impl ProtobufLoader<'_> {
    fn add(&mut self, mut file: FileDescriptorProto) -> Result<(), String> {
        let name = file.name().to_owned();
        at_most(self.open.len(), IMPORT_DEPTH_MAX, "levels of imports")?;
        self.open.push(name.clone());
        let (mut visible, mut exported) = (BTreeSet::new(), BTreeSet::new());
        for (index, import) in file.dependency.iter().enumerate() {
            if file.dependency[..index].contains(import) {
                return Err(in_file(
                    &name,
                    format!("'{}' is imported twice", excerpt(import)),
                ));
            }
            let exists = || {
                self.references.contains_key(&**import)
                    || well_known_file(import).is_some()
                    || built_in_text(import).is_some()
            };
            if self.sees_all && !exists() {
                continue;
            }
            self.load(import, &name)?;
            visible.extend(&self.exports[import]);
            if file.public_dependency.contains(&(index as i32)) {
                exported.extend(&self.exports[import]);
            }
        }
        if self.sees_all {
            for import in built_in_files_of(&file).iter().filter(|it| **it != name) {
                self.load(import, &name)?;
            }
            visible.extend(0..self.files.len());
            file.weak_dependency.clear();
        }
        aliases::add(&mut file);
        self.open.pop();
        at_most(self.files.len(), IMPORTS_MAX, "imports")?;

        // prost-reflect misses public imports of public imports, and takes exponential time for others.
        let name_at = |place: &usize| self.files[*place].0.name().to_owned();
        file.dependency = visible.iter().map(name_at).collect();
        file.public_dependency.clear();
        exported.insert(self.files.len());
        self.exports.insert(name, exported);
        let lines = file.source_code_info.take().unwrap_or_default();
        self.files.push((file, lines));
        Ok(())
    }

    fn load(&mut self, import: &str, importer: &str) -> Result<(), String> {
        if self.exports.contains_key(import) {
            return Ok(());
        }
        self.add(self.find(import).map_err(|why| in_file(importer, why))?)
    }

    fn find(&self, name: &str) -> Result<FileDescriptorProto, String> {
        let shown = excerpt(name);
        if self.open.iter().any(|it| it == name) {
            return Err(format!("the import of '{shown}' is circular"));
        }
        if let Some(file) = well_known_file(name) {
            return Ok(file);
        }
        let parsed = match self.references.get(name) {
            Some(text) => parse_file(text),
            None => parse_file(&built_in_text(name).ok_or_else(|| {
                format!("the import '{shown}' was not found in the schema's references or the built-in files")
            })?),
        };
        let mut file = parsed.map_err(|why| in_file(name, why))?;
        file.name = Some(name.to_owned());
        import_meta_if_used(&mut file);
        Ok(file)
    }
}

/// Those that define the types of its fields.
fn built_in_files_of(file: &FileDescriptorProto) -> BTreeSet<String> {
    let (mut types, mut pending) = (BTreeSet::new(), Vec::from_iter(&file.message_type));
    while let Some(message) = pending.pop() {
        types.extend(message.field.iter().map(|it| it.type_name()));
        pending.extend(&message.nested_type);
    }
    types.into_iter().filter_map(file_of).collect()
}

fn in_file(name: &str, why: String) -> String {
    match name {
        OWN_NAME => why,
        _ => format!("in '{}': {why}", excerpt(name)),
    }
}

/// First without custom options: prost-reflect panics on those whose extensions share a number. Also returns the
/// undefined options of the last file.
fn link_files(
    files: Vec<ProtobufSource>,
) -> Result<(DescriptorPool, Vec<Vec<UninterpretedOption>>), String> {
    let mut pool = DescriptorPool::new();
    let mut has_more_options = false;
    for (file, lines) in &files {
        let mut file = file.clone();
        each_option_list(&mut file, &mut |options| {
            has_more_options |= !options.iter().all(is_simple);
            options.retain(is_simple);
        });
        add_to_pool(&mut pool, file, lines)?;
    }
    vet_extensions(&pool)?;
    let mut undefined = Vec::new();
    if !has_more_options {
        return Ok((pool, undefined));
    }

    let names = ProtobufExtensionNames::of(&pool);
    let mut pool = DescriptorPool::new();
    for (mut file, lines) in files {
        undefined.clear();
        let mut depth = 0;
        each_option_list(&mut file, &mut |options| {
            depth = options.iter().map(depth_of).fold(depth, usize::max);
            undefined.push(options.extract_if(.., |it| !names.resolve(it)).collect());
        });
        at_most(depth, OPTION_DEPTH_MAX, "levels in an option")?;
        add_to_pool(&mut pool, file, &lines)?;
    }
    Ok((pool, undefined))
}

/// The parts of its name or the levels of its value, whichever are more: prost-reflect recurses for both.
fn depth_of(option: &UninterpretedOption) -> usize {
    let mut tokens = ProtobufTokens::new(option.aggregate_value());
    let (mut depth, mut deepest) = (1usize, option.name.len());
    while let Ok(Some(token)) = tokens.read() {
        match token {
            ProtobufToken::Sign('{' | '<') => depth += 1,
            ProtobufToken::Sign('}' | '>') => depth = depth.saturating_sub(1),
            _ => {}
        }
        deepest = deepest.max(depth);
    }
    deepest
}

fn is_simple(option: &UninterpretedOption) -> bool {
    option.aggregate_value.is_none() && matches!(&option.name[..], [only] if !only.is_extension)
}

fn add_to_pool(
    pool: &mut DescriptorPool,
    file: FileDescriptorProto,
    lines: &SourceCodeInfo,
) -> Result<(), String> {
    let name = file.name().to_owned();
    pool.add_file_descriptor_proto(file).map_err(|error| {
        let why = aliases::removed(&library_message(&error)).into_owned();
        match line_of(&error, lines) {
            Some(line) => in_file(&name, format!("line {line}: {why}")),
            None => in_file(&name, why),
        }
    })
}

fn line_of(error: &DescriptorError, lines: &SourceCodeInfo) -> Option<i32> {
    let path = error.path()?;
    let around = lines
        .location
        .iter()
        .filter(|it| path.starts_with(&it.path));
    Some(around.max_by_key(|it| it.path.len())?.span.first()? + 1)
}

fn vet_extensions(pool: &DescriptorPool) -> Result<(), String> {
    at_most(pool.all_extensions().len(), EXTENSIONS_MAX, "extensions")?;
    let mut numbers = BTreeSet::new();
    for extension in pool.all_extensions() {
        let (extended, number) = (extension.containing_message(), extension.number());
        if !numbers.insert((extended.full_name().to_owned(), number)) {
            let name = excerpt(extended.full_name());
            return Err(format!(
                "two extensions of '{name}' have the number {number}"
            ));
        }
    }
    Ok(())
}
