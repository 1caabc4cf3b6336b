//! Whether a reader can read all that a writer writes, with the findings of Java's `SchemaCompatibility` in its order.
//!
//! A pair with a named type is compared once, and counts as compatible while that lasts: so circles end. Its findings
//! keep the path of that first time. A comparison that meets a limit has that as its only message.

use std::collections::BTreeMap;

use super::finding::{AvroFinding, AvroFindings, AvroPath, AvroPathPart, AvroVerdict};
use super::name::shortened;
use super::types::{
    AvroEnum, AvroField, AvroKind, AvroPrimitive, AvroRecord, AvroType, AvroTypeId, AvroTypes,
};

/// Each type of one schema can meet each of the other. Versions of one schema take a few steps for each field.
const COMPARISON_STEPS_MAX: usize = 1_000_000;

const COMPARISON_DEPTH_MAX: usize = 512;

/// In a larger union, only the branches whose names fit are tried.
const BRANCHES_TRIED_MAX: usize = 16;

pub(super) fn incompatibilities(
    readers: &AvroTypes,
    reader: AvroTypeId,
    writers: &AvroTypes,
    writer: AvroTypeId,
) -> Vec<String> {
    let mut comparison = AvroComparison {
        readers,
        writers,
        findings: AvroFindings::default(),
        verdicts: BTreeMap::new(),
        unions: BTreeMap::new(),
        steps: 0,
        depth: 0,
    };
    match comparison.pair(reader, writer, AvroPath::default()) {
        Ok(verdict) => comparison.findings.messages(verdict),
        Err(why) => vec![format!("The schemas cannot be compared: {why}")],
    }
}

type AvroCompared = Result<AvroVerdict, String>;

/// The branches of a union by simple name and namespace. Each is also there for any namespace, as `None`; those
/// without a name are under the empty one.
type AvroBranchIndex<'a> = BTreeMap<(&'a str, Option<&'a str>), Vec<AvroTypeId>>;

struct AvroComparison<'a> {
    readers: &'a AvroTypes,
    writers: &'a AvroTypes,
    findings: AvroFindings<'a>,
    verdicts: BTreeMap<(AvroTypeId, AvroTypeId), AvroVerdict>,
    unions: BTreeMap<AvroTypeId, AvroBranchIndex<'a>>,
    steps: usize,
    depth: usize,
}

impl<'a> AvroComparison<'a> {
    fn spend(&mut self, steps: usize) -> Result<(), String> {
        self.steps += steps;
        if self.steps > COMPARISON_STEPS_MAX {
            return Err(format!(
                "the schemas are too complex for the compatibility check, which is limited to \
                 {COMPARISON_STEPS_MAX} steps"
            ));
        }
        if self.depth > COMPARISON_DEPTH_MAX {
            return Err(format!(
                "the types are nested deeper than {COMPARISON_DEPTH_MAX} levels"
            ));
        }
        Ok(())
    }

    fn pair(&mut self, reader: AvroTypeId, writer: AvroTypeId, path: AvroPath) -> AvroCompared {
        self.spend(1)?;
        // A type without a name is used at one place only
        let may_recur = self.readers[reader]
            .name()
            .or(self.writers[writer].name())
            .is_some();
        if may_recur {
            if let Some(&verdict) = self.verdicts.get(&(reader, writer)) {
                return Ok(verdict);
            }
            self.verdicts
                .insert((reader, writer), AvroVerdict::default());
        }
        self.depth += 1;
        let verdict = self.new_pair(reader, writer, path)?;
        self.depth -= 1;
        if may_recur {
            self.verdicts.insert((reader, writer), verdict);
        }
        Ok(verdict)
    }

    fn pair_at(
        &mut self,
        key: &'static str,
        reader: AvroTypeId,
        writer: AvroTypeId,
        path: AvroPath,
    ) -> AvroCompared {
        let path = self.findings.below(path, AvroPathPart::Key(key));
        self.pair(reader, writer, path)
    }

    fn found_at(&mut self, key: &'static str, it: AvroFinding<'a>, path: AvroPath) -> AvroVerdict {
        let path = self.findings.below(path, AvroPathPart::Key(key));
        self.findings.one(it, path)
    }

    fn new_pair(&mut self, reader: AvroTypeId, writer: AvroTypeId, path: AvroPath) -> AvroCompared {
        use AvroKind::{Array, Enum, Fixed, Map, Primitive, Record, Union};
        let (reader_type, writer_type) = (&self.readers[reader], &self.writers[writer]);
        let content = match (&reader_type.kind, &writer_type.kind) {
            (_, Union(branches)) => return self.writer_union(reader, branches, path),
            (Union(branches), _) => return self.reader_union(reader, branches, writer, path),
            (Primitive(reader), Primitive(writer)) if reads(*reader, *writer) => {
                return Ok(AvroVerdict::default());
            }
            (Array(reader), Array(writer)) => return self.pair_at("items", *reader, *writer, path),
            (Map(reader), Map(writer)) => return self.pair_at("values", *reader, *writer, path),
            (Fixed(reader), Fixed(writer)) if reader == writer => AvroVerdict::default(),
            (&Fixed(reader), &Fixed(writer)) => {
                self.found_at("size", AvroFinding::Size { reader, writer }, path)
            }
            (Enum(reader), Enum(writer)) => self.symbols(reader, writer, path)?,
            (Record(reader), Record(record)) => self.fields(reader, record, writer, path)?,
            (reader, writer) => {
                return Ok(self
                    .findings
                    .one(AvroFinding::Type { reader, writer }, path));
            }
        };
        let names = self.names(reader_type, writer_type, path)?;
        Ok(self.findings.join(names, content))
    }

    /// Namespaces count only for aliases.
    fn names(&mut self, reader: &AvroType, writer: &'a AvroType, path: AvroPath) -> AvroCompared {
        let (Some(name), Some(writer)) = (reader.name(), writer.name()) else {
            return Ok(AvroVerdict::default());
        };
        if name.simple == writer.simple {
            return Ok(AvroVerdict::default());
        }
        self.spend(reader.aliases().len())?;
        // Java finds no alias without a namespace in a type that has one
        let is_found = name.namespace.is_empty() || !writer.namespace.is_empty();
        Ok(if is_found && reader.aliases().contains(writer) {
            AvroVerdict::default()
        } else {
            self.found_at("name", AvroFinding::Name { writer }, path)
        })
    }

    fn symbols(
        &mut self,
        reader: &'a AvroEnum,
        writer: &'a AvroEnum,
        path: AvroPath,
    ) -> AvroCompared {
        self.spend(writer.symbols.len().min(reader.symbols.len()))?;
        if reader.default.is_some() || writer.symbols_not_in(reader).next().is_none() {
            return Ok(AvroVerdict::default());
        }
        Ok(self.found_at("symbols", AvroFinding::Symbols { reader, writer }, path))
    }

    fn fields(
        &mut self,
        reader: &'a AvroRecord,
        writer: &AvroRecord,
        writer_id: AvroTypeId,
        path: AvroPath,
    ) -> AvroCompared {
        let mut verdict = AvroVerdict::default();
        for (index, field) in reader.fields.iter().enumerate() {
            self.spend(1 + field.aliases.len())?;
            let path = self.findings.below(path, AvroPathPart::Field(index));
            let of_field = match (
                written_type(field, writer)?,
                &self.readers[field.type_id].kind,
            ) {
                (Some(written), _) => self.pair_at("type", field.type_id, written, path)?,
                (None, _) if field.default.is_some() => continue,
                // Java compares such an enum with the whole record, and so reports a mismatch of types
                (None, AvroKind::Enum(it)) if it.default.is_some() => {
                    self.pair_at("type", field.type_id, writer_id, path)?
                }
                (None, _) => self
                    .findings
                    .one(AvroFinding::NoDefault { field: &field.name }, path),
            };
            verdict = self.findings.join(verdict, of_field);
        }
        Ok(verdict)
    }

    fn writer_union(
        &mut self,
        reader: AvroTypeId,
        branches: &[AvroTypeId],
        path: AvroPath,
    ) -> AvroCompared {
        let mut verdict = AvroVerdict::default();
        for (index, &branch) in branches.iter().enumerate() {
            let path = self.findings.below(path, AvroPathPart::Branch(index));
            let of_branch = if !matches!(self.readers[reader].kind, AvroKind::Union(_)) {
                self.pair(reader, branch, path)?
            } else if self
                .pair(reader, branch, AvroPath::default())?
                .is_compatible()
            {
                continue;
            } else {
                let writer = &self.writers[branch].kind;
                self.findings.one(AvroFinding::Branch { writer }, path)
            };
            verdict = self.findings.join(verdict, of_branch);
        }
        Ok(verdict)
    }

    fn reader_union(
        &mut self,
        union: AvroTypeId,
        branches: &[AvroTypeId],
        writer: AvroTypeId,
        path: AvroPath,
    ) -> AvroCompared {
        if branches.len() <= BRANCHES_TRIED_MAX {
            for &branch in branches {
                if self
                    .pair(branch, writer, AvroPath::default())?
                    .is_compatible()
                {
                    return Ok(AvroVerdict::default());
                }
            }
        } else if self.large_union_reads(union, branches, writer)? {
            return Ok(AvroVerdict::default());
        }
        let writer = &self.writers[writer].kind;
        Ok(self.findings.one(AvroFinding::Branch { writer }, path))
    }

    fn large_union_reads(
        &mut self,
        union: AvroTypeId,
        branches: &[AvroTypeId],
        writer: AvroTypeId,
    ) -> Result<bool, String> {
        if !self.unions.contains_key(&union) {
            let index = self.branch_index(branches)?;
            self.unions.insert(union, index);
        }
        let name = self.writers[writer].name();
        let (simple, namespace) = name.map_or(("", ""), |it| (&it.simple, &it.namespace));
        // The same full name first, since many namespaces may share a simple one
        for key in [(simple, Some(namespace)), (simple, None)] {
            let mut tried = 0;
            while let Some(&branch) = self.unions[&union].get(&key).and_then(|it| it.get(tried)) {
                if self
                    .pair(branch, writer, AvroPath::default())?
                    .is_compatible()
                {
                    return Ok(true);
                }
                tried += 1;
            }
        }
        Ok(false)
    }

    fn branch_index(&mut self, branches: &[AvroTypeId]) -> Result<AvroBranchIndex<'a>, String> {
        let mut index = AvroBranchIndex::new();
        for &branch in branches {
            let it = &self.readers[branch];
            self.spend(1 + it.aliases().len())?;
            let simple = it.name().map_or("", |name| &name.simple);
            index.entry((simple, None)).or_default().push(branch);
            for name in it.name().into_iter().chain(it.aliases()) {
                index
                    .entry((&name.simple, Some(&name.namespace)))
                    .or_default()
                    .push(branch);
            }
        }
        Ok(index)
    }
}

fn reads(reader: AvroPrimitive, writer: AvroPrimitive) -> bool {
    use AvroPrimitive::{Bytes, Double, Float, Int, Long, String};
    reader == writer
        || matches!(
            (reader, writer),
            (Long, Int)
                | (Float, Int | Long)
                | (Double, Int | Long | Float)
                | (Bytes, String)
                | (String, Bytes)
        )
}

/// The type of the writer's field that has the name of this one, or one of its aliases.
fn written_type(field: &AvroField, writer: &AvroRecord) -> Result<Option<AvroTypeId>, String> {
    let names = std::iter::once(&field.name).chain(&field.aliases);
    let mut positions = names.filter_map(|name| writer.position(name));
    match (positions.next(), positions.next()) {
        (first, None) => Ok(first.map(|position| writer.fields[position].type_id)),
        _ => Err(format!(
            "the reader's field '{}' matches more than one of the writer's fields by name or alias",
            shortened(&field.name)
        )),
    }
}
