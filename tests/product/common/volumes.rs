//! Brokers with small file systems of their own. This needs root, `unshare` and `mount`.

use std::path::Path;

use ottla_tests::BrokerSettings;

/// Gives a broker one log directory for each size, in MiB. Only the broker sees the file systems, which end with its process.
/// On each, 64 MiB are the reserve and 24 MiB the spare files.
pub(crate) fn on_volumes(
    settings: BrokerSettings,
    mount_point: &Path,
    sizes: &[u32],
) -> BrokerSettings {
    let volumes = (0..)
        .zip(sizes)
        .map(|(number, size)| (mount_point.join(number.to_string()), size));
    let volumes = Vec::from_iter(volumes);
    let mount = |(at, size): &(std::path::PathBuf, &u32)| {
        let at = at.display();
        format!("mkdir -p '{at}' && mount -t tmpfs -o size={size}m tmpfs '{at}' && ")
    };
    let script = String::from_iter(volumes.iter().map(mount)) + "exec \"$0\" \"$@\"";
    let directories = volumes
        .iter()
        .map(|it| it.0.join("data").display().to_string());
    let mut settings = settings.with("ottla.wal.bytes", "0");
    if sizes.len() > 1 {
        settings = settings.with("log.dirs", &Vec::from_iter(directories).join(","));
    }
    settings.launch.command_prefix = ["unshare", "--mount", "--", "sh", "-c", &script]
        .map(str::to_owned)
        .into();
    settings.launch.data = Some(volumes[0].0.join("data"));
    settings
}
