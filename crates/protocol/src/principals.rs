//! Principals as people write them in ACLs and tenants.

/// Fails if the type of a principal differs from a usual one only in letter case, because such an ACL would match nobody.
pub fn check_principal_type(principal: &str) -> Result<(), String> {
    let (kind, name) = principal.split_once(':').unwrap_or_default();
    let mut usual = ["User", "Role", "Group"].into_iter();
    match usual.find(|it| *it != kind && it.eq_ignore_ascii_case(kind)) {
        Some(meant) => Err(format!(
            "the principal {principal} would match nobody, because its type is case-sensitive: write {meant}:{name}"
        )),
        None => Ok(()),
    }
}
