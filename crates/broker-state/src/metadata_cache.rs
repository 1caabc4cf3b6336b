//! The cluster metadata of this broker: one immutable image, replaced as a whole.
//!
//! Handlers take the current image once per request, so that a response never mixes two images.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use arc_swap::ArcSwap;
use ottla_metadata::image::MetadataImage;
use ottla_protocol::Offset;
use tokio::sync::watch;

/// Holds the current metadata image.
pub struct MetadataCache {
    current: ArcSwap<MetadataImage>,
    /// The offset of the metadata log up to which records are in the image.
    end_offset: watch::Sender<Offset>,
    /// Whether clients have quotas. Each request asks for it.
    has_client_quotas: AtomicBool,
    /// Likewise, whether a listener refuses connections.
    has_standby_listeners: AtomicBool,
    tenants_version: AtomicU64,
}

impl Default for MetadataCache {
    fn default() -> Self {
        MetadataCache::new()
    }
}

impl MetadataCache {
    /// Starts with the image of an empty metadata log.
    pub fn new() -> Self {
        MetadataCache {
            current: ArcSwap::from_pointee(MetadataImage::default()),
            end_offset: watch::Sender::new(Offset::ZERO),
            has_client_quotas: AtomicBool::new(false),
            has_standby_listeners: AtomicBool::new(false),
            tenants_version: AtomicU64::new(0),
        }
    }

    /// The current image.
    pub fn current(&self) -> Arc<MetadataImage> {
        self.current.load_full()
    }

    pub fn has_client_quotas(&self) -> bool {
        self.has_client_quotas.load(Ordering::Relaxed)
    }

    /// It grows whenever the tenant of a client may have changed. It is 0 until there is a tenant.
    pub fn tenants_version(&self) -> u64 {
        self.tenants_version.load(Ordering::Acquire)
    }

    /// Whether a link closes this listener, because its clients belong to the other cluster.
    pub fn is_standby_listener(&self, name: &str) -> bool {
        self.has_standby_listeners.load(Ordering::Relaxed)
            && self
                .current
                .load()
                .standby_listeners()
                .any(|it| it.eq_ignore_ascii_case(name))
    }

    /// The offset of the metadata log up to which records are in the image, at least.
    pub fn end_offset(&self) -> Offset {
        *self.end_offset.borrow()
    }

    /// Notifies of each new image, with its end offset.
    pub fn subscribe(&self) -> watch::Receiver<Offset> {
        self.end_offset.subscribe()
    }

    /// Replaces the image. Only the metadata runner calls this.
    pub(crate) fn publish(&self, next: Arc<MetadataImage>, end_offset: Offset) {
        let has_client_quotas = !next.client_quotas().is_empty();
        self.has_standby_listeners
            .store(next.standby_listeners().next().is_some(), Ordering::Relaxed);
        let before = self.current.swap(Arc::clone(&next));
        // An ACL can make a member an operator of the cluster, which belongs to no tenant.
        let has_other_acls =
            !next.tenants().is_empty() && !next.acls_by_id().ptr_eq(before.acls_by_id());
        if has_other_acls || !next.tenants().ptr_eq(before.tenants()) {
            self.tenants_version.fetch_add(1, Ordering::Release);
        }
        self.has_client_quotas
            .store(has_client_quotas, Ordering::Relaxed);
        self.end_offset.send_replace(end_offset);
    }
}
