//! How much one user may take of something that all users share.

/// Three quarters of what the others leave, so that the next user always finds some room.
pub(crate) fn share_of(capacity: usize, used_by_others: usize) -> usize {
    let left = capacity.saturating_sub(used_by_others);
    left - left / 4
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_user_leaves_a_quarter_until_almost_nothing_is_left() {
        assert_eq!(share_of(256, 0), 192);
        assert_eq!(share_of(256, 192), 48);
        assert_eq!(share_of(256, 255), 1);
        assert_eq!(share_of(256, 300), 0);
    }
}
