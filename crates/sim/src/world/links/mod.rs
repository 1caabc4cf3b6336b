//! Runs with two clusters of three brokers and a link between them. Even seeds end with a failover, and odd seeds switch over
//! several times. Meanwhile, brokers are killed and the connections between the clusters are interrupted.
//!
//! - `regions`: the hosts and their faults;
//! - `operator`: the steps of a run, which send the same requests as `ottla link`;
//! - `clients`: a plain writer, a transactional application, and the readers.

mod clients;
mod operator;
mod regions;

pub(super) use regions::run;
