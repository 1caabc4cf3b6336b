//! Evaluates a filter expression. It has no recursive descent and no patterns, so each condition reads a value at most
//! once for each step of its path, whoever has written it.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::sync::atomic::AtomicU8;
use std::sync::atomic::Ordering::Relaxed;

use ottla_schema::{RecordPart, Schema, SchemaType};

use super::instant::instant_of;
use crate::decode::{Content, DecodedRecord};
use crate::json::{children, string_of};

/// The values of [`Condition::history`]; 0 means that it has not been evaluated.
const NEVER_FOUND: u8 = 1;
const FOUND: u8 = 2;

/// It is made by [`str::parse`].
#[derive(Debug)]
pub struct FilterExpression(pub(super) FilterNode);

#[derive(Debug)]
pub(super) enum FilterNode {
    Any(Vec<FilterNode>),
    All(Vec<FilterNode>),
    Not(Box<FilterNode>),
    Condition(Condition),
}

/// It holds if the test holds for any value at the path.
#[derive(Debug)]
pub(super) struct Condition {
    /// The path as it was written.
    pub(super) text: String,
    pub(super) root: PathRoot,
    pub(super) steps: Vec<PathStep>,
    /// Without a test, the value must be neither null nor false.
    pub(super) test: Option<(Comparison, Scalar<'static>)>,
    pub(super) history: AtomicU8,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum PathRoot {
    Part(RecordPart),
    /// The message type of a part.
    Message(RecordPart),
    Headers,
    Topic,
    Partition,
    Offset,
    Timestamp,
}

#[derive(Debug, PartialEq)]
pub(super) enum PathStep {
    Member(String),
    Item(usize),
    Each,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    Contains,
    StartsWith,
    EndsWith,
}

#[derive(Debug, PartialEq)]
pub(super) enum Scalar<'a> {
    Null,
    Boolean(bool),
    /// Its digits.
    Number(Cow<'a, str>),
    Text(Cow<'a, str>),
    /// The JSON of an object or an array.
    Structure(&'a str),
}

/// The search for the values at one path in one record.
struct PathWalk<'a> {
    /// It gets each value, and returns whether the search ends there.
    take: &'a mut dyn FnMut(&Scalar<'_>) -> bool,
    /// Protobuf's `order_id` is also known as `orderId`.
    is_protobuf: bool,
    /// A path can leave out these names of the types in Avro unions.
    branches: &'a [String],
    /// It can also name the type of a record that is in no such union.
    schema: Option<&'a Schema>,
    path: &'a [PathStep],
    has_found: bool,
}

impl FilterExpression {
    pub(super) fn holds(&self, decoded: &DecodedRecord<'_>) -> bool {
        self.0.holds(decoded)
    }

    /// Whether it may have held for the values that a tombstone deletes.
    pub(super) fn may_have_held(&self, tombstone: &DecodedRecord<'_>) -> bool {
        self.0.without_value(tombstone) != Some(false)
    }

    pub(super) fn missing_paths(&self) -> Vec<&str> {
        let (mut pending, mut paths) = (vec![&self.0], Vec::new());
        while let Some(node) = pending.pop() {
            match node {
                FilterNode::Any(nodes) | FilterNode::All(nodes) => {
                    pending.extend(nodes.iter().rev())
                }
                FilterNode::Not(node) => pending.push(node),
                FilterNode::Condition(it)
                    if it.history.load(Relaxed) == NEVER_FOUND && !paths.contains(&&*it.text) =>
                {
                    paths.push(&*it.text);
                }
                FilterNode::Condition(_) => {}
            }
        }
        paths
    }
}

impl FilterNode {
    fn holds(&self, decoded: &DecodedRecord<'_>) -> bool {
        match self {
            FilterNode::Any(nodes) => nodes.iter().any(|it| it.holds(decoded)),
            FilterNode::All(nodes) => nodes.iter().all(|it| it.holds(decoded)),
            FilterNode::Not(node) => !node.holds(decoded),
            FilterNode::Condition(condition) => condition.holds(decoded),
        }
    }

    /// Returns `None` if the result depends on the contents of the value.
    fn without_value(&self, tombstone: &DecodedRecord<'_>) -> Option<bool> {
        let combined = |nodes: &[FilterNode], decisive: bool| {
            let mut result = Some(!decisive);
            for node in nodes {
                match node.without_value(tombstone) {
                    Some(it) if it == decisive => return Some(decisive),
                    Some(_) => {}
                    None => result = None,
                }
            }
            result
        };
        match self {
            FilterNode::Any(nodes) => combined(nodes, true),
            FilterNode::All(nodes) => combined(nodes, false),
            FilterNode::Not(node) => node.without_value(tombstone).map(|it| !it),
            FilterNode::Condition(it) => (!it.reads_value()).then(|| it.holds(tombstone)),
        }
    }
}

impl Condition {
    /// A test whether there is a value at all does not count.
    fn reads_value(&self) -> bool {
        let tests_presence =
            self.steps.is_empty() && matches!(self.test, None | Some((_, Scalar::Null)));
        self.root == PathRoot::Message(RecordPart::Value)
            || self.root == PathRoot::Part(RecordPart::Value) && !tests_presence
    }

    fn holds(&self, decoded: &DecodedRecord<'_>) -> bool {
        let (holds, has_found) = self.walk(decoded, &mut |it| self.accepts(it));
        // As in jq, what is missing is null, but an empty array has no items.
        holds
            || (!has_found && !self.steps.contains(&PathStep::Each) && self.accepts(&Scalar::Null))
    }

    /// Passes the values at the path to `take` until it returns true. Returns whether it has, and whether there was any value.
    pub(super) fn walk(
        &self,
        decoded: &DecodedRecord<'_>,
        take: &mut dyn FnMut(&Scalar<'_>) -> bool,
    ) -> (bool, bool) {
        let mut walk = PathWalk {
            take,
            is_protobuf: false,
            branches: &[],
            schema: None,
            path: &self.steps,
            has_found: false,
        };
        let (record, steps) = (decoded.record, &self.steps[..]);
        let number = |number: i64| Scalar::Number(number.to_string().into());
        let holds = match self.root {
            PathRoot::Part(part) => {
                let part = decoded.part(part);
                if let Some(found) = &part.schema {
                    walk.is_protobuf = found.schema.schema_type() == SchemaType::Protobuf;
                    walk.schema = Some(&found.schema);
                    walk.branches = &found.schema.type_names().branches;
                }
                walk.visit(&Scalar::of_content(&part.content), steps)
            }
            PathRoot::Message(part) => {
                let message = decoded.part(part).message.as_deref();
                message.is_some_and(|it| walk.visit(&Scalar::Text(it.into()), steps))
            }
            PathRoot::Headers => {
                let (step, rest) = steps.split_first().unwrap_or((&PathStep::Each, &[]));
                let mut named = record.headers.iter().filter(|it| match step {
                    PathStep::Member(name) => it.key == name.as_bytes(),
                    PathStep::Item(_) | PathStep::Each => true,
                });
                named.any(|it| {
                    walk.visit(
                        &Scalar::of_content(
                            &it.value.as_deref().map_or(Content::Null, Content::of),
                        ),
                        rest,
                    )
                })
            }
            PathRoot::Topic => walk.visit(&Scalar::Text(decoded.topic.into()), steps),
            PathRoot::Partition => walk.visit(&number(decoded.partition.into()), steps),
            PathRoot::Offset => walk.visit(&number(record.offset.0), steps),
            PathRoot::Timestamp => walk.visit(&number(record.timestamp), steps),
        };
        let history = if walk.has_found { FOUND } else { NEVER_FOUND };
        if self.history.load(Relaxed) < history {
            self.history.fetch_max(history, Relaxed);
        }
        (holds, walk.has_found)
    }

    fn accepts(&self, found: &Scalar<'_>) -> bool {
        let Some((comparison, operand)) = &self.test else {
            return !matches!(found, Scalar::Null | Scalar::Boolean(false));
        };
        let order = || found.compare(operand);
        let texts = || found.text().zip(operand.text());
        match (comparison, found) {
            (Comparison::Equal, _) => order() == Some(Ordering::Equal),
            (Comparison::NotEqual, _) => order() != Some(Ordering::Equal),
            (Comparison::Less, _) => order().is_some_and(Ordering::is_lt),
            (Comparison::LessOrEqual, _) => order().is_some_and(Ordering::is_le),
            (Comparison::Greater, _) => order().is_some_and(Ordering::is_gt),
            (Comparison::GreaterOrEqual, _) => order().is_some_and(Ordering::is_ge),
            (Comparison::Contains, Scalar::Structure(json)) => children(json)
                .any(|(_, it)| Scalar::of_json(it).compare(operand) == Some(Ordering::Equal)),
            (Comparison::Contains, _) => texts().is_some_and(|(text, part)| text.contains(part)),
            (Comparison::StartsWith, _) => {
                texts().is_some_and(|(text, part)| text.starts_with(part))
            }
            (Comparison::EndsWith, _) => texts().is_some_and(|(text, part)| text.ends_with(part)),
        }
    }
}

impl PathWalk<'_> {
    fn visit(&mut self, value: &Scalar<'_>, steps: &[PathStep]) -> bool {
        if let Some(inner) = self.without_type_name(value, steps.first()) {
            return self.visit(&Scalar::of_json(inner), steps);
        }
        let Some((step, rest)) = steps.split_first() else {
            self.has_found = true;
            return (self.take)(value);
        };
        let Scalar::Structure(json) = value else {
            return false;
        };
        let mut children = children(json);
        let child = match step {
            PathStep::Each => {
                return children.any(|(_, it)| self.visit(&Scalar::of_json(it), rest));
            }
            PathStep::Item(index) => children.nth(*index).filter(|(name, _)| name.is_none()),
            PathStep::Member(wanted) => {
                children.find(|(name, _)| name.as_ref().is_some_and(|it| self.is_name(it, wanted)))
            }
        };
        match child {
            Some((_, child)) => self.visit(&Scalar::of_json(child), rest),
            None => self.names_implied_type(steps) && self.visit(value, rest),
        }
    }

    /// Whether the first of the steps that are left names the type of a record whose JSON does not. An earlier version of a
    /// union has such records.
    fn names_implied_type(&self, steps: &[PathStep]) -> bool {
        let (Some(schema), [PathStep::Member(name), ..]) = (self.schema, steps) else {
            return false;
        };
        let taken = self.path[..self.path.len() - steps.len()].iter();
        let taken = taken.map(|step| match step {
            PathStep::Member(name) => Some(&**name),
            PathStep::Item(_) | PathStep::Each => None,
        });
        schema.type_names().implied.contains(name)
            && schema.implies_type(&Vec::from_iter(taken), name)
    }

    /// If the value is under the name of its type, and the next step does not use that name, returns the value itself.
    fn without_type_name<'j>(
        &self,
        value: &Scalar<'j>,
        next: Option<&PathStep>,
    ) -> Option<&'j str> {
        let Scalar::Structure(json) = *value else {
            return None;
        };
        let mut members = (!self.branches.is_empty()).then(|| children(json))?;
        let (name, inner) = members.next()?;
        let name = name.filter(|name| self.branches.iter().any(|it| it == name))?;
        let is_used = matches!(next, Some(PathStep::Member(it)) if *it == name);
        (!is_used && members.next().is_none()).then_some(inner)
    }

    fn is_name(&self, name: &str, wanted: &str) -> bool {
        let in_camel_case = || {
            let mut letters = wanted.chars();
            let mut words = name.split('_').enumerate();
            let is_prefix = words.all(|(index, word)| {
                word.chars().enumerate().all(|(at, it)| {
                    letters.next()
                        == Some(if index > 0 && at == 0 {
                            it.to_ascii_uppercase()
                        } else {
                            it
                        })
                })
            });
            is_prefix && letters.next().is_none()
        };
        name == wanted || (self.is_protobuf && in_camel_case())
    }
}

impl<'a> Scalar<'a> {
    fn of_content(content: &'a Content<'_>) -> Scalar<'a> {
        match content {
            Content::Json(json) => Scalar::of_json(json.trim_ascii()),
            Content::PossiblyJson(json) => Scalar::Structure(json),
            Content::Null | Content::Text(_) | Content::Bytes(_) => {
                content.text().map_or(Scalar::Null, Scalar::Text)
            }
        }
    }

    fn of_json(json: &'a str) -> Scalar<'a> {
        match json.as_bytes().first() {
            Some(b'{' | b'[') => Scalar::Structure(json),
            Some(b'"') => Scalar::Text(string_of(json).unwrap_or_default()),
            Some(b't') => Scalar::Boolean(true),
            Some(b'f') => Scalar::Boolean(false),
            Some(b'n') | None => Scalar::Null,
            Some(_) => Scalar::Number(json.into()),
        }
    }

    /// A string has no quotes.
    pub(super) fn shown(&self) -> &str {
        match self {
            Scalar::Null => "null",
            Scalar::Boolean(true) => "true",
            Scalar::Boolean(false) => "false",
            Scalar::Number(text) | Scalar::Text(text) => text,
            Scalar::Structure(json) => json,
        }
    }

    fn text(&self) -> Option<&str> {
        match self {
            Scalar::Number(text) | Scalar::Text(text) => Some(text),
            Scalar::Null | Scalar::Boolean(_) | Scalar::Structure(_) => None,
        }
    }

    /// A number is also compared with a string that holds one: keys and headers are strings.
    fn compare(&self, other: &Scalar<'_>) -> Option<Ordering> {
        match (self, other) {
            (Scalar::Null, Scalar::Null) => Some(Ordering::Equal),
            (Scalar::Boolean(left), Scalar::Boolean(right)) => Some(left.cmp(right)),
            (Scalar::Text(text), Scalar::Boolean(right)) => {
                Some(text.parse::<bool>().ok()?.cmp(right))
            }
            (Scalar::Text(left), Scalar::Text(right)) => {
                let as_times =
                    instant_of(right).and_then(|right| Some(instant_of(left)?.cmp(&right)));
                as_times.or_else(|| Some(left.cmp(right)))
            }
            _ => {
                let (left, right) = self.text().zip(other.text())?;
                match left.parse::<i128>().ok().zip(right.parse::<i128>().ok()) {
                    Some((left, right)) => Some(left.cmp(&right)),
                    None => left.parse::<f64>().ok()?.partial_cmp(&right.parse().ok()?),
                }
            }
        }
    }
}
