use serde_json::{Value, json};

use super::convert;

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
    let (text, notes) =
        convert(json!({ "log": { "entries": entries } }).to_string().as_bytes(), existing).unwrap();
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
        "{\"count\":1}'\nsave.order_id = \"body.id\"",
        "{\"orderId\":{{ order_id }},",
        "env.PASSWORD_2 }}\\\")\"}'\nsave.job = \"body.id\"",
        "until = \"body.state == 'done'\"",
    ];
    check(&entries, None, &expected);
}

#[test]
fn another_file_is_refused_with_the_reason() {
    for (text, why) in [
        ("{\"log\": {", "not a whole HAR"),
        ("{}", "no log.entries"),
        (r#"{"log":{"entries":[{}]}}"#, "entries[0]"),
    ] {
        assert!(convert(text.as_bytes(), None).unwrap_err().to_string().contains(why));
    }
}
