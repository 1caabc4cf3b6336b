//! `--print-config`: all effective settings with their values and sources. `--print-template`: a file with all
//! settings.

use super::keys;
use super::typed::Config;

impl Config {
    /// One line `key=value  # source` for each effective setting, sorted by name. Settings without a value are left
    /// out, and those that another one overrides, for example `log.retention.hours` if `log.retention.ms` is set.
    pub fn print(&self) -> String {
        let lines: Vec<_> = self
            .settings
            .view()
            .into_iter()
            .filter(|view| !self.settings.is_overridden(view.name))
            .filter_map(|view| {
                let value = view.value?;
                Some((format!("{}={value}", view.name), view.source))
            })
            .collect();
        let width = lines
            .iter()
            .map(|(setting, _)| setting.len())
            .filter(|width| *width <= WIDTH_MAX)
            .max()
            .unwrap_or(0);
        lines
            .into_iter()
            .map(|(setting, source)| format!("{setting:width$}  # {source}\n"))
            .collect()
    }
}

/// The maximum width of the column with the settings: the sources of longer ones are not aligned.
const WIDTH_MAX: usize = 58;

/// A properties file in which all settings are commented out: each with its description and default.
pub fn template() -> String {
    let mut keys: Vec<_> = keys::all().collect();
    keys.sort_unstable_by_key(|key| key.name);
    keys.iter()
        .map(|key| {
            let default = key.default.unwrap_or_default();
            format!("# {}\n#{}={default}\n\n", key.doc, key.name)
        })
        .collect()
}
