use serde_json::{Value, json};

use super::{Driving, Request};
use crate::{Scenario, template::Template};

fn parse(tables: &str) -> Result<Scenario, String> {
    let text =
        format!("version = 1\nload.stages = [{{ for = '9s', rate = 9 }}]\nnode.address = 'h:1'\n{tables}");
    let scenario = Scenario::parse(&text, "s").map_err(|error| error.to_string())?;
    assert_eq!(Scenario::parse(&scenario.to_toml(), "copy").unwrap(), scenario);
    Ok(scenario)
}

fn request(keys: &str) -> Request {
    let system = parse(&format!("[client.http.a]\n{keys}")).unwrap().cluster.user_system().unwrap().clone();
    let Driving::Http(requests) = system.client.driving else { unreachable!() };
    requests["a"].clone()
}

fn body(source: &str, context: &Value) -> String {
    request(&format!("request = 'POST /'\nbody = '''{source}'''")).body.unwrap().render(context).unwrap()
}

#[test]
fn a_value_is_encoded_for_its_place() {
    let context =
        json!({ "v": "a/\"b\" &\né", "n": "42", "e": "", "list": [1, "x"], "vars": { "base": "v1/keys" } });
    let sent = request(
        r#"request = "POST /{{ vars.base }}/{{ v }}/ü?q={{ v }}&{{ v | urlencode }}&{{ 'x=/' | safe }}"
           headers = { A = "{{ v }}", Content-Type = "application/x-www-form-urlencoded" }
           body = "q={{ v }}""#,
    );
    let v = "a%2F%22b%22%20%26%0A%C3%A9";
    assert_eq!(sent.path.render(&context).unwrap(), format!("/v1/keys/{v}/%C3%BC?q={v}&{v}&x=/"));
    assert_eq!(sent.headers[0].1.render(&context).unwrap(), "a/\"b\" &%0Aé");
    assert_eq!(sent.body.unwrap().render(&context).unwrap(), format!("q={v}"));
    let json = body(
        r#" ["\"{{ v }}", {{ v }}, {{ v | tojson }}, {{ n }}, "{{ n }}", {{ e }}, {{ list }}]"#,
        &context,
    );
    let v = context["v"].as_str().unwrap();
    assert_eq!(
        serde_json::from_str::<Value>(&json).unwrap(),
        json!([format!("\"{v}"), v, v, 42, "42", "", [1, "x"]])
    );
    assert_eq!(body("{{ v }}", &context), v);
}

#[test]
fn the_documented_syntax_works_and_encodes_once() {
    let source = r#"{% macro twice(x) %}{{ x }}{{ x }}{% endmacro -%}
        [{% for n in range(9) %}{% if n == 2 %}{% break %}{% endif %}"{{ twice(v) }}{{ loop.nextitem }}",{% endfor %}0]"#;
    assert_eq!(body(source, &json!({ "v": "\"" })), r#"["\"\"1","\"\"2",0]"#);
    for text in ["{{ a }}", "{{{%#}", "[\"{## {%\"]"] {
        assert_eq!(body(&Template::escape(text), &Value::Null), text);
    }
}

#[test]
fn random_values_follow_the_seed_and_cover_their_range() {
    let path = request("request = \"GET /{{ random(1, 3) }}{{ ['a', 'b'] | random }}\"").path;
    let drawn = |mut seed| path.render_in(&[], &mut seed).unwrap();
    assert_eq!(drawn(7), drawn(7));
    let all: std::collections::BTreeSet<_> = (0..200).map(drawn).collect();
    assert_eq!(Vec::from_iter(all), ["/1a", "/1b", "/2a", "/2b", "/3a", "/3b"]);
}

#[test]
fn the_rarest_of_many_names_are_only_reported_together_if_other_is_named() {
    let tables: String =
        (1..=30).map(|n| format!("client.http.'é{n}' = {{ request = 'GET /', weight = {n} }}\n")).collect();
    for (more, weights) in [
        ("", [Some(30), Some(12), Some(11), None]),
        ("pass.limits = ['other.p99 < 1s']", [Some(30), Some(12), None, Some(66)]),
        ("load.mix = { 'é30' = 1, other = 2 }", [Some(1), Some(0), None, Some(2)]),
    ] {
        let scenario = parse(&format!("{tables}{more}")).unwrap();
        let weight = |name| scenario.operation_names().find(name).map(|id| scenario.load.mix[&id]);
        assert_eq!(["é30", "É12", "é11", "other"].map(weight), weights);
    }
}

#[test]
fn one_request_may_have_the_name_of_a_standard_operation() {
    let is_named = |tables: &str| parse(tables).unwrap().cluster.has_named_requests();
    assert!(is_named("client.http.write.request = 'PUT /'"));
    assert!(is_named("client.http = { read.request = 'GET /', setup.request = 'POST /' }"));
    assert!(!is_named("workload.name = 'load'\nload.mix.read = 1\nclient.http.read.request = 'GET /'"));
}

#[test]
fn mistakes_in_requests_are_named() {
    for (tables, why) in [
        ("client.http.'a b'.request = 'GET /'", "is not a valid name"),
        ("client.http.max.request = 'GET /'", "is the name of a metric"),
        ("client.http.a = { request = 'GET /', weight = 0 }", "has no request for the load"),
        ("client.http.a = { request = 'GET /', headers = { a = '', A = '' } }", "is the same header as a"),
        ("client.http.a = { request = 'GET /', save.env = 'body' }", "there already is a placeholder env"),
        ("client.http = { read.request = 'GET /', write.request = 'PUT /' }", "\"load\" only sends them"),
        ("workload.name = 'set'\nclient.http.reed.request = 'GET /'", "perhaps read was meant"),
        ("workload.name = 'set'\nclient.http.feeds.request = 'GET /'", "the workload set sends no others"),
    ] {
        let error = parse(tables).unwrap_err();
        assert!(error.contains(why), "{error}");
    }
}

#[test]
fn a_number_is_not_taken_for_an_ip_address() {
    for text in ["8080", "http://8080/a", "8080:80", "http://127.1"] {
        assert!(
            crate::node::parse_url(text, "http").is_err() && crate::node::parse_url(text, "tcp").is_err(),
            "{text}"
        );
    }
    assert_eq!(crate::node::parse_url("127.0.0.1:81/?a=b://c", "http").unwrap().port(), Some(81));
}

#[test]
fn a_copy_of_a_scenario_has_no_secrets_and_keeps_all_else() {
    let scenario = parse(
        r#"
        [vars]
        db = "postgres://anna:hush1@h/db"
        t = "hush2"
        api-key = 123456789
        max_tokens = 100
        token_url = "/stays"
        [client]
        headers = { Authorization = "Bearer {{ vars.t }}", Cookie = "a=hush3", Accept = "stays" }
        [client.http.a]
        request = "POST /?x=stays&access_token=hush4&y={{ range(3) | join(d='pass=') }}"
        body = '{"user": "stays", "password" : "hush5\"hush6", "token": "{{ token }}"}'
        save.token = "body.token"
        "#,
    );
    let scenario = scenario.unwrap();
    let copy = scenario.to_redacted_toml();
    assert!(!copy.contains("hush") && !copy.contains("123456789"), "{copy}");
    assert_eq!(copy.matches("stays").count(), 4, "{copy}");
    assert!(
        ["max_tokens = 100", "body.token", "{{ token }}", "d='pass='"].iter().all(|kept| copy.contains(kept)),
        "{copy}"
    );
    assert_eq!(scenario.secret_variables().len(), 6);
    assert_eq!(Scenario::parse(&copy, "copy").unwrap().to_redacted_toml(), copy);
    let secrets = scenario.cluster.secrets();
    assert_eq!(secrets.redact("anna hush1 hush2 hush4"), "anna [redacted] [redacted] [redacted]");
}

#[test]
fn secrets_are_found_in_every_form() {
    let scenario = parse(
        r#"
        vars.pin_token = 48213
        [client.http.a]
        request = "POST /"
        body = '{"token": 98765432, "apiKeys": ["hush1"], "credentials": {"v": "hush2"}, "q": "f(password:\"hush3\")"}'
        [client.http.b]
        request = "POST /"
        body = "password=hush4 hush5&user=stays"
        headers.Authorization = "Bearer {{ '{' | safe }}{hush6}}"
        [node.faults.f]
        inject = ["tool", "--password", "hush7", "stays", "--no-auth", "--stays"]
        "#,
    );
    let scenario = scenario.unwrap();
    let copy = scenario.to_redacted_toml();
    assert!(["hush", "48213", "98765432"].iter().all(|secret| !copy.contains(secret)), "{copy}");
    assert_eq!(copy.matches("stays").count(), 3, "{copy}");
    assert_eq!(Scenario::parse(&copy, "copy").unwrap().to_redacted_toml(), copy);
    assert_eq!(scenario.secret_variables()["VEIL_SECRET_AUTHORIZATION"], "Bearer {{hush6}}");
    let secrets = scenario.cluster.secrets();
    assert_eq!(secrets.redact("hush1 hush2 hush3"), "[redacted] [redacted] [redacted]");
}

#[test]
fn a_password_that_a_template_encodes_is_moved() {
    let scenario = parse(
        r#"
        [client.http.a]
        request = "GET /"
        headers.Authorization = "Basic {{ 'admin:hush' | b64encode }}"
        headers.X-Token = "{{ cookies['stays'] | urldecode }}"
        "#,
    );
    let scenario = scenario.unwrap();
    let copy = scenario.to_redacted_toml();
    assert!(copy.contains("Basic {{ env.VEIL_SECRET_AUTHORIZATION | b64encode }}"), "{copy}");
    assert!(copy.contains("cookies['stays']"), "{copy}");
    assert_eq!(scenario.secret_variables()["VEIL_SECRET_AUTHORIZATION"], "admin:hush");
    assert_eq!(Scenario::parse(&copy, "copy").unwrap().to_redacted_toml(), copy);
}

#[test]
fn nested_multipart_xml_and_marked_fields_are_moved_and_nothing_else() {
    for body in [
        "user[name]=anna&user[password]=hush",
        "user%5Bpwd%5D%5B0%5D=hush&user%5Bname%5D=anna",
        "card[PIN]=hush&spin=1",
        r#"{"pin": "hush"}"#,
        "--x\r\nContent-Disposition: form-data; name=\"a[password]\"\r\nContent-Type: text/plain\r\n\r\nhush\r\n--x--",
        "--x\nContent-Disposition: form-data; filename=\"é\"; name=pin\n\nhush\n--x--",
        "<a><auth:user>é</auth:user><wsse:Password Type=\"text\"> hush </wsse:Password></a>",
        "<token/><token><![CDATA[hush]]></token>",
        "<auth><user>{{ run }}</user><pin>hush</pin></auth>",
        "<field value='hush' name='password'/>",
    ] {
        let scenario = parse(&format!(
            "client.secrets = ['pin']\nclient.http.a = {{ request = 'POST /', body = {body:?} }}"
        ))
        .unwrap();
        assert_eq!(Vec::from_iter(scenario.secret_variables().into_values()), ["hush"], "{body}");
        let copy = scenario.to_redacted_toml();
        assert!(!copy.contains("hush"), "{copy}");
        assert_eq!(Scenario::parse(&copy, "copy").unwrap().to_redacted_toml(), copy);
        // A response may be cut anywhere.
        for (end, _) in body.char_indices() {
            assert!(body.starts_with(
                crate::secrets::Secrets::hide_embedded(&body[..end]).split("[redacted]").next().unwrap()
            ));
        }
    }
}

#[test]
fn a_marked_name_is_a_secret_wherever_the_user_has_chosen_it() {
    let tables = "vars.cvv = 123\n[client]\nsecrets = ['x-tenant', 'address', 'cvv']\nheaders.X-Tenant = 'hush1'\n\
                  http.save.request = 'GET /?address=hush%402'";
    let scenario = parse(tables).unwrap();
    assert_eq!(Vec::from_iter(scenario.secret_variables().into_values()), ["hush%402", "123", "hush1"]);
    let mut secrets = scenario.cluster.secrets();
    secrets.add_fields(&json!({ "row": { "address": "hush3" } }));
    assert_eq!(secrets.redact("hush1 hush@2 hush3"), "[redacted] [redacted] [redacted]");
    assert!(parse(&tables.replace("'cvv'", "'vars.cvv'")).unwrap_err().contains("is not a single name"));
}

#[test]
fn the_name_of_a_setting_is_not_that_of_a_secret() {
    for name in "auth_mode tokenizer max_tokens token_ttl passwordFile author signal passes key".split(' ') {
        assert!(!crate::secrets::is_secret_name(name), "{name}");
    }
    for name in
        "PGPASSWORD accessToken X-Api-Key api_keys token2 SECRET_KEY_BASE JSESSIONID db_pass".split(' ')
    {
        assert!(crate::secrets::is_secret_name(name), "{name}");
    }
}

#[test]
fn the_secrets_of_a_matrix_are_numbered() {
    let text = "version = 1\nnode.address = '127.0.0.1:1'\nclient.http.a.request = 'GET /{{ vars.token }}'\n\
                vars.token = ''\nload.stages = [{ for = '1s', rate = 1 }]\nmatrix.vars.token = ['hush1', 'hush2']";
    let experiment = crate::Experiment::parse(text, "a", &[]).unwrap();
    let labels: Vec<_> = experiment.combinations.iter().map(|one| &one.settings["vars.token"]).collect();
    assert_eq!(labels, ["#1", "#2"]);
}

const STEPS: &str = "[client.http]\ncreate = { request = 'POST /', save.order = 'body.id' }\nread.request = 'GET /{{ order }}'\n";

#[test]
fn steps_are_only_sent_by_their_flows_and_can_have_limits() {
    let flow = "home.request = 'GET /'\n[client.flows.buy]\nweight = 3\nthink = ['1s', '3s']\n\
                steps = ['create', 'read', { think = '5s' }, 'read']\n[pass]\nlimits = ['buy.p99 < 1s', 'read.failed == 0']";
    let scenario = parse(&format!("{STEPS}{flow}")).unwrap().settle().unwrap();
    let (load, id) = (&scenario.load, |name| scenario.operation_names().exactly(name).unwrap());
    assert_eq!(["buy", "create", "read", "home"].map(|name| load.share(id(name))), [0.75, 0.75, 1.5, 0.25]);
    assert_eq!((load.requests_per_arrival(), load.flows[&id("buy")].think.as_secs()), (2.5, 7));
    assert!(load.is_measured(10_000_000_000), "a step after the last stage");
    assert!(!load.is_short_of_users(0.1) && load.is_short_of_users(10.0));
}

#[test]
fn flows_and_expectations_that_cannot_work_are_refused() {
    for (more, why) in [
        ("[client.flows]\na.steps = ['read', 'create']", "read uses order before it is saved"),
        ("[client.flows]\na.steps = ['craete']", "there is no [client.http.craete]"),
        ("[client.flows]\na.steps = []", "has 0 steps"),
        ("[client.flows]\na.steps = [{ think = '1s' }, 'create']", "does not follow a request"),
        (
            "[client.flows]\na.steps = ['create', { request = 'read', when = 'odrer' }]",
            "a condition uses odrer",
        ),
        ("[client.flows]\na.steps = [{ request = 'create', at_most = 3 }]", "is for a step that repeats"),
        ("[client.flows]\na = { steps = ['create'], keep = ['token'] }", "no step saves token"),
        ("[client.flows]\nread.steps = ['create']", "there already is a request read"),
        ("[client.flows]\na = { steps = ['create', 'read'], once = true }", "has no request for the load"),
        ("read.expect = 'Welcome'", "uses none of status"),
        ("read.body = ''\nread.form.a = ''", "cannot be combined with a body"),
    ] {
        let error = parse(&format!("{STEPS}{more}")).unwrap_err();
        assert!(error.contains(why), "{error}");
    }
}

#[test]
fn a_host_or_a_link_is_not_encoded_again() {
    let path = request("request = 'GET {{ base }}/{{ v }}'").path;
    for base in ["http://h:1", "/a%20b/c"] {
        assert_eq!(path.render(&json!({ "base": base, "v": "x/y" })).unwrap(), format!("{base}/x%2Fy"));
    }
}
