use super::*;
use crate::raw_setting::SettingSource;

const FILES: &[(&str, &str)] = &[
    ("/secrets/a.properties", "key=one\nempty=\nkey=two"),
    ("/secrets/password", "hunter2\n"),
    ("/secrets/bad.properties", "key=\\u00"),
    ("/other/a.properties", "key=three"),
];

fn read(path: &Path) -> io::Result<Vec<u8>> {
    let file = FILES.iter().find(|(name, _)| Path::new(name) == path);
    let (_, text) = file.ok_or(io::ErrorKind::NotFound)?;
    Ok(text.as_bytes().to_vec())
}

/// `/link` leads to `/other`.
fn resolve(path: &Path) -> io::Result<PathBuf> {
    Ok(path
        .strip_prefix("/link")
        .map_or_else(|_| path.to_owned(), |rest| Path::new("/other").join(rest)))
}

fn replace(settings: &[(&str, &str)], text: &str) -> Result<ProvidedText, String> {
    let mut given: Vec<_> = settings
        .iter()
        .map(|(name, value)| RawSetting {
            key: format!("config.providers{name}"),
            value: (*value).to_owned(),
            source: SettingSource::Default,
        })
        .collect();
    let environment =
        [("A", "1"), ("B", "2")].map(|(name, value)| (name.to_owned(), value.to_owned()));
    let files = FileReader { read, resolve };
    let providers = ConfigProviders::take(&mut given, environment.into(), files);
    providers.replace(text).map_err(|error| error.to_string())
}

fn check(text: &str, expected: Result<&str, &str>) {
    let settings = [
        ("", "file, directory,env,limited,vault,none"),
        (
            ".file.class",
            "org.apache.kafka.common.config.provider.FileConfigProvider",
        ),
        (
            ".directory.class",
            "org.apache.kafka.common.config.provider.DirectoryConfigProvider",
        ),
        (
            ".env.class",
            "org.apache.kafka.common.config.provider.EnvVarConfigProvider",
        ),
        (".env.param.allowlist.pattern", "[AC]"),
        (
            ".limited.class",
            "org.apache.kafka.common.config.provider.FileConfigProvider",
        ),
        (".limited.param.allowed.paths", "/more,/secrets"),
        (".vault.class", "com.example.Vault"),
    ];
    let found = replace(&settings, text).map(|provided| provided.text);
    assert_eq!(
        found,
        expected.map(str::to_owned).map_err(str::to_owned),
        "{text}"
    );
}

#[test]
fn placeholders_are_replaced_by_values_of_files_and_variables() {
    check("${file:/secrets/a.properties:key}", Ok("two"));
    check("a${file:/secrets/a.properties:empty}b", Ok("ab"));
    check("${directory:/secrets:password}", Ok("hunter2\n"));
    check("${env:A}-${env::A}", Ok("1-1"));
    check("${limited:/secrets/a.properties:key}", Ok("two"));
}

#[test]
fn what_is_not_a_placeholder_is_left_as_it_is() {
    for text in [
        "", "$", "${", "${}", "${A}", "${env:A", "{env:A}", "$${A}", "}${",
    ] {
        check(text, Ok(text));
    }
    check("${A} ${env:A}", Ok("${A} 1"));
}

#[test]
fn placeholders_of_unknown_providers_are_left_and_reported() {
    let provided = |text: &str, has_unknown| {
        Ok(ProvidedText {
            text: text.to_owned(),
            has_unknown,
        })
    };
    assert_eq!(replace(&[], "a${env:A}b"), provided("a${env:A}b", true));
    assert_eq!(replace(&[], "a${A}b"), provided("a${A}b", false));
}

#[test]
fn missing_values_and_providers_are_errors() {
    for (text, why) in [
        (
            "${file:/secrets/a.properties:none}",
            "/secrets/a.properties has no key none",
        ),
        (
            "${file:/none:key}",
            "/none cannot be read: entity not found",
        ),
        (
            "${file:/secrets/bad.properties:key}",
            "/secrets/bad.properties cannot be read: \\u must be followed by four hexadecimal digits",
        ),
        (
            "${file:key}",
            "a placeholder for file needs a path: ${file:path:key}",
        ),
        (
            "${directory:/secrets:../other/a.properties}",
            "/secrets has no key ../other/a.properties",
        ),
        ("${directory:/secrets:..}", "/secrets has no key .."),
        ("${env:C}", "there is no environment variable C"),
        (
            "${env:B}",
            "B does not match config.providers.env.param.allowlist.pattern",
        ),
        (
            "${env:/x:A}",
            "a placeholder for env cannot have a path: ${env:VARIABLE}",
        ),
        (
            "${none:x}",
            "config.providers lists none, but config.providers.none.class is not set",
        ),
        (
            "${vault:x:y}",
            "config provider vault uses the class com.example.Vault, which Ottla cannot load: use \
             FileConfigProvider, DirectoryConfigProvider or EnvVarConfigProvider from \
             org.apache.kafka.common.config.provider.*",
        ),
    ] {
        check(text, Err(why));
    }
}

#[test]
fn files_outside_of_the_allowed_paths_are_not_read() {
    for path in ["/other/a.properties", "/link/a.properties"] {
        let why = format!("{path} is not in config.providers.limited.param.allowed.paths");
        check(&format!("${{limited:{path}:key}}"), Err(&why));
    }
}
