//! The limits of tenants and their use, as the command line and the console show them.

use ottla_protocol::extensions::tenants::{TenantLimit, TenantStatus};

use super::quantities::format_bytes;

/// For example `1.5 MiB/s`. It is a dash while the use is unknown.
pub fn format_use(limit: TenantLimit, status: &TenantStatus) -> String {
    status
        .used
        .get(limit.name())
        .map_or("-".to_owned(), |it| format_amount(limit, *it))
}

/// `range` has the reserved amount and the ceiling.
pub fn format_limit(limit: TenantLimit, range: Option<(u64, u64)>) -> String {
    match range {
        None => "none".to_owned(),
        Some((reserved, ceiling)) if reserved == ceiling => format_amount(limit, ceiling),
        Some((reserved, ceiling)) => format!(
            "{} to {}",
            format_amount(limit, reserved),
            format_amount(limit, ceiling)
        ),
    }
}

pub fn state_name(is_suspended: bool, status: &TenantStatus) -> &'static str {
    match (is_suspended, status.is_full) {
        (true, _) => "suspended",
        (false, true) => "full",
        (false, false) => "active",
    }
}

fn format_amount(limit: TenantLimit, amount: u64) -> String {
    match limit {
        TenantLimit::ProduceRate | TenantLimit::ConsumeRate => {
            format!("{}/s", format_bytes(amount as f64))
        }
        TenantLimit::RequestTime => format!("{amount}%"),
        _ if limit.is_size() => format_bytes(amount as f64),
        _ => amount.to_string(),
    }
}
