//! The CPU time that a broker spends on a new connection with TLS.

use ottla_client::{BrokerConnection, ConnectionOptions, ConnectionSecurity};

use crate::brokers::ContenderBrokers;
use crate::figures::{Figure, MeasuredFigures, lower_is_better};

const CPU: Figure = lower_is_better("CPU ms/connection");
const CONNECTIONS: u32 = 2_000;

pub(crate) async fn measure(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let step = async || connect_often(brokers).await.map(|()| CONNECTIONS.into());
    brokers.warm_up(step).await?;
    let ((), watched) = brokers.measure(connect_often(brokers)).await?;
    let each = watched.cpu.as_secs_f64() * 1e3 / f64::from(CONNECTIONS);
    Ok(vec![(CPU, each)])
}

async fn connect_often(brokers: &ContenderBrokers) -> Result<(), String> {
    let config = brokers.client_config();
    for _ in 0..CONNECTIONS {
        // A connection would resume the session of another one with the same settings.
        let security = ConnectionSecurity::open(&config.security).await;
        let options = ConnectionOptions {
            client_id: config.client_id.clone(),
            connect_timeout: config.connect_timeout,
            request_timeout: config.request_timeout,
            response_bytes_max: config.response_bytes_max,
            security: security.map_err(|error| error.to_string())?,
        };
        let connected = BrokerConnection::connect(&config.bootstrap[0], options).await;
        connected.map_err(|error| error.to_string())?;
    }
    Ok(())
}
