use loadgen_cluster::requests::Exchanged;
use loadgen_scenario::{Scenario, client::Driving};
use serde_json::{Value, json};

use super::{Conversion, Reference, convert};

fn har(entries: &[Value]) -> Vec<u8> {
    json!({ "log": { "entries": entries } }).to_string().into_bytes()
}

fn entry(line: &str, headers: &[(&str, &str)], body: &str, response: &str) -> Value {
    let (method, url) = line.split_once(' ').unwrap();
    let url = if url.starts_with('/') { format!("http://shop.test{url}") } else { url.to_owned() };
    let headers = Vec::from_iter(headers.iter().map(|(name, value)| json!({ "name": name, "value": value })));
    let kind = if body.starts_with('{') { "application/json" } else { "application/x-www-form-urlencoded" };
    let response = match response.starts_with('/') {
        true => json!({ "status": 302, "headers": [{ "name": "Location", "value": response }] }),
        false => json!({ "status": 200, "content": { "text": response } }),
    };
    let request = json!({ "method": method, "url": url, "headers": headers, "postData": { "mimeType": kind, "text": body } });
    json!({ "request": request, "response": response })
}

#[track_caller]
fn check(entries: &[Value], existing: Option<&str>, expected: &[&str]) {
    let Conversion { text, notes, .. } = convert(&har(entries), None, existing).unwrap();
    let all = text + &notes.join("\n");
    for part in expected {
        assert!(all.contains(part) && !all.contains("hush"), "{part} in\n{all}");
    }
}

#[test]
fn pages_hand_tokens_and_ids_to_later_requests() {
    let entries = [
        entry("GET /login", &[], "", "<input name=csrf value=hush1234><input type=password name=word>"),
        entry("GET /app.css", &[], "", "a {}"),
        entry("POST https://ads.example/hit", &[], "", "ok"),
        entry("POST /login", &[], "user=anna&word=hush&csrf=hush1234&again=hush", "/"),
        entry("GET /", &[], "", "<a href=/notes/6>"),
        entry(
            "POST /notes",
            &[("Cookie", "x=hush5678"), ("X-Check", "hush5678")],
            "title=Milk&text={{ 7*7 }}",
            "/notes/7",
        ),
        entry("GET /notes/7", &[], "", "<p>"),
        entry("POST /notes/7/delete", &[], "copies=7", "ok"),
    ];
    let expected = [
        "steps = [\"get_login\", \"post_login\"]\nonce = true",
        "again_on = [401, \"'/login' in (headers.location or url)\"]",
        "save.csrf = \"text | css('input[name=csrf]', 'value')\"",
        "form.user = \"anna\"\nform.word = \"{{ env.PASSWORD }}\"\nform.csrf = \"{{ csrf }}\"",
        "X-Check = \"{{ env.CHECK }}\"",
        "values.title = \"Milk-{{ uuid()[:8] }}\"",
        "form.text = \"{{ '{' | safe }}{ 7*7 }}\"",
        "save.note = \"url | regex('notes/([0-9]+)')\"",
        "POST /notes/{{ note }}/delete\"\nform.copies = \"7\"",
        "1 for static files, 1 to https://ads.example",
    ];
    check(&entries, None, &expected);
    let existing = "version = 1\nnode.address = 'h:1'\n[client.http.visit]\nrequest = 'GET /'";
    check(&entries, Some(existing), &["[client.flows.visit_2]"]);
}

#[test]
fn an_api_gets_its_bearer_token_its_ids_and_a_loop_for_polling() {
    let bearer = [("Authorization", "Bearer hush.12.34")];
    let entries = [
        entry("POST /session", &[], r#"{"password":"hush"}"#, r#"{"id":1,"token":"hush.12.34"}"#),
        entry("POST /orders", &bearer, r#"{"count":1}"#, r#"{"id":1}"#),
        entry("POST /jobs", &bearer, r#"{"orderId":1,"q":"f(password: \"hush!\")"}"#, r#"{"id":1}"#),
        entry("GET /jobs/1", &bearer, "", r#"{"state":"queued"}"#),
        entry("GET /jobs/1", &bearer, "", r#"{"state":"done"}"#),
    ];
    let expected = [
        "[client.headers]\nAuthorization = \"Bearer {{ token }}\"",
        "{\"count\":1}'\nexpect = \"not (body.error or body.errors)\"\nsave.order_id = \"body.id\"",
        "{\"orderId\":{{ order_id }},",
        "env.PASSWORD_2 }}\\\")\"}'\nexpect = \"not (body.error or body.errors)\"\nsave.job = \"body.id\"",
        "until = \"body.state == 'done'\"",
    ];
    check(&entries, None, &expected);
}

#[test]
fn another_file_is_refused_with_the_reason() {
    for (text, why) in [
        ("{\"log\": {", "not a whole HAR"),
        ("{}", "missing field `log`"),
        (r#"{"log":{"entries":[{}]}}"#, "1 without a method or a URL"),
    ] {
        assert!(convert(text.as_bytes(), None, None).unwrap_err().to_string().contains(why));
    }
}

/// An entry with one part replaced.
fn with(mut entry: Value, [side, key]: [&str; 2], value: Value) -> Value {
    entry[side][key] = value;
    entry
}

fn login() -> Value {
    entry("POST /session", &[], r#"{"password":"hush"}"#, r#"{"token":"hush.12.34","refresh":"hush.56.78"}"#)
}

const BEARER: [(&str, &str); 1] = [("Authorization", "Bearer hush.12.34")];

#[test]
fn a_step_expects_what_showed_success_in_its_response() {
    let graphql = r#"{"query":"mutation Add { add { id } }"}"#;
    for (body, response, expected) in [
        (
            graphql,
            r#"{"data":{"add":{"id":1,"userErrors":[]}}}"#,
            "not body.errors\", \"body.data.add\", \"not body.data.add.userErrors",
        ),
        ("{}", r#"{"ok":true}"#, "expect = \"body.ok\""),
        ("{}", r#"{"result":{"ok":1}}"#, "expect = \"body.result.ok\""),
        ("{}", r#"{"status":"created"}"#, "body.status | lower not in ['error', "),
        ("{}", r#"{"status":"success"}"#, "body.status == 'success'"),
        ("{}", r#"{"code":0,"data":1}"#, "body.code == 0"),
        (r#"{"jsonrpc":"2.0","method":"add"}"#, r#"{"result":1}"#, "not (body.error or body.errors)"),
        (graphql, r#"{"errors":[1]}"#, "post_add got an error in the recording"),
        (
            "a=1",
            "/notes/7",
            "expect = [302, \"headers.location | regex('^(?:.*//[^/]+)?/notes/[0-9]+(?:#|$)')\"]",
        ),
    ] {
        check(&[entry("POST /api", &[], body, response)], None, &[expected]);
    }
}

#[test]
fn the_login_ends_with_the_last_code_or_the_first_token() {
    let password = entry("POST /login", &[], "password=hush", "/app?code=hush0001");
    let exchange = entry("POST /oauth/token", &[], "code=hush0001", r#"{"access_token":"hush.12.34"}"#);
    let second_factor = entry("POST /verify", &[], r#"{"code":"493817"}"#, "{}");
    let coupon = entry("POST /coupons", &BEARER, r#"{"code":"123456"}"#, "{}");
    let entries =
        [password, entry("GET /app?code=hush0001", &[], "", "<p>"), second_factor, exchange, coupon];
    let expected = [
        "steps = [\"post_login\", \"post_verify\", \"post_oauth_token\"]\nonce = true",
        r#"{"code":"{{ env.SECRET_ONE_TIME_CODE }}"}"#,
        r#"{"code":"123456"}"#,
    ];
    check(&entries, None, &expected);
}

#[test]
fn a_renewed_token_replaces_the_old_one_and_the_refusal_before_it_is_no_step() {
    let renewed = r#"{"token":"hush.90.12","refresh":"hush.34.56"}"#;
    let entries = [
        login(),
        entry("GET /me", &BEARER, "", "{}"),
        with(entry("GET /notes", &BEARER, "", ""), ["response", "status"], 401.into()),
        entry("POST /session/refresh", &[], r#"{"refresh":"hush.56.78"}"#, renewed),
        entry("GET /notes", &[("Authorization", "Bearer hush.90.12")], "", "[]"),
        // Another token of the same name replaces nothing.
        entry("POST /shares", &[("Authorization", "Bearer hush.90.12")], "{}", r#"{"token":"hush.77.77"}"#),
        entry("GET /shared?token=hush.77.77", &[("Authorization", "Bearer hush.90.12")], "", "[]"),
    ];
    let expected = [
        "\"get_me\", \"post_session_refresh\", \"get_notes\", ",
        "keep = [\"refresh\", \"token\"]",
        "/shared?token={{ token_2 }}",
    ];
    check(&entries, None, &expected);
}

#[test]
fn an_idempotency_key_of_any_form_is_new_in_each_flow() {
    let uuid = "0f8fad5b-d9cb-469f-a165-70867728950e";
    for key in [
        uuid,
        &uuid.to_uppercase(),
        &format!("order-{uuid}"),
        &uuid.replace('-', ""),
        "01ARZ3NDEKTSV4RRFFQ69G5FAV",
        "1700000000123",
        "k7",
    ] {
        let entries = [
            entry("POST /a", &[("Idempotency-Key", key)], "{}", "{}"),
            entry("POST /b", &[], &json!({ "clientMutationId": format!("{key}0") }).to_string(), "{}"),
        ];
        let text = convert(&har(&entries), None, None).unwrap().text;
        let scenario = Scenario::parse(&text, "a.toml").unwrap();
        let values = &scenario.cluster.user_system().unwrap().client.flows["visit"].values;
        assert_eq!(values.len(), 2, "{text}");
        for (_, template) in values {
            let first = template.render(&Value::Null).unwrap();
            assert!((0..1000).any(|_| template.render(&Value::Null).unwrap() != first), "{text}");
            assert!(first.len() >= key.len() && !first.contains("e+"), "{first}");
        }
    }
}

#[test]
fn a_body_is_sent_as_it_was_recorded_or_named_as_missing() {
    let upload = |data: Value, length: &str| {
        with(entry("PUT /photo", &[("Content-Length", length)], "", "{}"), ["request", "postData"], data)
    };
    let form =
        "--b\r\nContent-Disposition: form-data; name=\"f\"; filename=\"../a.txt\"\r\n\r\nabc\r\n--b--\r\n";
    let multipart = json!({ "mimeType": "multipart/form-data; boundary=b", "text": form });
    for (data, length, bytes) in [
        (json!({ "text": "\u{8}\u{96}\u{ff}" }), 3, &b"\x08\x96\xff"[..]),
        (json!({ "text": "AAH/", "encoding": "base64" }), 3, b"\x00\x01\xff"),
        (multipart.clone(), form.len(), b"abc"),
    ] {
        let Conversion { text, files, .. } =
            convert(&har(&[upload(data, &length.to_string())]), None, None).unwrap();
        let (path, content) = files.first_key_value().unwrap();
        assert!(content == bytes && text.contains(path) && !path.contains(".."), "{text}");
    }
    for (data, expected) in [
        (Value::Null, "lacks the body of a request"),
        (json!({ "text": "a\u{fffd}b" }), "lacks the body of a request"),
        (json!({ "text": "cut off" }), "the body of PUT /photo may differ from what the browser sent"),
        (multipart, "lacks the content of an upload; put a.txt"),
    ] {
        check(&[upload(data, "500")], None, &[expected]);
    }
}

#[test]
fn a_form_that_webkit_has_recorded_after_its_redirect_is_posted() {
    let form = entry("POST /login", &[], "", "/notes");
    let page = with(
        entry("GET /notes", &[], "", "<p>"),
        ["request", "postData"],
        json!({ "text": "user=anna&password=hush" }),
    );
    check(&[form, page.clone()], None, &["form.user = \"anna\""]);
    check(&[page], None, &["lacks the form that led to /notes"]);
}

#[test]
fn an_export_without_credentials_gets_a_warning() {
    for response in [r#"{"user":{"jwt":"eyJhush.12.34"}}"#, "<p>"] {
        let entries =
            [entry("POST /login", &[], "password=hush", response), entry("POST /notes", &[], "{}", "{}")];
        check(&entries, None, &["with sensitive data"]);
    }
}

#[test]
fn odd_requests_are_left_out_and_events_are_not() {
    let event = with(
        entry("POST /events", &[], "{}", ""),
        ["response", "content"],
        json!({ "mimeType": "application/cloudevents+json" }),
    );
    let entries =
        [json!(7), entry("G ET", &[], "", ""), entry("GET /a", &[("bad name", "1")], "", "ok"), event];
    check(&entries, None, &["POST /events", "GET /a", "2 without a method or a URL"]);
}

#[test]
fn the_application_is_the_server_that_answers_and_the_user_can_name_another() {
    let page = |url: &str| entry(&format!("GET {url}"), &[], "", "<p>Tea</p>");
    let mut entries = vec![entry("GET http://portal.browser.test/success.txt", &[], "", "success")];
    entries.extend(["/", "/tea"].map(page));
    entries.extend((0..9).map(|n| {
        entry(
            &format!("POST http://log.shop.test/{}", ["a", "b", "c"][n % 3]),
            &[],
            "{}",
            r#"{"success":true}"#,
        )
    }));
    entries.extend(
        ["a", "b", "c"].map(|path| entry(&format!("GET http://maps.test/{path}"), &[], "", &"x".repeat(99))),
    );
    check(&entries, None, &["the flow has the requests to http://shop.test; --origin"]);
    let chosen = |origin| {
        convert(&har(&entries), Some(origin), None).map(|one| one.text.contains("\"http://maps.test\""))
    };
    assert!(chosen("maps.test").unwrap() && chosen("http://maps.test/a").unwrap());
    assert!(chosen("other.test").unwrap_err().to_string().contains("its servers are http://shop.test, "));

    let api = entry("GET http://api.shop.test/cart", &[], "", r#"{"items":["green tea","cups"]}"#);
    let order = entry("POST http://api.shop.test/cart", &[], "{}", r#"{"id":71}"#);
    check(
        &[page("http://search.test/"), page("/"), order],
        None,
        &["node.address = \"http://api.shop.test\""],
    );
    check(&[page("/"), api], None, &["node.address = \"http://api.shop.test\""]);
}

#[test]
fn secrets_leave_the_scenario_and_words_that_equal_a_password_stay() {
    let card = r#"{"number":"4242 4242 4242 4242","cvc":"737","count":737,"order_id":"4000056655665556"}"#;
    let entries = [
        entry("POST /login", &[], "user=admin&password=admin", "{}"),
        entry("GET /users?role=admin&key=hush4AIzaSy12", &[("X-Session", "hush12")], "", "[]"),
        entry("POST /pay", &[("X-Tenant", "hush9c1d7e0b5a3f4e2d8c6b1")], card, "{}"),
    ];
    let expected = [
        "form.user = \"admin\"\nform.password = \"{{ env.PASSWORD }}\"",
        "?role=admin&key={{ env.SECRET_KEY }}",
        r#"{"number":"{{ env.SECRET_CARD_NUMBER }}","cvc":"{{ env.SECRET_CVC }}","count":737,"order_id":"4000056655665556"}"#,
    ];
    check(&entries, None, &expected);
}

#[test]
fn ids_are_found_within_segments_queries_and_other_names() {
    let entries = [
        entry("POST /carts", &[], "{}", r#"{"id":3}"#),
        entry("POST /carts/3/items", &[], r#"{"productId":3}"#, "{}"),
        entry("POST /upload", &[], "{}", r#"{"id":5}"#),
        entry(
            "POST /graphql",
            &[],
            r#"{"query":"mutation { tag(photoId: 5) }"}"#,
            r#"{"data":{"tag":"/issue8"}}"#,
        ),
        entry("GET /issue8", &[], "", "<p>"),
        entry("POST /lists", &[], "title=lists", "ok"),
    ];
    check(
        &entries,
        None,
        &[r#"{"productId":3}"#, "tag(photoId: {{ photo_id }})", "GET /issue{{ issue }}", "POST /lists"],
    );
}

#[test]
fn thousands_of_calls_are_converted_and_more_than_fit_are_named() {
    let call =
        |n: usize| entry(&format!("GET /items/{n}"), &[], "", &json!({ "next_item_id": n + 1 }).to_string());
    check(
        &Vec::from_iter((10..4010).map(call)),
        None,
        &["only the first 3900 of 4000", "[client.http.get_items_"],
    );
}

/// What a replay of a recorded creation and change says if the second step sends this ID, and gets this response.
fn difference(id: u32, status: u16, text: &str) -> String {
    let recording = har(&[
        entry("POST /notes", &[], "{}", r#"{"id":7}"#),
        entry(
            "PUT /notes/7",
            &[],
            r#"{"folder_id":2}"#,
            r#"{"ok":true,"note":{"tags":[{"name":"a"}],"next":"b"}}"#,
        ),
    ]);
    let scenario = Scenario::parse(&convert(&recording, None, None).unwrap().text, "a.toml").unwrap();
    let client = &scenario.cluster.user_system().unwrap().client;
    let Driving::Http(requests) = &client.driving else { unreachable!() };
    let steps = Vec::from_iter(client.flows["visit"].requests().map(|name| &requests[name]));
    let reference = Reference::new(&recording, &steps).unwrap();
    assert_eq!(reference.align(&steps, 0), [Some(0), Some(1)]);
    let exchanged = |method: &str, path: String, body: &str, status, text: &str| Exchanged {
        method: method.to_owned(),
        url: format!("http://127.0.0.1{path}"),
        body: body.into(),
        status,
        text: text.to_owned(),
        ..Exchanged::default()
    };
    let mut replay = reference.replay();
    for created in [8, 9] {
        replay
            .check(0, &exchanged("POST", "/notes".into(), "{}", 200, &json!({ "id": created }).to_string()))
            .unwrap();
        let path = format!("/notes/{}", if id == 0 { created } else { id });
        if let Err(difference) = replay.check(1, &exchanged("PUT", path, r#"{"folder_id":2}"#, status, text))
        {
            return difference.to_string();
        }
    }
    String::new()
}

#[test]
fn a_replay_differs_by_its_status_its_shape_or_an_old_id() {
    const LINKED: u32 = 0;
    let same = r#"{"ok":true,"note":{"tags":[{"name":"c","new":1}],"next":null},"more":1}"#;
    assert_eq!(difference(LINKED, 200, same), "");
    for (id, status, text, expected) in [
        (
            LINKED,
            404,
            same,
            "it got 404, but 200 in the recording\nit still sends these recorded values: folder_id = 2",
        ),
        (LINKED, 200, r#"{"ok":false}"#, "body.ok is false"),
        (LINKED, 200, r#"{"ok":true,"note":null}"#, "body.note is null, and was an object"),
        (LINKED, 200, r#"{"ok":true,"note":{"tags":[{}]}}"#, "is missing"),
        (LINKED, 200, "<p>", "it got a page, but JSON"),
        (
            7,
            200,
            same,
            "handed out this time in `body.id`\nit still sends these recorded values: folder_id = 2, notes/7",
        ),
        (3, 200, same, "it does not send what POST /notes has handed out"),
    ] {
        let found = difference(id, status, text);
        assert!(found.contains(expected), "{found}");
    }
}

#[test]
fn ordinary_fields_are_neither_codes_nor_keys_nor_secrets() {
    let order = r#"{"zip_code":"10115","friendRequestId":42,"dedupe":"strict","session":"morning","pin":"top","product_key":"shirt-2024-xl-cotton-blue"}"#;
    let read = "GET /list?sort_key=createdAtDesc&key=categories&request_id=43";
    let entries =
        [login(), entry("POST /authors/confirm", &BEARER, order, "{}"), entry(read, &BEARER, "", "[]")];
    check(&entries, None, &["steps = [\"post_session\"]\nonce", order, read]);
}

#[test]
fn a_token_that_comes_with_every_response_is_kept() {
    let step = |line, sent: &str, got: &str| {
        let entry = entry(line, &[("Authorization", sent)], "password=hush", "ok");
        with(entry, ["response", "headers"], json!([{ "name": "Authorization", "value": got }]))
    };
    let entries = [
        step("POST /login", "", "Bearer hush.00.01"),
        step("POST /a", "Bearer hush.00.01", "Bearer hush.00.02"),
        step("POST /b", "Bearer hush.00.02", "Bearer hush.00.03"),
    ];
    let text = convert(&har(&entries), None, None).unwrap().text;
    assert!(text.contains("keep = [\"token\"]") && text.matches("save.token =").count() == 3, "{text}");
}

#[test]
fn a_form_keeps_the_order_of_repeated_names_and_a_redirect_may_lead_to_a_new_name() {
    let entries =
        [entry("POST /s/new", &[], "n=a&q=1&n=b", "/s/xkqzbw"), entry("GET /s/xkqzbw", &[], "", "<p>")];
    check(
        &entries,
        None,
        &["body = \"n=a&q=1&n=b\"", "x-www-form", "/s/[^/]+(?:#|$)", "url is not endingwith '/s/new'"],
    );
}

#[test]
fn a_sign_up_makes_a_new_account_in_each_flow() {
    let entries = [
        entry("POST /register", &[], r#"{"username":"ada","password":"hush"}"#, r#"{"id":1}"#),
        entry("GET /welcome", &[], "", "<p>"),
    ];
    check(&entries, None, &["values.username = \"ada-{{ uuid()[:8] }}\"", "new_visitor = true"]);
}

#[test]
fn a_form_that_asks_for_its_password_twice_makes_a_new_account_whatever_its_fields_are_called() {
    let form = "signup-email=ada%40shop.test&user_login=lovelace&password1=hush-hush&password2=hush-hush";
    let entries = [entry("POST /accounts/login/", &[], form, "<p>"), entry("GET /welcome", &[], "", "<p>")];
    check(&entries, None, &["\"ada-{{ uuid()[:8] }}@shop.test\"", "\"lovelace-{{ uuid()[:8] }}\""]);
}

#[test]
fn a_write_names_the_page_from_which_it_was_sent() {
    let entries = [
        entry("GET /books/dune", &[], "", "<p>"),
        entry("POST /basket", &[("Referer", "http://shop.test/books/dune")], "copies=1", "ok"),
        entry("POST /wishes", &[("Referer", "http://shop.test/earlier?token=hush")], "copies=1", "ok"),
    ];
    check(&entries, None, &["save.page = \"url\"", "Referer = \"{{ page }}\"", "Referer = \"/earlier\""]);
}

#[test]
fn the_last_word_of_a_route_tells_a_login_from_a_sign_up() {
    for (route, expected) in
        [("/registration/login", "once = true"), ("/login/signup.php", "new_visitor = true")]
    {
        let entries = [
            entry(&format!("POST {route}"), &[], r#"{"username":"ada","password":"hush"}"#, "{}"),
            entry("GET /welcome", &[], "", "<p>"),
        ];
        check(&entries, None, &[expected]);
    }
}

#[test]
fn a_write_without_a_response_is_named() {
    let mut unanswered = entry("POST /orders/hush1", &[], "copies=1", "");
    unanswered["response"]["status"] = 0.into();
    check(
        &[entry("GET /", &[], "", "<p>"), unanswered],
        None,
        &["1 without a response (POST /orders; record it again)"],
    );
}
