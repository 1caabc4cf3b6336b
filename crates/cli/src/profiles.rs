//! Profiles: several clusters by name, in one file.
//!
//! ```toml
//! current = "prod"                       # used where no other is named
//!
//! [profiles.prod]
//! bootstrap-servers = "a:9092,b:9092"
//! command-config = "/etc/ottla/prod.properties"
//!
//! [profiles.prod.properties]
//! "request.timeout.ms" = "5000"
//! ```
//!
//! The file is `OTTLA_PROFILES`, or `ottla/config.toml` in the user's configuration directory. (`OTTLA_CONFIG` is the
//! broker's.) Changes preserve its comments and its order.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use ottla_config::text::decode;
use toml_edit::{DocumentMut, Item, Table, TableLike, value};

use crate::failure::CommandError;
use crate::properties::ClientProperty;
use crate::sourced::Sourced;

const FILE_VARIABLE: &str = "OTTLA_PROFILES";
const CURRENT: &str = "current";
const PROFILES: &str = "profiles";
const BOOTSTRAP: &str = "bootstrap-servers";
const COMMAND_CONFIG: &str = "command-config";
const PROPERTIES: &str = "properties";

/// The profile that was chosen for this process.
static CHOSEN: OnceLock<Sourced<String>> = OnceLock::new();

/// Connection settings of one cluster.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct ClusterProfile {
    pub(crate) bootstrap_servers: Option<String>,
    pub(crate) command_config: Option<PathBuf>,
    pub(crate) properties: Vec<ClientProperty>,
}

/// Sets the profile that the command line or the environment names. Must be called before any command runs.
pub(crate) fn choose(name: Option<Sourced<String>>) {
    if let Some(name) = name {
        CHOSEN.get_or_init(|| name);
    }
}

/// The name of the profile that the command line or the environment selects.
pub(crate) fn chosen() -> Option<&'static Sourced<String>> {
    CHOSEN.get()
}

/// The profile to use: the one chosen, else the file's current one, if there is any.
pub(crate) fn in_use() -> Result<Option<ClusterProfile>, CommandError> {
    let chosen = chosen().map(|it| it.value.as_str());
    let Some(path) = path() else {
        return match chosen {
            None => Ok(None),
            Some(_) => Err(CommandError::Usage(format!(
                "cannot determine the location of the profiles file: set {FILE_VARIABLE}"
            ))),
        };
    };
    let profiles = Profiles::read(&path)?;
    match chosen.or(profiles.current()) {
        None => Ok(None),
        Some(name) => profiles.get(name).map(Some),
    }
}

/// The path of the file, which need not exist.
pub(crate) fn path() -> Option<PathBuf> {
    let of = |name| std::env::var_os(name).filter(|value| !value.is_empty());
    let directory = || {
        let home = of("HOME").map(|home| PathBuf::from(home).join(".config"));
        let directory = of("XDG_CONFIG_HOME").map(PathBuf::from).or(home)?;
        Some(directory.join("ottla").join("config.toml"))
    };
    of(FILE_VARIABLE).map(PathBuf::from).or_else(directory)
}

/// The parsed profiles file.
pub(crate) struct Profiles {
    path: PathBuf,
    document: DocumentMut,
}

impl Profiles {
    /// Opens the profiles file of this process.
    pub(crate) fn open() -> Result<Self, CommandError> {
        let path = path().ok_or_else(|| {
            CommandError::Failed(format!(
                "cannot determine the location of the profiles file: set {FILE_VARIABLE}"
            ))
        })?;
        Profiles::read(&path)
    }

    /// A file that does not exist has no profiles.
    fn read(path: &Path) -> Result<Self, CommandError> {
        let bytes = match std::fs::read(path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            Err(error) => return Err(file_error(path, &error)),
        };
        let text = decode(&bytes).map_err(|error| file_error(path, &error))?;
        Ok(Profiles {
            document: text
                .parse()
                .map_err(|error: toml_edit::TomlError| file_error(path, &error))?,
            path: path.to_path_buf(),
        })
    }

    /// Replaces the file atomically: a reader sees the old one or the new one.
    pub(crate) fn save(&self) -> Result<(), CommandError> {
        let written = || {
            if let Some(directory) = self.path.parent() {
                std::fs::create_dir_all(directory)?;
            }
            let new = self.path.with_extension("toml.new");
            write_private(&new, &self.document.to_string())?;
            std::fs::rename(&new, &self.path)
        };
        written().map_err(|error| file_error(&self.path, &error))
    }

    /// The profile that is used if no other is given.
    pub(crate) fn current(&self) -> Option<&str> {
        self.document.get(CURRENT)?.as_str()
    }

    /// All names, in the file's order.
    pub(crate) fn names(&self) -> Vec<&str> {
        let table = self.document.get(PROFILES).and_then(Item::as_table_like);
        let names = table
            .into_iter()
            .flat_map(|table| table.iter().map(|(name, _)| name));
        names.collect()
    }

    /// Returns a profile, which has to exist and to be valid.
    pub(crate) fn get(&self, name: &str) -> Result<ClusterProfile, CommandError> {
        let table = self.document.get(PROFILES).and_then(|all| all.get(name));
        let table = table.ok_or_else(|| self.unknown(name))?;
        let wrong = |what: &str| {
            CommandError::Usage(format!("{}: profile {name}: {what}", self.path.display()))
        };
        let table = table
            .as_table_like()
            .ok_or_else(|| wrong("a profile must be a TOML table"))?;
        let known = [BOOTSTRAP, COMMAND_CONFIG, PROPERTIES];
        if let Some((other, _)) = table.iter().find(|(key, _)| !known.contains(key)) {
            return Err(wrong(&format!("{other} is not a known key")));
        }
        let text = |key: &str| match table.get(key) {
            None => Ok(None),
            Some(item) => match item.as_str() {
                Some(text) => Ok(Some(text.to_owned())),
                None => Err(wrong(&format!("{key} is not a string"))),
            },
        };
        Ok(ClusterProfile {
            bootstrap_servers: text(BOOTSTRAP)?,
            command_config: text(COMMAND_CONFIG)?.map(PathBuf::from),
            properties: properties(table)
                .ok_or_else(|| wrong("properties must have string values"))?,
        })
    }

    /// Creates a profile, or changes the settings that `new` has.
    pub(crate) fn set(&mut self, name: &str, new: &ClusterProfile) -> Result<(), CommandError> {
        // An invalid profile is not changed.
        if self.names().contains(&name) {
            self.get(name)?;
        }
        let all = self.document.entry(PROFILES).or_insert_with(|| {
            let mut table = Table::new();
            table.set_implicit(true);
            Item::Table(table)
        });
        let all = all.as_table_like_mut();
        let all = all.ok_or_else(|| {
            CommandError::Usage(format!(
                "{}: {PROFILES} must be a TOML table",
                self.path.display()
            ))
        })?;
        let profile = all.entry(name).or_insert_with(|| Item::Table(Table::new()));
        if let Some(servers) = &new.bootstrap_servers {
            profile[BOOTSTRAP] = value(servers);
        }
        if let Some(path) = &new.command_config {
            profile[COMMAND_CONFIG] = value(path.to_string_lossy().as_ref());
        }
        if !new.properties.is_empty() && profile.get(PROPERTIES).is_none() {
            profile[PROPERTIES] = Item::Table(Table::new());
        }
        for property in &new.properties {
            profile[PROPERTIES][&property.name] = value(property.value.expose());
        }
        Ok(())
    }

    /// Makes this the profile that is used if no other is given.
    pub(crate) fn set_current(&mut self, name: &str) -> Result<(), CommandError> {
        self.get(name)?;
        self.document[CURRENT] = value(name);
        Ok(())
    }

    pub(crate) fn remove(&mut self, name: &str) -> Result<(), CommandError> {
        let all = self
            .document
            .get_mut(PROFILES)
            .and_then(Item::as_table_like_mut);
        if all.and_then(|all| all.remove(name)).is_none() {
            return Err(self.unknown(name));
        }
        if self.current() == Some(name) {
            self.document.remove(CURRENT);
        }
        Ok(())
    }

    fn unknown(&self, name: &str) -> CommandError {
        let known = self.names().join(", ");
        let known = if known.is_empty() {
            "none".to_owned()
        } else {
            known
        };
        let path = self.path.display();
        CommandError::Usage(format!(
            "profile {name} does not exist in {path} (available profiles: {known})"
        ))
    }
}

fn properties(table: &dyn TableLike) -> Option<Vec<ClientProperty>> {
    let Some(properties) = table.get(PROPERTIES) else {
        return Some(Vec::new());
    };
    let texts = properties.as_table_like()?.iter();
    let texts = texts.map(|(name, text)| Some(ClientProperty::new(name, text.as_str()?)));
    texts.collect()
}

/// Writes a file that only this user can read: it may have passwords.
fn write_private(path: &Path, text: &str) -> io::Result<()> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut options = OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options.open(path)?.write_all(text.as_bytes())
}

fn file_error(path: &Path, error: &dyn std::fmt::Display) -> CommandError {
    CommandError::Usage(format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn profiles(text: &str) -> Profiles {
        Profiles {
            path: PathBuf::from("config.toml"),
            document: text.parse().unwrap(),
        }
    }

    const TWO: &str = "\
# mine
current = \"b\"

[profiles.a]
bootstrap-servers = \"a:1\" # the old one

[profiles.b]
command-config = \"b.properties\"
properties = { \"request.timeout.ms\" = \"5\" }
";

    #[test]
    fn profiles_are_read_by_name() {
        let profiles = profiles(TWO);
        assert_eq!(
            (profiles.names(), profiles.current()),
            (vec!["a", "b"], Some("b"))
        );
        assert_eq!(
            profiles.get("a").unwrap().bootstrap_servers.as_deref(),
            Some("a:1")
        );
        let b = profiles.get("b").unwrap();
        assert_eq!(
            b.properties,
            [ClientProperty::new("request.timeout.ms", "5")]
        );
        let Err(CommandError::Usage(text)) = profiles.get("c") else {
            panic!("there is no c");
        };
        assert_eq!(
            text,
            "profile c does not exist in config.toml (available profiles: a, b)"
        );
    }

    #[test]
    fn invalid_profiles_are_errors() {
        for text in [
            "profiles.a = 1",
            "[profiles.a]\nbootstrap-servers = 9092",
            "[profiles.a]\nbootstrap = \"x:1\"",
            "[profiles.a]\nproperties = \"x\"",
            "[profiles.a.properties]\na = 1",
        ] {
            assert!(
                matches!(profiles(text).get("a"), Err(CommandError::Usage(_))),
                "{text}"
            );
        }
    }

    #[test]
    fn comments_and_order_survive_a_change() {
        let mut profiles = profiles(TWO);
        let new = ClusterProfile {
            bootstrap_servers: Some("new:1".to_owned()),
            properties: vec![ClientProperty::new("client.id", "me")],
            ..ClusterProfile::default()
        };
        profiles.set("b", &new).unwrap();
        profiles.set("c", &new).unwrap();
        let b = profiles.get("b").unwrap();
        assert_eq!((b.properties.len(), b.command_config.is_some()), (2, true));
        assert_eq!(profiles.get("c").unwrap(), new);
        profiles.remove("b").unwrap();
        assert_eq!(
            (profiles.names(), profiles.current()),
            (vec!["a", "c"], None)
        );
        let text = profiles.document.to_string();
        assert!(
            text.contains("# mine") || text.contains("# the old one"),
            "{text}"
        );
        assert!(profiles.remove("b").is_err() && profiles.set_current("b").is_err());
    }
}
