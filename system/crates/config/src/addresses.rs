//! Checks the addresses in a configuration.

use veil_env::network::{
    address::{check_listening, check_reachable},
    loopback::is_loopback,
};

use crate::{ConfigError, Listen, NodeConfig, any_port};

impl NodeConfig {
    /// Checks that all addresses are valid and distinct.
    ///
    /// # Errors
    /// If an address is invalid or used twice.
    pub fn check_addresses(&self) -> Result<(), ConfigError> {
        let Listen { client, cluster, http, .. } = &self.listen;
        let listen = [("listen.client", client), ("listen.cluster", cluster)].into_iter();
        let listen: Vec<_> = listen.chain(http.iter().map(|http| ("listen.http", http))).collect();
        let reached: Vec<_> = self
            .members
            .iter()
            .flat_map(|m| [("member.client", m.id, &m.client), ("member.cluster", m.id, &m.cluster)])
            .collect();
        for &(field, address) in &listen {
            check_listening(address).map_err(|source| ConfigError::Address { field, source })?;
        }
        for &(field, id, address) in &reached {
            // If this node listens on a free port, the real address will replace its own entry.
            let open = id == self.id && any_port(address);
            let checked = if open { check_listening(address) } else { check_reachable(address) };
            checked.map_err(|source| ConfigError::Address { field, source })?;
        }
        for route in &self.routes {
            for (field, address) in [("route.to", &route.to), ("route.via", &route.via)] {
                check_reachable(address).map_err(|source| ConfigError::Address { field, source })?;
            }
        }
        let reached: Vec<_> = reached.iter().map(|(field, _, address)| (*field, *address)).collect();
        distinct(&listen).and_then(|()| distinct(&reached))
    }

    /// Checks that either TLS or plain TCP is configured, and that plain TCP is only used on loopback.
    ///
    /// # Errors
    /// If neither or both are configured, or an address is not on loopback.
    pub fn check_links(&self) -> Result<(), ConfigError> {
        const EITHER: &str = "either [tls] with certificate, key and authority, which `veil cluster init` makes, \
                              or plain = true, for loopback alone";
        const LOOPBACK: &str = "an address on loopback, as plain = true";
        match (&self.tls, self.plain) {
            (Some(_), false) => return Ok(()),
            (Some(_), true) => return Err(ConfigError::value("plain", "true beside [tls]", EITHER)),
            (None, false) => return Err(ConfigError::value("tls", "missing", EITHER)),
            (None, true) => {}
        }
        let listen = [("listen.client", &self.listen.client), ("listen.cluster", &self.listen.cluster)];
        let members =
            self.members.iter().flat_map(|m| [("member.client", &m.client), ("member.cluster", &m.cluster)]);
        let routes = self.routes.iter().map(|route| ("route.via", &route.via));
        match listen.into_iter().chain(members).chain(routes).find(|(_, address)| !is_loopback(address)) {
            Some((field, address)) => Err(ConfigError::value(field, address, LOOPBACK)),
            None => Ok(()),
        }
    }
}

/// Checks that no address occurs twice.
fn distinct(addresses: &[(&'static str, &String)]) -> Result<(), ConfigError> {
    for (at, &(field, address)) in addresses.iter().enumerate() {
        let earlier = addresses[..at].iter().find(|(_, other)| *other == address && !any_port(address));
        if let Some(&(other, _)) = earlier {
            return Err(ConfigError::SameAddress { field, value: address.clone(), other });
        }
    }
    Ok(())
}
