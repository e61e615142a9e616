use super::*;
use crate::docker::compose::config::parse;

fn plan_with(yaml: &str, nodes: &[&str], external: External) -> Result<Plan, PlanError> {
    plan_for(yaml, nodes, external, Egress::Allowed)
}

fn plan_for(yaml: &str, nodes: &[&str], external: External, egress: Egress) -> Result<Plan, PlanError> {
    let inputs = Inputs {
        project: "run",
        original: "shop",
        labels: &HashMap::from([("veil.run".to_owned(), "1".to_owned())]),
        nodes: &nodes.iter().map(|node| (*node).to_owned()).collect::<Vec<_>>(),
        profiles: &["on".to_owned()],
        external,
        egress,
        unconfined: &["edge", "pod", "trusted"].map(str::to_owned),
        store: Path::new("/store"),
        has_socket: |path| path.ends_with("socket") || path.ends_with("postgresql"),
        is_special: |path| path.ends_with("socket"),
        resolve: |path| if path.ends_with("link") { "/real".into() } else { path.into() },
        exists: |path| !path.ends_with("missing"),
        is_free: |port, _| port > 1000,
        local_ports: &[443, 8080],
        has_programs: true,
        taken: &["172.28.0.0/16".parse().unwrap(), "fd00:1::/64".parse().unwrap()],
        offset: 0,
    };
    Plan::new(&parse(yaml).unwrap(), &inputs)
}

fn plan(yaml: &str) -> Plan {
    plan_with(yaml, &["app"], External::Shared).unwrap()
}

#[test]
fn only_an_alias_keeps_a_fixed_name() {
    let Plan { mut config, warnings, .. } = plan(
        "
name: mine
services:
  app: {build: {tags: [mine2]}, image: mine, container_name: mine, ports: ['80:80'], volumes: ['data:/data:rw']}
  side: {image: 'mine:latest', network_mode: 'container:mine', volumes_from: ['container:mine:ro']}
volumes: {data: {name: mine}}
networks: {default: {name: mine, internal: true, driver_opts: {com.docker.network.bridge.name: mine}}}",
    );
    assert_eq!(take(&mut config["services"]["app"]["networks"]["default"], "aliases")[0], "mine");
    assert!(!config.to_string().contains("mine") && !config.to_string().contains("80:80"), "{config}");
    assert_eq!(config["services"]["side"]["image"], config["services"]["app"]["image"]);
    assert_eq!(config["services"]["side"]["volumes_from"], json!(["app:ro"]));
    assert_eq!(config["networks"]["default"]["internal"], true);
    for created in ["/services/side", "/services/app/build", "/volumes/data", "/networks/default"] {
        assert_eq!(config.pointer(created).unwrap()["labels"]["veil.run"], "1");
    }
    assert!(warnings.len() == 1 && warnings.first().unwrap().contains("ports (80)"));
}

const OUTSIDE: &str = "
services:
  app:
    networks: {proxy: null}
    volumes: ['/a:/a:rw', {source: /a/b, read_only: true}, '/c:/c:ro,z', 'ext:/e', 'dev:/d', /anonymous]
  trusted: {volumes: ['/a/socket:/s']}
volumes: {ext: {external: true, name: theirs}, dev: {driver_opts: {o: bind, device: /d}}}
networks: {proxy: {external: true}}";

#[test]
fn a_scenario_can_share_the_originals() {
    let plan = plan(OUTSIDE);
    assert_eq!(plan.config["volumes"]["ext"], json!({ "external": true, "name": "theirs" }));
    assert_eq!(plan.config["networks"]["proxy"], json!({ "external": true, "name": "proxy" }));
    assert_eq!(
        plan.config["services"]["app"]["volumes"],
        parse(OUTSIDE).unwrap()["services"]["app"]["volumes"]
    );
    assert_eq!(plan.config["volumes"]["dev"]["driver_opts"]["device"], "/store/0");
}

#[test]
fn shared_resources_can_be_copied_or_empty() {
    for (external, nested, seeds) in [(External::Copy, "/store/0/b", 3), (External::Empty, "/a/b", 2)] {
        let plan = plan_with(OUTSIDE, &["app"], external).unwrap();
        let mounts = &plan.config["services"]["app"]["volumes"];
        assert_eq!(
            [&mounts[0], &mounts[1]["source"], &plan.config["services"]["trusted"]["volumes"][0]],
            ["/store/0:/a:rw", nested, "/a/socket:/s"]
        );
        assert_eq!(plan.seeds.len(), seeds);
        assert!(plan.seeds.iter().all(|seed| seed.is_empty == (external == External::Empty)));
        assert!(!plan.config.to_string().contains("external"));
        assert!(plan.warnings.is_empty());
    }
}

#[test]
fn a_fixed_subnet_moves_with_its_addresses_only_if_it_is_taken() {
    let yaml = "
services:
  app: {command: ['172.28.0.2:80,172.280.0.2,[fd00:1::9]:80']}
  db: {networks: {default: {ipv4_address: 172.28.0.2}}}
networks: {default: {enable_ipv6: true, ipam: {config: [{subnet: 172.28.0.0/24}, {subnet: 'fd00:1::/64'}]}}}";
    let moved = plan(yaml);
    assert_eq!(moved.config["services"]["app"]["command"][0], "10.214.0.2:80,172.280.0.2,[fd76::9]:80");
    assert_eq!(format!("{:?}", moved.nodes[0].addresses), "[10.214.0.3, fd76::2]");
    assert_eq!(moved.others[0].address, "10.214.0.2".parse().ok());
    assert_eq!(plan(&yaml.replace(".28.", ".29.")).others[0].address, "172.29.0.2".parse().ok());
}

#[test]
fn replicas_share_a_name_and_are_all_waited_for() {
    let yaml =
        "services: {app: {deploy: {replicas: 3}}, app-2: {depends_on: {app: {condition: service_healthy}}}}";
    let plan = plan_with(yaml, &["app", "app"], External::Shared).unwrap();
    assert_eq!([&plan.nodes[0].name, &plan.nodes[1].name, &plan.others[0].name], ["app", "app-2-2", "app-3"]);
    assert_ne!(plan.nodes[0].address, plan.nodes[1].address);
    assert_eq!(plan.config["services"]["app-3"]["networks"]["default"]["aliases"][0], "app");
    assert_eq!(plan.config["services"]["app-2"]["depends_on"]["app-3"]["condition"], "service_healthy");
    assert!(matches!(plan_with(yaml, &["app"; 4], External::Shared), Err(PlanError::TooFewReplicas(_))));
    assert!(matches!(plan_with(yaml, &["db"], External::Shared), Err(PlanError::UnknownService { .. })));
}

#[test]
fn a_service_of_an_inactive_profile_runs_only_if_a_node_needs_it() {
    let plan = plan(
        "
services:
  app: {profiles: [a], depends_on: {job: {condition: service_completed_successfully}, debug: {required: false}}}
  job: {profiles: [a]}
  debug: {profiles: [b]}
  web: {profiles: [on]}",
    );
    let others: Vec<_> = plan.others.iter().map(|other| other.name.as_str()).collect();
    assert_eq!(others, ["job", "web"]);
}

#[test]
fn a_node_may_share_the_network_of_a_service_but_not_of_the_host() {
    let yaml = "services: {app: {network_mode: 'service:pod'}, pod: {network_mode: bridge}}";
    let plan = plan(yaml);
    assert_eq!(plan.nodes[0].addresses, plan.others[0].addresses);
    let refused = plan_with(&yaml.replace("bridge", "host"), &["app"], External::Shared);
    assert!(matches!(refused, Err(PlanError::NoAddress(_))));
}

#[test]
fn a_mounted_link_in_a_copied_folder_gets_a_copy_of_its_target() {
    let plan =
        plan_with("services: {app: {volumes: ['/a:/a', '/a/link:/b']}}", &["app"], External::Copy).unwrap();
    assert_eq!(plan.seeds[1].from, Data::Path("/real".into()));
    assert_eq!(plan.config["services"]["app"]["volumes"][1], "/store/1:/b");
}

#[test]
fn implicit_names_do_not_lead_to_the_users_images_or_ports() {
    let built = plan("services: {app: {image: shop-base}, base: {build: {}}}");
    assert_eq!(built.config["services"]["app"]["image"], "run:0");
    let yaml = "services: {app: {command: ['host.docker.internal:5432']}, db: {ports: [{published: 5432}]}}";
    assert!(matches!(plan_with(yaml, &["app"], External::Copy), Err(PlanError::UsesPublishedPort { .. })));
}

#[test]
fn a_shared_run_publishes_free_ports_and_never_sends_its_client_to_a_taken_one() {
    let yaml = "services: {app: {scale: 2, ports: ['80:80', '127.0.0.1:8080:80/tcp']}}";
    let services = &plan(yaml).config["services"];
    assert_eq!(services["app"]["ports"], json!(["127.0.0.1:8080:80/tcp"]));
    assert_eq!(services["app-2"]["ports"], json!([]));
    for (ports, external) in [("8080", External::Copy), ("440-450", External::Shared)] {
        let refused = plan_with(&yaml.replace("8080", ports), &["app"], external);
        assert!(matches!(refused, Err(PlanError::ClientUsesPublishedPort { .. })));
    }
}

#[test]
fn a_read_only_folder_is_copied_only_if_it_lacks_a_mount_point() {
    let yaml = "services: {app: {volumes: ['/a:/app:ro', '/a/missing:/app/missing']}}";
    for external in [External::Copy, External::Empty] {
        let plan = plan_with(yaml, &["app"], external).unwrap();
        assert_eq!(
            plan.config["services"]["app"]["volumes"],
            json!(["/store/1:/app:ro", "/store/0:/app/missing"])
        );
        assert!(!plan.seeds[1].is_empty && plan.seeds[1].mount_points == [Path::new("missing")]);
        assert_eq!(plan_with(&yaml.replace("missing", "data"), &["app"], external).unwrap().seeds.len(), 1);
    }
}

#[test]
fn a_closed_copy_has_only_internal_networks_and_no_published_ports() {
    let yaml = "
services: {app: {networks: {lan: null, open: null, closed: null}, ports: ['2000:80']}, db: {network_mode: bridge, logging: {driver: gelf}}}
networks: {lan: {driver: macvlan, internal: false}, open: {external: true}, closed: {external: true, internal: true}}";
    for egress in [Egress::Denied, Egress::Confined] {
        let Plan { config, closed_networks, .. } =
            plan_for(yaml, &["app"], External::Shared, egress).unwrap();
        assert_eq!(closed_networks, ["run_default", "run_lan", "run_open"]);
        assert_eq!(config["services"]["db"]["logging"], json!({ "driver": "json-file" }));
        for key in ["lan", "open", "default"] {
            assert_eq!(config["networks"][key]["internal"], true);
            assert_eq!(config["networks"][key]["name"], format!("run_{key}"));
        }
        assert_eq!(config["networks"]["closed"], json!({ "external": true, "name": "closed" }));
        assert!(config["services"]["app"]["ports"].is_null());
    }
}

#[test]
fn whatever_opens_the_copy_is_refused_unless_its_service_is_allowed() {
    let plan = |name: &str, settings: &str, egress| {
        let yaml = format!(
            "services: {{app: {{}}, {name}: {{{settings}}}}}\nvolumes: {{v: {{driver_opts: {{o: bind, device: /a/socket}}}}}}"
        );
        plan_for(&yaml, &["app"], External::Copy, egress)
    };
    for settings in [
        "network_mode: host",
        "network_mode: 'container:theirs'",
        "pid: host",
        "ipc: 'container:theirs'",
        "volumes_from: ['container:theirs:rw']",
        "privileged: true",
        "post_start: [{privileged: true}]",
        "use_api_socket: true",
        "provider: {type: cloud}",
        "cap_add: [cap_sys_admin]",
        "devices: ['/dev/sda:/dev/sda']",
        "volumes: ['/run/docker.sock:/s:ro']",
        "volumes: ['/var/run/:/r:ro']",
        "volumes: ['/run/postgresql:/r:ro']",
        "volumes: ['/:/host']",
        "volumes: ['v:/s']",
    ] {
        for egress in [Egress::Denied, Egress::Allowed] {
            let refused = plan("side", settings, egress);
            assert!(
                matches!(&refused, Err(PlanError::Unconfined { services, .. }) if services.ends_with(&["side".to_owned()])),
                "{settings}"
            );
            assert!(plan("trusted", settings, egress).is_ok(), "{settings}");
        }
    }
    for settings in [
        "network_mode: 'service:app'",
        "network_mode: none, ipc: shareable, cap_add: [NET_ADMIN, IPC_LOCK]",
        "devices: ['/dev/fuse'], volumes: ['/dev/null:/etc/a', '/etc/localtime:/etc/localtime:ro', '/sys:/sys:ro']",
        "volumes: ['/run/postgresql:/run/postgresql']",
    ] {
        assert!(plan("side", settings, Egress::Denied).is_ok(), "{settings}");
    }
}

#[test]
fn a_read_only_external_volume_is_not_copied_but_searched_for_sockets() {
    let yaml = "services: {app: {volumes: ['a:/a:ro', 'b:/b']}}\nvolumes: {a: {external: true}, b: {external: true}}";
    let plan = plan_with(yaml, &["app"], External::Copy).unwrap();
    assert_eq!(plan.read_volumes, [("a".to_owned(), "app".to_owned())].into());
    assert_eq!(plan.seeds, [Seed::new(Data::Volume("b".to_owned()), false)]);
}

#[test]
fn labels_for_a_proxy_stay_only_if_the_load_goes_through_it() {
    let yaml = "
services:
  app: {labels: {traefik.enable: 'true', traefik.http.routers.a.rule: a, caddy_0.tls: b, team: c}}
  edge: {image: 'traefik:3', volumes: ['/var/run/docker.sock:/var/run/docker.sock:ro']}";
    let labels =
        |node| plan_with(yaml, &[node], External::Copy).unwrap().config["services"]["app"]["labels"].take();
    assert_eq!(labels("app"), json!({ "traefik.enable": "false", "team": "c", "veil.run": "1" }));
    assert_eq!(
        labels("edge"),
        json!({ "traefik.enable": "true", "traefik.http.routers.a.rule": "a", "team": "c", "veil.run": "1" })
    );
    for (port, expected) in [(8080, "true"), (9090, "false")] {
        let yaml = yaml.replace("edge: {", &format!("edge: {{ports: ['{port}:80'], "));
        assert_eq!(plan(&yaml).config["services"]["app"]["labels"]["traefik.enable"], expected);
    }
}
