//! Guesses where a Compose project serves HTTP.

use std::cmp::Reverse;

use loadgen_drivers::docker::ServiceOutline;
use url::Url;

/// The ports of databases, brokers, mail, debuggers and gRPC.
const OTHER_PROTOCOLS: &[u16] = &[
    21, 22, 25, 53, 389, 587, 1025, 1433, 1521, 1883, 2181, 2345, 3306, 4222, 4317, 4369, 5005, 5432, 5433,
    5671, 5672, 6379, 6380, 6432, 7687, 9042, 9092, 9229, 11211, 26257, 26379, 27017, 29092, 33060, 50051,
];
const WEB_PORTS: &[u16] = &[80, 3000, 4000, 5000, 8000, 8080];
/// Services and images whose ports are not HTTP, whatever their numbers.
const STORES: &str = "db database postgres postgresql postgis pgvector timescaledb pgbouncer mysql mariadb mongo mongodb \
    redis valkey memcached cassandra cockroach kafka cp-kafka zookeeper cp-zookeeper rabbitmq nats";
/// Those that speak HTTP, but are rarely what a project is about.
const TOOLS: &str = "adminer pgadmin pgadmin4 phpmyadmin mongo-express redis-commander kafka-ui flower grafana prometheus \
    jaeger kibana elasticsearch opensearch meilisearch clickhouse-server etcd minio localstack keycloak mailhog mailpit";
/// Those that route by the settings of other services.
const PROXIES: &str = "traefik nginx-proxy caddy-docker-proxy";
const APPLICATIONS: &str = "app api web backend server";

/// A port that probably speaks HTTP.
#[derive(Debug, Clone)]
pub(super) struct Endpoint<'a> {
    pub(super) service: &'a ServiceOutline,
    pub(super) port: u16,
    pub(super) is_tls: bool,
    /// What the health check requests there.
    pub(super) path: Option<String>,
}

impl Endpoint<'_> {
    /// Whether a plain GET of the path should get 2xx. The root often redirects, and a check may send credentials.
    pub(super) fn expects_success(&self) -> bool {
        let check = &self.service.health_check;
        let sends_more = words(check).any(|word| {
            word.contains(['@', '?'])
                || ["-H", "-u", "-X", "-L", "--header", "--user"].iter().any(|flag| word.starts_with(flag))
        });
        !sends_more && self.path.as_ref().is_some_and(|path| path != "/")
    }

    /// The `Host` header that it gets from its developer. Frameworks such as Django refuse others.
    pub(super) fn host(&self, services: &[ServiceOutline]) -> String {
        let service = self.service;
        let check = service.health_check.to_ascii_lowercase();
        let mut header = words(&check)
            .flat_map(|word| word.split('='))
            .skip_while(|word| !word.starts_with("host:"))
            .map(|word| word.trim_start_matches("host:"));
        let checked = header.find(|word| !word.is_empty()).filter(|name| !name.contains(['$', '{']));
        let routed = services.iter().filter(|other| is_among(service, PROXIES) && !is_among(other, PROXIES));
        let routed = routed
            .filter(|other| other.virtual_host.is_some())
            .max_by_key(|other| (other.is_active, !is_among(other, TOOLS), is_among(other, APPLICATIONS)));
        if let Some(name) = checked.or(routed.unwrap_or(service).virtual_host.as_deref()) {
            return name.to_owned();
        }
        // Without a published port, only the name in its health check is known to work.
        let published = service.host_ports.get(&self.port);
        let is_checked = |name: &&str| published.is_none() && check.contains(&format!("//{name}"));
        let name =
            ["localhost", "127.0.0.1", &service.name].into_iter().find(is_checked).unwrap_or("localhost");
        match (published.unwrap_or(&self.port), self.is_tls) {
            (80, false) | (443, true) => name.to_owned(),
            (port, _) => format!("{name}:{port}"),
        }
    }

    fn rank(&self) -> (bool, bool, u8, bool, usize) {
        let service = self.service;
        let is_published = service.published.contains(&self.port);
        let score = 2 * u8::from(is_published)
            + 2 * u8::from(self.path.is_some())
            + u8::from(service.is_built)
            + u8::from(WEB_PORTS.contains(&self.port))
            + u8::from(is_among(service, APPLICATIONS));
        let is_own = !is_among(service, STORES) && !is_among(service, TOOLS);
        (is_own, service.is_active, score, is_published, service.dependencies)
    }
}

/// The endpoints of a project, starting with the one that is most likely its application.
pub(super) fn find(services: &[ServiceOutline]) -> Vec<Endpoint<'_>> {
    let mut found = Vec::new();
    for service in services.iter().filter(|service| service.replicas > 0) {
        let mut own = Vec::from_iter(words(&service.health_check).find_map(|word| checked(service, word)));
        for &port in service.published.iter().chain(&service.exposed) {
            let is_fastcgi = port == 9000 && service.image.contains("fpm");
            let is_other = is_fastcgi || OTHER_PROTOCOLS.contains(&port) || is_among(service, STORES);
            if !is_other && own.iter().all(|known| known.port != port) {
                own.push(Endpoint { service, port, is_tls: matches!(port, 443 | 8443), path: None });
            }
        }
        found.extend(own);
    }
    found.sort_by_key(|endpoint| Reverse(endpoint.rank()));
    found
}

fn is_among(service: &ServiceOutline, names: &str) -> bool {
    let image = service.image.rsplit('/').next().and_then(|last| last.split([':', '@']).next());
    names.split(' ').any(|name| name == service.name || Some(name) == image)
}

fn words(command: &str) -> impl Iterator<Item = &str> {
    command.split(|c: char| c.is_whitespace() || "\"'`\\(),;|<>".contains(c))
}

/// The endpoint that a word of a health check names, if it is a URL of the service itself.
fn checked<'a>(service: &'a ServiceOutline, word: &str) -> Option<Endpoint<'a>> {
    let word = word.split("&&").next()?;
    let url = match word.find("http://").or_else(|| word.find("https://")) {
        Some(start) => Url::parse(&word[start..]),
        None if words(&service.health_check).any(|word| word.ends_with("curl") || word.ends_with("wget")) => {
            Url::parse(&format!("http://{word}"))
        }
        None => return None,
    };
    let url = url.ok()?;
    let host = url.host_str()?;
    // A number such as 0 parses as an address too.
    let is_local = ["localhost", "127.0.0.1", "0.0.0.0", "[::1]"].contains(&host) && word.contains(host);
    if !is_local && !host.eq_ignore_ascii_case(&service.name) {
        return None;
    }
    // A query may hold a secret, which does not belong in a scenario. `$` is what is left of an unknown variable.
    let path = Some(url.path().to_owned()).filter(|path| !path.contains('$'));
    Some(Endpoint { service, port: url.port_or_known_default()?, is_tls: url.scheme() == "https", path })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn service(name: &str, image: &str, published: &[u16], check: &str) -> ServiceOutline {
        ServiceOutline {
            name: name.to_owned(),
            image: image.to_owned(),
            published: published.to_vec(),
            health_check: check.to_owned(),
            replicas: 1,
            ..ServiceOutline::default()
        }
    }

    fn found(services: &[ServiceOutline]) -> String {
        let all = find(services).into_iter();
        Vec::from_iter(
            all.map(|at| format!("{}:{}{}", at.service.name, at.port, at.path.unwrap_or_default())),
        )
        .join(" ")
    }

    #[test]
    fn the_host_is_the_one_that_the_developer_uses() {
        let host = |services: &[ServiceOutline]| find(services)[0].host(services);
        let published = ServiceOutline { host_ports: [(80, 81)].into(), ..service("a", "", &[80], "") };
        assert_eq!(host(&[published]), "localhost:81");
        assert_eq!(host(&[service("a", "", &[], "curl http://127.0.0.1:82/up")]), "127.0.0.1:82");
        assert_eq!(host(&[service("a", "", &[], "curl -H 'Host: a.test' localhost/up")]), "a.test");
        let routed = ServiceOutline { virtual_host: Some("b.test".to_owned()), ..service("b", "", &[], "") };
        assert_eq!(host(&[service("a", "traefik:3", &[80], ""), routed]), "b.test");
    }

    #[test]
    fn a_health_check_names_an_endpoint_of_its_own_service() {
        for (check, expected) in [
            ("curl -f http://localhost/up||exit 1", "a:80/up"),
            ("wget -t 0 -qO- 127.0.0.1:81/up&&true", "a:81/up"),
            ("node -e fetch('https://[::1]/{{x}}?token=1')", "a:443/%7B%7Bx%7D%7D"),
            (r#"CMD ["/probe","--url=http://u:p@a:82"]"#, "a:82/"),
            ("curl http://other:80/up", ""),
            ("curl http://localhost:$/up", ""),
            ("pg_isready -h localhost", ""),
        ] {
            assert_eq!(found(&[service("a", "", &[], check)]), expected, "{check}");
        }
    }

    #[test]
    fn the_application_comes_before_tools_and_databases_are_left_out() {
        let services = [
            service("a", "docker.io/library/postgres:16", &[8000], ""),
            service("b", "mine", &[6379], ""),
            service("c", "grafana/grafana", &[3000], "curl localhost:3000/up"),
            service("d", "mine", &[9229, 7001, 8080], ""),
            ServiceOutline { replicas: 0, ..service("e", "mine", &[80], "") },
        ];
        assert_eq!(found(&services), "d:8080 d:7001 c:3000/up");
    }
}
