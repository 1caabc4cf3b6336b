//! From texts to types. A name may be used before its definition; such uses are linked at the end of each text.
//!
//! The recursion follows the JSON, whose depth is bounded.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::sync::Arc;

use super::defaults::{AvroDefaults, double_from_text};
use super::json::{AvroJson, AvroMembers, member};
use super::name::{AvroName, shortened, validate_length, validate_name};
use super::redefinition::is_repetition;
use super::types::{
    AvroDefinition, AvroEnum, AvroField, AvroKind, AvroPrimitive, AvroRecord, AvroType, AvroTypeId,
    AvroTypes,
};
use crate::schema::SchemaRules;

/// The longest array of Java: it bounds a fixed, and the items of an array or a map.
pub(super) const JAVA_LENGTH_MAX: usize = i32::MAX as usize - 8;

/// These are no properties, even where they have no meaning.
const TYPE_KEYS: &[&str] = &[
    "type",
    "name",
    "namespace",
    "doc",
    "aliases",
    "fields",
    "symbols",
    "items",
    "values",
    "size",
];
const FIELD_KEYS: &[&str] = &["name", "type", "doc", "default", "order", "aliases"];

#[derive(Default)]
pub(super) struct AvroParser {
    types: AvroTypes,
    defined: BTreeMap<AvroName, AvroTypeId>,
    defaults: AvroDefaults,
    rules: SchemaRules,
    /// The records whose definitions have begun and not ended.
    enclosing: Vec<AvroName>,
    /// Where the parser is, for messages; empty outside all named types.
    place: Arc<str>,
    /// What is left to do at the end of the text, each with its place.
    forwards: Vec<(AvroTypeId, AvroName, Arc<str>)>,
    unions: Vec<(AvroTypeId, Arc<str>)>,
}

impl AvroParser {
    /// Reads one text, whose named types the later ones may use. After an error the parser is of no use.
    pub(super) fn document(
        &mut self,
        text: &str,
        rules: SchemaRules,
    ) -> Result<AvroTypeId, String> {
        self.rules = rules;
        let json = AvroJson::parse(text)?;
        let first = self.types.0.len();
        let root = self
            .any_type(&json)
            .and_then(|root| self.finish(first, root));
        root.map_err(|cause| {
            if self.place.is_empty() {
                cause
            } else {
                format!("{}: {cause}", self.place)
            }
        })
    }

    pub(super) fn into_types(mut self) -> AvroTypes {
        self.types.0.shrink_to_fit();
        self.types
    }

    fn namespace(&self) -> Arc<str> {
        let innermost = self.enclosing.last();
        innermost
            .map(|name| name.namespace.clone())
            .unwrap_or_default()
    }

    fn add(&mut self, kind: AvroKind, properties: AvroMembers) -> AvroTypeId {
        self.types.0.push(AvroType {
            kind,
            definition: None,
            properties,
        });
        AvroTypeId(self.types.0.len() - 1)
    }

    fn any_type(&mut self, json: &AvroJson) -> Result<AvroTypeId, String> {
        match json {
            AvroJson::String(name) => self.type_by_name(name),
            AvroJson::Array(branches) => self.union(branches),
            AvroJson::Object(members) => self.object(members),
            _ => Err("a type must be a string, an object or an array".to_owned()),
        }
    }

    fn type_by_name(&mut self, text: &str) -> Result<AvroTypeId, String> {
        if let Some(primitive) = AvroPrimitive::from_keyword(text) {
            return Ok(self.add(AvroKind::Primitive(primitive), Vec::new()));
        }
        if text.starts_with('.') {
            return Err(format!("the type '{}' is not defined", shortened(text)));
        }
        let name = AvroName::new(text, &self.namespace());
        let as_written = || self.defined.get(&AvroName::new(text, &Arc::default()));
        if let Some(&id) = self.defined.get(&name).or_else(as_written) {
            return Ok(id);
        }
        let is_enclosing = self.enclosing.contains(&name);
        let id = self.add(AvroKind::Forward { is_enclosing }, Vec::new());
        self.forwards.push((id, name, self.place.clone()));
        Ok(id)
    }

    fn union(&mut self, branches: &[AvroJson]) -> Result<AvroTypeId, String> {
        let mut ids = Vec::new();
        for branch in branches {
            if matches!(branch, AvroJson::Array(_)) {
                return Err("a union cannot directly contain another union".to_owned());
            }
            ids.push(self.any_type(branch)?);
        }
        let id = self.add(AvroKind::Union(ids), Vec::new());
        self.unions.push((id, self.place.clone()));
        Ok(id)
    }

    fn object(&mut self, members: &AvroMembers) -> Result<AvroTypeId, String> {
        let keyword = required_text(members, "type")?;
        let kind = match keyword {
            "record" | "error" | "enum" | "fixed" => return self.named_type(keyword, members),
            "array" => AvroKind::Array(self.any_type(required(members, "items")?)?),
            "map" => AvroKind::Map(self.any_type(required(members, "values")?)?),
            _ => match AvroPrimitive::from_keyword(keyword) {
                Some(primitive) => AvroKind::Primitive(primitive),
                None => return self.type_by_name(keyword),
            },
        };
        let properties = type_properties(&kind, members)?;
        Ok(self.add(kind, properties))
    }

    fn named_type(&mut self, keyword: &str, members: &AvroMembers) -> Result<AvroTypeId, String> {
        let name = defined_name(members, self.namespace(), self.rules)?;
        let place = format!("in {keyword} '{}'", name.shortened());
        let outer_place = mem::replace(&mut self.place, place.into());
        let kind = match keyword {
            "enum" => enumeration(members, self.rules)?,
            "fixed" => fixed(members)?,
            _ => self.record(&name, keyword == "error", members)?,
        };
        let id = self.define(name, kind, members)?;
        self.place = outer_place;
        Ok(id)
    }

    fn define(
        &mut self,
        name: AvroName,
        kind: AvroKind,
        members: &AvroMembers,
    ) -> Result<AvroTypeId, String> {
        let properties = type_properties(&kind, members)?;
        let id = self.add(kind, properties);
        self.types[id].definition = Some(Box::new(AvroDefinition {
            doc: text(members, "doc").map(str::to_owned),
            aliases: type_aliases(members, &name.namespace, self.rules)?,
            name: name.clone(),
        }));
        let first = *self.defined.entry(name).or_insert(id);
        if first == id || is_repetition(&self.types, first, id) {
            Ok(id)
        } else {
            Err("a different type with this name is already defined".to_owned())
        }
    }

    fn record(
        &mut self,
        name: &AvroName,
        is_error: bool,
        members: &AvroMembers,
    ) -> Result<AvroKind, String> {
        let record_place = self.place.clone();
        self.enclosing.push(name.clone());
        let mut fields = Vec::new();
        for field in required_list(members, "fields")? {
            let AvroJson::Object(members) = field else {
                return Err("a field must be an object".to_owned());
            };
            let field_name = required_text(members, "name")?;
            validate_name("field name", field_name, self.rules)?;
            self.place = field_place(name, field_name);
            let type_id = self.any_type(required(members, "type")?)?;
            fields.push(self.field(field_name, type_id, members)?);
            self.place = record_place.clone();
        }
        self.enclosing.pop();
        let sorted = sorted_indexes("field", fields.len(), |index| &fields[index].name)?;
        Ok(AvroKind::Record(Box::new(AvroRecord {
            is_error,
            fields,
            sorted,
        })))
    }

    fn field(
        &mut self,
        name: &str,
        type_id: AvroTypeId,
        members: &AvroMembers,
    ) -> Result<AvroField, String> {
        let is_fraction = matches!(
            self.types[type_id].kind,
            AvroKind::Primitive(AvroPrimitive::Float | AvroPrimitive::Double)
        );
        let mut default = member(members, "default").cloned();
        if is_fraction
            && let Some(AvroJson::String(text)) = &default
            && let Some(number) = double_from_text(text)
        {
            default = Some(AvroJson::Double(number));
        }
        let field = AvroField {
            name: name.to_owned(),
            type_id,
            doc: text(members, "doc").map(str::to_owned),
            default,
            order: order(members)?,
            aliases: distinct(aliases(members)?.into_iter().map(str::to_owned)),
            properties: members_without(members, FIELD_KEYS),
        };
        if self.rules == SchemaRules::New {
            self.defaults.validate(&self.types, &field)?;
        }
        Ok(field)
    }

    /// Links the types from `first` on, and checks what needs the links.
    fn finish(&mut self, first: usize, root: AvroTypeId) -> Result<AvroTypeId, String> {
        let has_forwards = !self.forwards.is_empty();
        self.link(first)?;
        for (id, place) in mem::take(&mut self.unions) {
            validate_branches(&self.types, id).inspect_err(|_| self.place = place)?;
        }
        if has_forwards && self.rules == SchemaRules::New {
            self.validate_defaults(first)?;
        }
        // A text that repeats a definition of a reference stands for that one
        let first_definition = self.types[root]
            .name()
            .and_then(|name| self.defined.get(name));
        Ok(first_definition.copied().unwrap_or(root))
    }

    fn link(&mut self, first: usize) -> Result<(), String> {
        let mut targets = BTreeMap::new();
        for (id, name, place) in mem::take(&mut self.forwards) {
            let Some(&target) = self.defined.get(&name) else {
                self.place = place;
                return Err(format!("the type '{}' is not defined", name.shortened()));
            };
            targets.insert(id, target);
        }
        let link = |id: &mut AvroTypeId| *id = targets.get(id).copied().unwrap_or(*id);
        for it in &mut self.types.0[first..] {
            match &mut it.kind {
                AvroKind::Array(inner) | AvroKind::Map(inner) => link(inner),
                AvroKind::Union(branches) => branches.iter_mut().for_each(link),
                AvroKind::Record(record) => {
                    record
                        .fields
                        .iter_mut()
                        .for_each(|field| link(&mut field.type_id));
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn validate_defaults(&mut self, first: usize) -> Result<(), String> {
        for it in &self.types.0[first..] {
            if let (AvroKind::Record(record), Some(name)) = (&it.kind, it.name()) {
                for field in &record.fields {
                    let validated = self.defaults.validate(&self.types, field);
                    validated.inspect_err(|_| self.place = field_place(name, &field.name))?;
                }
            }
        }
        Ok(())
    }
}

fn field_place(record: &AvroName, field: &str) -> Arc<str> {
    format!(
        "in field '{}' of '{}'",
        shortened(field),
        record.shortened()
    )
    .into()
}

fn validate_branches(types: &AvroTypes, union: AvroTypeId) -> Result<(), String> {
    let AvroKind::Union(branches) = &types[union].kind else {
        return Ok(());
    };
    let mut seen = BTreeSet::new();
    for &branch in branches {
        let (name, keyword) = (types[branch].name(), types[branch].kind.keyword());
        if !seen.insert(name.map_or((keyword, ""), |it| (&it.simple, &it.namespace))) {
            let name = name.map_or(keyword.to_owned(), AvroName::shortened);
            return Err(format!("the union contains '{name}' twice"));
        }
    }
    Ok(())
}

fn defined_name(
    members: &AvroMembers,
    inherited: Arc<str>,
    rules: SchemaRules,
) -> Result<AvroName, String> {
    let namespace = text(members, "namespace").map_or(inherited, Arc::from);
    let name = AvroName::new(required_text(members, "name")?, &namespace);
    name.validate(rules)?;
    if name.namespace.is_empty() && AvroPrimitive::from_keyword(&name.simple).is_some() {
        return Err(format!(
            "the name '{name}' is reserved for a primitive type"
        ));
    }
    Ok(name)
}

fn enumeration(members: &AvroMembers, rules: SchemaRules) -> Result<AvroKind, String> {
    let mut symbols = Vec::new();
    for symbol in required_list(members, "symbols")? {
        let symbol = symbol.as_str().ok_or("a symbol must be a string")?;
        validate_name("symbol", symbol, rules)?;
        symbols.push(symbol.to_owned());
    }
    let sorted = sorted_indexes("symbol", symbols.len(), |index| &symbols[index])?;
    let default = text(members, "default").map(str::to_owned);
    if let Some(default) = default.as_ref().filter(|it| !symbols.contains(it)) {
        return Err(format!(
            "the default '{}' is not one of the enum's symbols",
            shortened(default)
        ));
    }
    Ok(AvroKind::Enum(Box::new(AvroEnum {
        symbols,
        default,
        sorted,
    })))
}

fn fixed(members: &AvroMembers) -> Result<AvroKind, String> {
    let size = match required(members, "size")? {
        AvroJson::Integer(size) => usize::try_from(*size).ok(),
        _ => None,
    };
    let kind = size
        .filter(|&size| size <= JAVA_LENGTH_MAX)
        .map(AvroKind::Fixed);
    kind.ok_or_else(|| format!("\"size\" must be an integer from 0 to {JAVA_LENGTH_MAX}"))
}

fn order(members: &AvroMembers) -> Result<Option<&'static str>, String> {
    let Some(order) = member(members, "order") else {
        return Ok(None);
    };
    match order.as_str().map(str::to_uppercase).as_deref() {
        Some("ASCENDING") => Ok(None),
        Some("DESCENDING") => Ok(Some("descending")),
        Some("IGNORE") => Ok(Some("ignore")),
        _ => Err("\"order\" must be ascending, descending or ignore".to_owned()),
    }
}

fn aliases(members: &AvroMembers) -> Result<Vec<&str>, String> {
    let aliases = match member(members, "aliases") {
        None => Some(Vec::new()),
        Some(AvroJson::Array(items)) => items.iter().map(AvroJson::as_str).collect(),
        Some(_) => None,
    };
    aliases.ok_or_else(|| "\"aliases\" must be an array of strings".to_owned())
}

fn type_aliases(
    members: &AvroMembers,
    namespace: &Arc<str>,
    rules: SchemaRules,
) -> Result<Vec<AvroName>, String> {
    let mut names = Vec::new();
    for alias in aliases(members)? {
        // Any namespace will do: an alias is how a type leaves an invalid one
        let name = AvroName::new(alias, namespace);
        validate_name("alias", &name.simple, rules)?;
        validate_length("namespace", &name.namespace)?;
        names.push(name);
    }
    Ok(distinct(names.into_iter()))
}

fn type_properties(kind: &AvroKind, members: &AvroMembers) -> Result<AvroMembers, String> {
    let mut properties = members_without(members, TYPE_KEYS);
    match kind {
        AvroKind::Enum(_) => properties.retain(|(key, _)| key != "default"),
        // Java's clients could not read such a schema
        AvroKind::Record(_) | AvroKind::Array(_) | AvroKind::Map(_) => {
            if let Some((key, _)) = properties.iter().find(|(_, it)| it.has_huge_integer()) {
                let key = shortened(key);
                return Err(format!(
                    "the property '{key}' contains an integer that does not fit in 64 bits"
                ));
            }
        }
        _ => {}
    }
    Ok(properties)
}

fn members_without(members: &AvroMembers, keys: &[&str]) -> AvroMembers {
    let others = members
        .iter()
        .filter(|(key, _)| !keys.contains(&key.as_str()));
    others.cloned().collect()
}

fn distinct<T: Clone + Ord>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut seen = BTreeSet::new();
    items.filter(|item| seen.insert(item.clone())).collect()
}

/// Rejects names that repeat.
fn sorted_indexes<'a>(
    what: &str,
    count: usize,
    name: impl Fn(usize) -> &'a String,
) -> Result<Vec<usize>, String> {
    let mut sorted: Vec<usize> = (0..count).collect();
    sorted.sort_by_key(|&index| name(index));
    match sorted
        .windows(2)
        .find(|pair| name(pair[0]) == name(pair[1]))
    {
        Some(pair) => Err(format!(
            "the {what} '{}' is defined twice",
            shortened(name(pair[0]))
        )),
        None => Ok(sorted),
    }
}

/// What is no string counts as missing.
fn text<'a>(members: &'a AvroMembers, key: &str) -> Option<&'a str> {
    member(members, key).and_then(AvroJson::as_str)
}

fn required<'a>(members: &'a AvroMembers, key: &str) -> Result<&'a AvroJson, String> {
    member(members, key).ok_or_else(|| format!("\"{key}\" is missing"))
}

fn required_text<'a>(members: &'a AvroMembers, key: &str) -> Result<&'a str, String> {
    let text = required(members, key)?.as_str();
    text.ok_or_else(|| format!("\"{key}\" must be a string"))
}

fn required_list<'a>(members: &'a AvroMembers, key: &str) -> Result<&'a [AvroJson], String> {
    match required(members, key)? {
        AvroJson::Array(items) => Ok(items),
        _ => Err(format!("\"{key}\" must be an array")),
    }
}
