//! One tenant or namespace, as its configs define it.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use ottla_protocol::extensions::tenants::{
    ADMINS, MEMBERS, POLICY_CONFIGS, PREFIXES, SUSPENDED, TenantLimit, list_items, own_prefix,
    parent_of,
};

use super::table::{RESERVED_PREFIXES, SUBJECT_FRAMES, wrappers};
use crate::acl::{
    AclEntry, AclHost, EVERYBODY, Operation, PatternType, Permission, ROLE_PREFIX, ResourceType,
};
use crate::config::is_true;
use crate::image::Configs;
use crate::policy::TopicRules;

const NAME_CHARACTERS_MAX: usize = 48;
pub(super) const PREFIX_CHARACTERS_MAX: usize = 100;
const ITEMS_MAX: usize = 100;
const VALUE_BYTES_MAX: usize = 8 << 10;

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Tenant {
    pub name: Arc<str>,
    pub prefixes: Vec<String>,
    pub admins: Vec<String>,
    pub members: Vec<String>,
    pub is_suspended: bool,
    pub configs: Arc<Configs>,
    limits: BTreeMap<TenantLimit, LimitRange>,
}

/// Only the produce and consume rates of a tenant can have a ceiling above what is reserved.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct LimitRange {
    pub reserved: u64,
    pub ceiling: u64,
}

impl Tenant {
    /// Reads configs that [`check_tenant`] has accepted. Returns `None` if they define no tenant.
    pub fn read(name: &str, configs: &Arc<Configs>) -> Option<Tenant> {
        let list = |key: &str| {
            configs
                .get(key)
                .map(|it| Vec::from_iter(list_items(it).map(str::to_owned)))
        };
        let limits = TenantLimit::ALL.into_iter().filter_map(|limit| {
            let own = configs
                .get(limit.config())
                .and_then(|it| LimitRange::parse(it));
            let default = limit
                .default_for_tenants()
                .filter(|_| parent_of(name).is_none());
            Some((
                limit,
                own.or(default.map(|it| LimitRange {
                    reserved: it,
                    ceiling: it,
                }))?,
            ))
        });
        Some(Tenant {
            name: name.into(),
            prefixes: list(PREFIXES)?,
            admins: list(ADMINS).unwrap_or_default(),
            members: list(MEMBERS).unwrap_or_default(),
            is_suspended: is_true(configs.get(SUSPENDED)),
            limits: limits.collect(),
            configs: Arc::clone(configs),
        })
    }

    /// The tenant that this namespace is in; `None` for a tenant.
    pub fn parent(&self) -> Option<&str> {
        parent_of(&self.name)
    }

    /// The limit that is set, or else the default.
    pub fn limit(&self, limit: TenantLimit) -> Option<LimitRange> {
        self.limits.get(&limit).copied()
    }

    /// The permissions of an admin, as the ACLs that would give them to this principal.
    pub fn admin_acls<'a>(&'a self, principal: &'a str) -> impl Iterator<Item = AclEntry> + 'a {
        // With permissions on a user, an admin could create delegation tokens for a user that it must not manage.
        self.owned_patterns(principal)
            .filter(|it| it.resource_type != ResourceType::User)
    }

    /// ACLs that allow a principal everything that the tenant owns.
    pub fn owned_patterns<'a>(&'a self, principal: &'a str) -> impl Iterator<Item = AclEntry> + 'a {
        let wrapped = ResourceType::ALL
            .iter()
            .flat_map(|kind| wrappers(*kind).iter().map(|it| (*kind, *it)));
        let prefixed = wrapped.flat_map(|(kind, wrapper)| {
            self.prefixes
                .iter()
                .map(move |it| (kind, format!("{wrapper}{it}")))
        });
        let subjects = SUBJECT_FRAMES.map(|(before, after)| {
            (
                ResourceType::Topic,
                format!("{before}{}{}", self.name, char::from(after)),
            )
        });
        prefixed
            .chain(subjects)
            .map(move |(resource_type, resource_name)| AclEntry {
                resource_type,
                pattern_type: PatternType::Prefixed,
                resource_name,
                principal: principal.to_owned(),
                host: AclHost::new("*"),
                operation: Operation::All,
                permission: Permission::Allow,
            })
    }
}

/// For example `tenant acme` or `namespace acme.prod`.
impl fmt::Display for Tenant {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if self.parent().is_some() {
            "namespace"
        } else {
            "tenant"
        };
        write!(formatter, "{kind} {}", self.name)
    }
}

impl LimitRange {
    /// Reads `NUMBER` or `NUMBER..NUMBER`.
    pub fn parse(text: &str) -> Option<LimitRange> {
        let (reserved, ceiling) = text.split_once("..").unwrap_or((text, text));
        let range = LimitRange {
            reserved: reserved.trim().parse().ok()?,
            ceiling: ceiling.trim().parse().ok()?,
        };
        (range.reserved <= range.ceiling).then_some(range)
    }

    pub fn can_rise(self) -> bool {
        self.ceiling > self.reserved
    }
}

/// Checks the name and the configs of a tenant, as far as other tenants do not matter.
///
/// # Errors
/// The text says what is wrong.
pub fn check_tenant(name: &str, configs: &Configs) -> Result<(), String> {
    check_name(name)?;
    for (key, value) in configs {
        if value.len() > VALUE_BYTES_MAX || list_items(value).count() > ITEMS_MAX {
            return Err(format!(
                "a config of a tenant must not have more than {VALUE_BYTES_MAX} bytes or {ITEMS_MAX} items"
            ));
        }
        match (
            key.as_str(),
            TenantLimit::ALL.into_iter().find(|it| it.config() == key),
        ) {
            (_, Some(limit)) => check_limit(name, limit, value)?,
            (PREFIXES, _) => check_prefixes(name, value)?,
            (ADMINS | MEMBERS, _) => list_items(value).try_for_each(check_principal)?,
            (SUSPENDED, _) if ["true", "false"].contains(&&*value.trim().to_ascii_lowercase()) => {}
            (SUSPENDED, _) => return Err(format!("{SUSPENDED} must be true or false")),
            _ if POLICY_CONFIGS.contains(&key.as_str()) => {}
            _ => return Err(format!("{key:.100} is not a config of a tenant")),
        }
    }
    TopicRules::parse(configs)
        .map(drop)
        .map_err(|error| error.to_string())
}

fn check_name(name: &str) -> Result<(), String> {
    let is_valid = |part: &str| {
        let is_allowed = |it: u8| it.is_ascii_lowercase() || it.is_ascii_digit() || it == b'-';
        (1..=NAME_CHARACTERS_MAX).contains(&part.len())
            && part.bytes().all(is_allowed)
            && !part.starts_with('-')
    };
    if name.splitn(2, '.').all(is_valid) {
        return Ok(());
    }
    Err(format!(
        "the name of a tenant must have from 1 to {NAME_CHARACTERS_MAX} lowercase letters, digits or dashes, and must not begin \
         with a dash. A namespace is named TENANT.NAME, and cannot have namespaces of its own"
    ))
}

fn check_prefixes(name: &str, list: &str) -> Result<(), String> {
    let own = own_prefix(name);
    if !list_items(list).any(|it| it == own) {
        return Err(format!("{PREFIXES} must include \"{own}\""));
    }
    for prefix in list_items(list) {
        // An underscore elsewhere would collide with a dot in the prefix of another tenant.
        let rest = prefix.strip_prefix('_').unwrap_or(prefix);
        let is_valid = rest.starts_with(|it: char| it.is_ascii_alphanumeric())
            && rest
                .bytes()
                .all(|it| it.is_ascii_alphanumeric() || b".-".contains(&it))
            && rest.ends_with(['.', '-'])
            && prefix.len() <= PREFIX_CHARACTERS_MAX;
        if !is_valid {
            return Err(format!(
                "{prefix:?} is not a valid prefix: a prefix has at most {PREFIX_CHARACTERS_MAX} letters, digits, dots and dashes, \
                 can begin with one underscore, and must end with a dot or a dash"
            ));
        } else if let Some(reserved) = RESERVED_PREFIXES.iter().find(|it| prefix.starts_with(**it))
        {
            return Err(format!(
                "names that begin with \"{reserved}\" are reserved, so no tenant can own them"
            ));
        }
    }
    Ok(())
}

fn check_principal(principal: &str) -> Result<(), String> {
    let is_complete = principal
        .split_once(':')
        .is_some_and(|(kind, name)| !kind.is_empty() && !name.is_empty());
    if !is_complete {
        Err(format!(
            "{principal:?} is not a principal: write it as User:NAME or Group:NAME"
        ))
    } else if principal == EVERYBODY || principal.starts_with(ROLE_PREFIX) {
        // The admins of a tenant can give its roles to anybody.
        Err(format!(
            "{principal:?} cannot be an admin or a member: name users, or groups of access tokens"
        ))
    } else {
        Ok(())
    }
}

fn check_limit(name: &str, limit: TenantLimit, text: &str) -> Result<(), String> {
    let config = limit.config();
    let is_byte_rate = matches!(limit, TenantLimit::ProduceRate | TenantLimit::ConsumeRate);
    match LimitRange::parse(text) {
        None if is_byte_rate => Err(format!(
            "{config} must be a whole number, or a range such as 1000..5000 that begins with the smaller one"
        )),
        None => Err(format!("{config} must be a whole number")),
        Some(range) if range.can_rise() && (!is_byte_rate || parent_of(name).is_some()) => {
            Err(format!(
                "{config} cannot be a range: only the produce and consume rates of a tenant can, and those of a namespace cannot"
            ))
        }
        Some(range) if range.reserved == 0 && TenantLimit::RATES.contains(&limit) => Err(format!(
            "{config} must be at least 1: use `ottla tenant suspend` to stop a tenant"
        )),
        Some(_) => Ok(()),
    }
}
