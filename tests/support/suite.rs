//! A suite: a list of cases, most of which share one broker. `queue` runs the cases of all suites.
//!
//! A suite lists its requirements. If one is missing, its cases are reported as ignored, with the
//! reason. With `CI=true` they fail instead, so that CI never skips a suite silently.
//! `OTTLA_COMPAT_BROKERS` selects the brokers that the cases run with: `ottla` (the default),
//! `kafka` (which proves that the expectations are Kafka's), or both with a comma.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, OnceLock};

use libtest_mimic::{Completion, Failed};

use crate::broker::{BrokerKind, BrokerProcess, BrokerSettings};
use crate::requirement::Requirement;

/// The result of a case: it has passed, it was ignored, or it has failed.
pub type Outcome = Result<Completion, Failed>;

type SharedBody = Arc<dyn Fn(&BrokerProcess) + Send + Sync>;

/// The broker of one kind. The first case that uses it starts it, and the last one stops it.
type SharedBroker = Arc<OnceLock<Result<BrokerProcess, String>>>;

/// Cases and their requirements.
pub struct Suite {
    needs: Vec<Requirement>,
    settings: BrokerSettings,
    runs_with_kafka: bool,
    at_once_max: usize,
    /// The cases that use the shared broker, with what each requires besides `needs`.
    sharing: Vec<(String, Vec<Requirement>, SharedBody)>,
    /// The cases that start what they need themselves.
    standalone: Vec<(Vec<Requirement>, Case)>,
}

/// A case that is ready to run.
pub(crate) struct Case {
    pub(crate) name: String,
    pub(crate) body: Box<dyn FnOnce() -> Outcome + Send>,
}

/// Adds functions without arguments to a suite, each as a standalone case with the function's name
/// behind the name of its module. The compiler warns about a function that is not listed.
#[macro_export]
macro_rules! standalone_cases {
    ($suite:expr; $($case:ident),+ $(,)?) => {$(
        let name = concat!(module_path!(), "::", stringify!($case));
        // The path begins with the names of the program, the suite's directory and the suite.
        $suite.standalone(name.splitn(4, "::").last().unwrap_or(name), $case);
    )+};
}

impl Suite {
    pub fn new(needs: &[Requirement]) -> Suite {
        Suite {
            needs: needs.to_vec(),
            settings: BrokerSettings::quick(),
            runs_with_kafka: true,
            at_once_max: usize::MAX,
            sharing: Vec::new(),
            standalone: Vec::new(),
        }
    }

    /// Sets the settings of the shared broker.
    pub fn with_settings(mut self, settings: BrokerSettings) -> Suite {
        self.settings = settings;
        self
    }

    /// For what Apache Kafka does not have: no case runs with it, even if it is selected.
    pub fn without_kafka(mut self) -> Suite {
        self.runs_with_kafka = false;
        self
    }

    /// Limits how many cases of this suite run at once. With 1, they run in the order of the list.
    pub fn at_once(mut self, cases_max: usize) -> Suite {
        self.at_once_max = cases_max;
        self
    }

    /// Adds a case. It may run in parallel with others on the same broker, so it has to use its own
    /// names for topics and groups.
    pub fn case(
        &mut self,
        name: &str,
        body: impl Fn(&BrokerProcess) + Send + Sync + 'static,
    ) -> &mut Suite {
        self.case_needing(&[], name, body)
    }

    /// Adds a case that has further requirements: the other cases run without them.
    pub fn case_needing(
        &mut self,
        needs: &[Requirement],
        name: &str,
        body: impl Fn(&BrokerProcess) + Send + Sync + 'static,
    ) -> &mut Suite {
        self.sharing
            .push((name.to_owned(), needs.to_vec(), Arc::new(body)));
        self
    }

    /// Adds a case that does not use the shared broker, and that panics if it fails.
    pub fn standalone(&mut self, name: &str, body: impl FnOnce() + Send + 'static) -> &mut Suite {
        self.standalone_needing(&[], name, body)
    }

    /// Like [`Suite::standalone`], for a case with further requirements.
    pub fn standalone_needing(
        &mut self,
        needs: &[Requirement],
        name: &str,
        body: impl FnOnce() + Send + 'static,
    ) -> &mut Suite {
        self.with_outcome(needs, name, || {
            body();
            Ok(Completion::Completed)
        })
    }

    /// Like [`Suite::standalone_needing`], for a case that returns its outcome.
    pub fn with_outcome(
        &mut self,
        needs: &[Requirement],
        name: &str,
        body: impl FnOnce() -> Outcome + Send + 'static,
    ) -> &mut Suite {
        let case = Case {
            name: name.to_owned(),
            body: Box::new(body),
        };
        self.standalone.push((needs.to_vec(), case));
        self
    }

    pub(crate) fn cases_at_once_max(&self) -> usize {
        self.at_once_max
    }

    /// Lists the cases. The standalone ones come first, because they take longer.
    pub(crate) fn into_cases(mut self) -> Vec<Case> {
        let mut cases = std::mem::take(&mut self.standalone);
        for kind in broker_kinds() {
            if self.runs_with_kafka || kind == BrokerKind::Ottla {
                cases.extend(self.sharing_cases(kind));
            }
        }
        let missing_for_all = first_missing(&self.needs);
        let unless_missing = |(needs, case): (Vec<Requirement>, Case)| {
            let Some((reason, is_strict)) =
                missing_for_all.clone().or_else(|| first_missing(&needs))
            else {
                return case;
            };
            let outcome = if is_strict {
                Err(Failed::from(reason))
            } else {
                Ok(Completion::ignored_with(reason))
            };
            Case {
                name: case.name,
                body: Box::new(|| outcome),
            }
        };
        cases.into_iter().map(unless_missing).collect()
    }

    fn sharing_cases(&self, kind: BrokerKind) -> Vec<(Vec<Requirement>, Case)> {
        let broker = SharedBroker::default();
        let case = |(name, needs, body): &(String, Vec<Requirement>, SharedBody)| {
            let (body, broker, settings) = (body.clone(), broker.clone(), self.settings.clone());
            let body = Box::new(move || {
                let broker = broker.get_or_init(|| BrokerProcess::start(kind, settings));
                run_with(broker.as_ref()?, &*body)
            });
            let name = name_for(kind, name);
            (needs.clone(), Case { name, body })
        };
        self.sharing.iter().map(case).collect()
    }
}

/// Why the first of these that is missing is not met, and whether that fails the cases.
fn first_missing(needs: &[Requirement]) -> Option<(String, bool)> {
    needs.iter().find_map(|need| {
        need.missing_reason()
            .map(|reason| (reason, need.is_strict()))
    })
}

fn run_with(broker: &BrokerProcess, body: &dyn Fn(&BrokerProcess)) -> Outcome {
    catch_unwind(AssertUnwindSafe(|| body(broker))).map_err(|panic| {
        let message = panic_message(&*panic);
        format!("{message}\n--- broker log\n{}", broker.log_tail())
    })?;
    Ok(Completion::Completed)
}

/// The message of a caught panic.
pub fn panic_message(panic: &(dyn Any + Send)) -> &str {
    panic
        .downcast_ref::<String>()
        .map(String::as_str)
        .or_else(|| panic.downcast_ref::<&str>().copied())
        .unwrap_or("a panic without a message")
}

/// The name of a case when it runs with this kind of broker.
pub fn name_for(kind: BrokerKind, name: &str) -> String {
    match kind {
        BrokerKind::Ottla => name.to_owned(),
        BrokerKind::Kafka => format!("apache_kafka::{name}"),
    }
}

/// The kinds of brokers that the cases run with.
pub fn broker_kinds() -> Vec<BrokerKind> {
    let selected = std::env::var("OTTLA_COMPAT_BROKERS").unwrap_or_else(|_| "ottla".to_owned());
    selected
        .split(',')
        .map(|name| match name.trim() {
            "ottla" => BrokerKind::Ottla,
            "kafka" => BrokerKind::Kafka,
            other => panic!("OTTLA_COMPAT_BROKERS: {other:?} is neither ottla nor kafka"),
        })
        .collect()
}

/// The number of cores that the tests may use.
pub fn cores() -> usize {
    std::thread::available_parallelism().map_or(2, std::num::NonZero::get)
}
