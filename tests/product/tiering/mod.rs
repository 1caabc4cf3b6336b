//! Tiered storage, backups in and restores from the object store, and clones.

mod backup_damage;
mod backup_history;
mod backup_tiered;
pub(crate) mod backups;
mod clones;
mod rehearsal;
mod tiered_directory;
mod tiered_ownership;
pub(crate) mod tiered_restore;
mod tiered_s3;
pub(crate) mod tiered_safety;
mod tiered_topic_restore;

use ottla_tests::Suite;

pub(crate) fn suite() -> Suite {
    let mut suite = Suite::new(&[]);
    tiered_directory::add(&mut suite);
    tiered_s3::add(&mut suite);
    tiered_restore::add(&mut suite);
    tiered_safety::add(&mut suite);
    tiered_ownership::add(&mut suite);
    tiered_topic_restore::add(&mut suite);
    backups::add(&mut suite);
    backup_damage::add(&mut suite);
    backup_history::add(&mut suite);
    backup_tiered::add(&mut suite);
    rehearsal::add(&mut suite);
    clones::add(&mut suite);
    suite
}
