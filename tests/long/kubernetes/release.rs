//! Runs `helm` and `kubectl` for the release `ottla` in a namespace.

use std::path::{Path, PathBuf};
use std::time::Duration;

use ottla_tests::{Tool, folders, wait};
use serde_json::json;

pub(super) const WITHIN: Duration = Duration::from_secs(600);
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const VALUES: &str = "image.repository=localhost/ottla,image.pullPolicy=Never,resources.requests.cpu=100m,storage.size=1Gi";

pub(super) struct Release {
    namespace: &'static str,
}

pub(super) fn chart() -> PathBuf {
    folders::workspace().join("docker/chart")
}

pub(super) fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let held = wait::poll_at(POLL_INTERVAL, WITHIN, || holds().then_some(()));
    assert!(held.is_some(), "timed out waiting until {what}");
}

impl Release {
    /// Creates the namespace, which accepts only pods that meet the Pod Security Standard `restricted`.
    pub(super) fn new(namespace: &'static str) -> Release {
        let release = Release { namespace };
        release.run(&format!("create namespace {namespace}"));
        release.run(&format!(
            "label namespace {namespace} pod-security.kubernetes.io/enforce=restricted"
        ));
        release
    }

    fn tool(&self, program: &str, line: &str) -> Tool {
        let tool = Tool::program(program).args(["--namespace", self.namespace]);
        tool.args(line.split(' ')).within(WITHIN)
    }

    pub(super) fn kubectl(&self, line: &str) -> Tool {
        self.tool("kubectl", line)
    }

    pub(super) fn run(&self, line: &str) -> String {
        self.kubectl(line).succeed().stdout
    }

    pub(super) fn field(&self, object: &str, path: &str) -> String {
        self.run(&format!(
            "get {object} --ignore-not-found --output jsonpath={{{path}}}"
        ))
    }

    /// `command` is, for example, `install` or `template`.
    pub(super) fn helm(&self, command: &str, chart: &Path, values: &str) -> Tool {
        self.tool("helm", &format!("{command} ottla --set {VALUES},{values}"))
            .arg(chart)
    }

    pub(super) fn upgrade(&self, values: &str) -> Tool {
        self.tool(
            "helm",
            &format!("upgrade ottla --reuse-values --set {values}"),
        )
        .arg(chart())
    }

    /// Checks that the chart rejects an upgrade, and returns the value that would force it.
    pub(super) fn expect_rejection(&self, values: &str, reason: &str) -> Option<String> {
        let output = self.upgrade(values).fail();
        output.expect_error_text(reason);
        let number = output
            .stderr
            .split_once("forceRevision=")?
            .1
            .split('.')
            .next()?;
        Some(format!("forceRevision={number}"))
    }

    /// An `ottla` command in the first pod.
    pub(super) fn ottla(&self, line: &str) -> Tool {
        self.kubectl(&format!(
            "exec --stdin ottla-0 --container ottla -- ottla {line}"
        ))
    }

    pub(super) fn create_user_secret(&self, user: &str) {
        self.run(&format!(
            "create secret generic {user} --from-literal username={user} --from-literal password={user}-secret"
        ));
    }

    pub(super) fn is_ready(&self, pod: &str) -> bool {
        self.field(&format!("pod {pod}"), ".status.containerStatuses[0].ready") == "true"
    }

    /// Waits until all pods have the newest template and are ready.
    pub(super) fn wait_for_rollout(&self) {
        self.run("rollout status statefulset ottla --timeout 580s");
        let replicas = self.field("statefulset ottla", ".spec.replicas");
        until("all pods are ready", || {
            (0..replicas.parse().expect("it is a number"))
                .all(|id: u32| self.is_ready(&format!("ottla-{id}")))
        });
    }

    /// They change when pods are replaced.
    pub(super) fn pod_ids(&self) -> String {
        self.field("pods ottla-0 ottla-1 ottla-2", ".items[*].metadata.uid")
    }

    /// Returns false if the disruption budget does not allow it. Otherwise waits until the pod is gone, as a drain does.
    pub(super) fn evict(&self, pod: &str) -> bool {
        let id = || self.field(&format!("pod {pod}"), ".metadata.uid");
        let (before, namespace) = (id(), self.namespace);
        let eviction =
            json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}});
        let request =
            format!("create --raw /api/v1/namespaces/{namespace}/pods/{pod}/eviction --filename -");
        let output = self.kubectl(&request).stdin(eviction.to_string()).run();
        if output.code != Some(0) {
            output.expect_error_text("disruption budget");
            return false;
        }
        until("the pod is gone", || id() != before);
        true
    }
}
