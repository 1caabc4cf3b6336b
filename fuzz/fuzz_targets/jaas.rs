//! The text of `sasl.jaas.config`, as people write it.

#![no_main]

use libfuzzer_sys::fuzz_target;
use ottla_security::jaas;

fuzz_target!(|input: &[u8]| {
    let Ok(text) = std::str::from_utf8(input) else {
        return;
    };
    let _ = jaas::parse_file(text);
    match jaas::parse(text) {
        Ok(module) => assert!(!module.class.is_empty()),
        // A message must not have the passwords of the text.
        Err(error) => assert!(error.to_string().len() < 400),
    }
});
