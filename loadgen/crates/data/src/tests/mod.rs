//! A shop whose rules are known, in a real database.

mod effects;
mod schemas;
mod servers;
mod site;

use std::time::Duration;

use loadgen_record::properties::Harm;
use loadgen_scenario::rules::{DataRule, Database};
use tokio::time::{Instant, sleep};

use self::site::Site;
use crate::{Checker, Learned, Learner, Patience, Violation};

/// Double quotes stand for those of the engine.
const SCHEMA: &str = r#"
CREATE TABLE items (id int PRIMARY KEY, stock int);
CREATE TABLE accounts (id int PRIMARY KEY, balance decimal(10, 2));
CREATE TABLE orders (id int PRIMARY KEY, reference text, item_id int, seat int, status varchar(9) DEFAULT 'new', api_key text, note text);
CREATE TABLE "it's; a \charge" (order_id int, account_id int, amount decimal(10, 2));
CREATE TABLE order_meta (order_id int, meta_key varchar(20));
CREATE TABLE shipments (order_id int PRIMARY KEY);
CREATE TABLE outbox (order_id int);
INSERT INTO items VALUES (1, 4711), (2, 4711), (3, 4711);
INSERT INTO accounts VALUES (1, 0), (2, 0);
INSERT INTO orders VALUES (1, 'without a charge', 1, 0, 'paid', 'hunter-two', '');
"#;
const CHARGES: &str = r#""it's; a \charge""#;
const ORDERS: u32 = 40;
const PATIENCE: Patience = Patience { rows: Duration::from_secs(60), errors: Duration::from_secs(5) };

/// The statements of an order, whether it has succeeded, and the findings.
type Defect<'a> = (&'a dyn Fn(u32) -> Vec<String>, bool, &'a [(&'a str, Harm)]);

/// The statements of an order. Every other one is a gift, which is not shipped.
fn order(id: u32) -> Vec<String> {
    let (item, account, amount) = (id % 3 + 1, id % 2 + 1, f64::from(id % 7) + 0.25);
    let status = if id.is_multiple_of(2) { "paid" } else { "gift" };
    let mut all = vec![
        format!(
            "INSERT INTO orders VALUES ({id}, 'r''{id}', {item}, {}, '{status}', 'hunter-two', 'a\tb\nc')",
            id / 3
        ),
        format!("UPDATE items SET stock = stock - 1 WHERE id = {item}"),
        format!("INSERT INTO {CHARGES} VALUES ({id}, {account}, {amount})"),
        format!("UPDATE accounts SET balance = balance + {amount} WHERE id = {account}"),
        format!("INSERT INTO order_meta VALUES ({id}, 'size'), ({id}, 'colour')"),
    ];
    all.extend((status == "paid").then(|| format!("INSERT INTO shipments VALUES ({id})")));
    all
}

async fn learn(site: &Site) -> Learned {
    site.execute(SCHEMA).await;
    let mut learner = Learner::new(std::slice::from_ref(&site.database), true, site.folder()).unwrap();
    learner.begin(site).await.unwrap();
    for id in 100..100 + ORDERS {
        site.execute(&order(id).join(";\n")).await;
        site.log("order", &format!("r'{id}"), true);
    }
    site.execute("INSERT INTO outbox VALUES (100), (101), (102)").await;
    learner.sample(site).await;
    site.execute("DELETE FROM outbox").await;
    let mut learned = learner.finish(site).await.unwrap();
    learned.tables.insert(
        "database".to_owned(),
        toml::Table::from_iter([("db".to_owned(), site.database.to_table().into())]).into(),
    );
    learned
}

/// As a scenario reads them from their file.
fn parse(learned: &Learned) -> (Vec<Database>, Vec<DataRule>) {
    let text = format!(
        "version = 1\nnode.command = ['n']\nclient.http.order.request = 'POST /'\nload.stages = [{{ for = '1s', rate = 1 }}]\n{}",
        learned.tables
    );
    let system =
        loadgen_scenario::Scenario::parse(&text, "a.toml").unwrap().cluster.user_system().unwrap().clone();
    (system.databases, system.data_rules)
}

async fn begin(site: &Site, learned: &Learned) -> Checker {
    let (databases, rules) = parse(learned);
    let mut checker = Checker::new(&databases, &rules, site.folder()).unwrap();
    checker.begin(site).await.unwrap();
    checker
}

async fn check(site: &Site, checker: &mut Checker) -> Vec<Violation> {
    let mut found = Vec::new();
    assert!(checker.at_rest(site, PATIENCE, &|_| {}, &mut |violation| found.push(violation)).await.unwrap());
    found
}

async fn learns_the_rules_of_the_shop_and_finds_each_defect(site: &Site) {
    let learned = learn(site).await;
    let mut described = Vec::from_iter(parse(&learned).1.into_iter().map(|rule| rule.description));
    described.sort();
    assert_eq!(
        described,
        [
            r"balance of accounts rises with the sum of amount over its rows in it's; a \charge",
            r"each row of orders has a row in it's; a \charge, apart from rows of orders whose status was not learned",
            "each row of orders has a row in order_meta for each of 2 values of meta_key, apart from rows of orders whose status was not learned",
            r"each row of orders has at most one row in it's; a \charge",
            "each row of orders has at most one row in order_meta for each meta_key, apart from rows of order_meta whose meta_key was not learned",
            "each row of orders whose status is paid has a row in shipments",
            "each successful order leaves exactly one row in orders, apart from rows of orders whose status was not learned",
            "no row stays in orders whose status is new",
            "no row stays in outbox",
            "no two rows of orders have the same item_id and seat, apart from rows of orders whose status was not learned",
            "stock of items falls with the number of its rows in orders, apart from rows of orders whose status was not learned",
        ]
    );
    let file = learned.tables.to_string();
    assert!(!file.contains("hunter") && !file.contains("4711") && !file.contains("r'1"), "{file}");

    let lacks = |part: &'static str| {
        move |id| Vec::from_iter(order(id).into_iter().filter(|one| !one.contains(part)))
    };
    let adds = |more: &'static str| {
        move |id: u32| {
            [order(id), vec![more.replace("ID", &id.to_string()).replace("CHARGES", CHARGES)]].concat()
        }
    };
    let only =
        |status: &'static str| move |id| vec![order(id)[0].replace("paid", status), order(id)[1].clone()];
    let (lost, wrong, left) = (Harm::Acknowledged, Harm::Inconsistent, Harm::Leftover);
    let defects: [Defect; 14] = [
        (&order, true, &[]),
        (&|_| Vec::new(), false, &[]),
        (&|_| Vec::new(), true, &[("order-writes-one-orders", lost)]),
        (
            &adds(
                "INSERT INTO orders SELECT id + 500, reference, 9, seat, status, api_key, note FROM orders WHERE id = ID",
            ),
            true,
            &[("order-writes-one-orders", lost)],
        ),
        (&adds("INSERT INTO CHARGES VALUES (ID, 9, 1)"), true, &[("one-it-s-a-charge-per-order_id", lost)]),
        (
            &adds(
                "UPDATE orders SET item_id = 9, seat = 1 WHERE id IN (1, ID); UPDATE items SET stock = stock + 1 WHERE id IN (1, ID % 3 + 1)",
            ),
            true,
            &[("unique-orders-item_id-seat", wrong)],
        ),
        (&lacks("shipments"), true, &[("orders-has-shipments", wrong)]),
        (&lacks("stock"), true, &[("items-stock-adds-up", wrong)]),
        (&lacks("balance"), true, &[("accounts-balance-adds-up", wrong)]),
        (&adds("INSERT INTO outbox VALUES (ID)"), true, &[("outbox-drains", wrong)]),
        // One write that violates two rules, and one that violates three.
        (
            &|id| [lacks("shipments")(id), vec![format!("INSERT INTO outbox VALUES ({id})")]].concat(),
            true,
            &[("outbox-drains", wrong)],
        ),
        (&only("paid"), false, &[("orders-has-it-s-a-charge", left)]),
        (&only("new"), false, &[("orders-settles", left)]),
        // The application has compensated.
        (&only("cancelled"), false, &[]),
    ];
    for (id, (statements, is_ok, expected)) in (200..).step_by(2).zip(defects) {
        let mut checker = begin(site, &learned).await;
        site.execute(&statements(id).join(";\n")).await;
        site.log("order", &format!("r'{id}"), is_ok);
        let found = check(site, &mut checker).await;
        let findings = Vec::from_iter(
            found.iter().filter(|one| one.follows.is_none()).map(|one| (&*one.rule, one.harm)),
        );
        assert_eq!(findings, expected, "order {id}: {found:#?}");
        if let [("items-stock-adds-up", _)] = expected {
            assert!(found[0].detail.contains(", which is 1 too high, "), "{found:#?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn sqlite_learns_the_rules_of_the_shop_and_finds_each_defect() {
    learns_the_rules_of_the_shop_and_finds_each_defect(&Site::sqlite()).await;
}

#[tokio::test(start_paused = true)]
async fn late_rows_are_no_violation_and_a_reported_rule_costs_little_time() {
    let site = Site::sqlite();
    let learned = learn(&site).await;
    let mut checker = begin(&site, &learned).await;
    // The backlog takes longer than the patience, but it keeps getting shorter.
    site.execute("INSERT INTO outbox VALUES (1), (2), (3)").await;
    let draining = async {
        for id in 1..=3 {
            sleep(PATIENCE.rows * 3 / 4).await;
            site.execute(&format!("DELETE FROM outbox WHERE order_id = {id}")).await;
        }
    };
    assert_eq!(tokio::join!(check(&site, &mut checker), draining).0, []);

    for (id, is_first) in [(200, true), (202, false)] {
        site.execute(&order(id)[..2].join(";")).await;
        site.log("order", &format!("r'{id}"), true);
        let began = Instant::now();
        let found = check(&site, &mut checker).await;
        assert_eq!(
            (began.elapsed() >= PATIENCE.rows, began.elapsed() < PATIENCE.rows / 10),
            (is_first, !is_first)
        );
        assert_eq!(found.len(), if is_first { 3 } else { 0 }, "{found:#?}");
        for part in [
            ", but found reference = r'200, id = 200, from order at",
            ", under a rule learned from 40 rows",
            "it also violates orders-has-order_meta",
        ] {
            assert!(found.first().is_none_or(|first| first.detail.contains(part)), "{found:#?}");
        }
    }
    // A rule that only followed another is still a finding when it is violated alone. And a known one hides no other.
    for (id, statements, expected) in [(204, 5, "orders-has-shipments"), (206, 1, "items-stock-adds-up")] {
        site.execute(&order(id)[..statements].join(";")).await;
        site.log("order", &format!("r'{id}"), true);
        let found = check(&site, &mut checker).await;
        assert!(
            matches!(&found[..], [Violation { rule, follows: None, .. }] if rule == expected),
            "{found:#?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_that_only_runs_during_requests_gets_its_chance() {
    let site = Site::sqlite();
    let mut checker = begin(&site, &learn(&site).await).await;
    site.execute("INSERT INTO outbox VALUES (1)").await;
    let (pause, mut is_paused) = tokio::sync::watch::channel(true);
    let job = async {
        is_paused.wait_for(|is_paused| !is_paused).await.unwrap();
        site.execute("DELETE FROM outbox").await;
    };
    let (pause_load, mut report) =
        (|is_paused| _ = pause.send_replace(is_paused), |violation| panic!("{violation:?}"));
    assert!(tokio::join!(checker.at_rest(&site, PATIENCE, &pause_load, &mut report), job).0.unwrap());
}

#[tokio::test(start_paused = true)]
async fn a_row_of_an_earlier_run_is_no_second_write_and_a_rule_without_writes_is_not_reached() {
    let site = Site::sqlite();
    let learned = learn(&site).await;
    std::fs::write(site.folder().join(loadgen_cluster::requests::Write::FILE), "").unwrap();
    let mut checker = begin(&site, &learned).await;
    let before = checker.reached().count();
    site.execute(&order(200).join(";").replace("r''200", "r''100")).await;
    site.log("order", "r'100", true);
    assert_eq!(check(&site, &mut checker).await, []);
    assert_eq!(checker.reached().count(), before + 1);
}

#[tokio::test(start_paused = true)]
async fn what_only_holds_by_chance_is_not_proposed() {
    let site = Site::sqlite();
    site.execute("CREATE TABLE posts (id int PRIMARY KEY, author int, card int, day text); CREATE TABLE visits (id int PRIMARY KEY, pages int)").await;
    let mut learner = Learner::new(std::slice::from_ref(&site.database), true, site.folder()).unwrap();
    learner.begin(&site).await.unwrap();
    // The same serial IDs in both tables, a constant, random numbers that have not collided yet, and times.
    for id in 1..=20 {
        site.execute(&format!(
            "INSERT INTO posts VALUES ({id}, 1, {}, '2027-01-{:02}'); INSERT INTO visits VALUES ({id}, 1)",
            id * 389 % 1000,
            id + 1
        ))
        .await;
        site.log("buy", &id.to_string(), true);
    }
    let error = learner.finish(&site).await.unwrap_err().to_string();
    assert!(
        error.starts_with("no rule follows from the 40 rows") && error.contains("raise --duration"),
        "{error}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_database_without_tables_or_writes_gets_advice() {
    let site = Site::sqlite();
    let new = |named: &[Database]| Learner::new(named, true, site.folder()).unwrap();
    let named = std::slice::from_ref(&site.database);
    for (statement, named, expected) in [
        ("", &[][..], "name one in a table [database.NAME]"),
        ("", named, "cannot read the database db: there is no file"),
        ("PRAGMA user_version = 1", named, "there is no table in db; create the schema"),
        (SCHEMA, named, "the load wrote nothing to db; add a request"),
    ] {
        site.execute(statement).await;
        let mut learner = new(named);
        let error = async {
            learner.begin(&site).await?;
            learner.finish(&site).await
        }
        .await
        .unwrap_err()
        .to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_written_rule_ignores_no_rows_and_a_broken_query_is_named() {
    let site = Site::sqlite();
    site.execute(SCHEMA).await;
    let with = |query: &str| {
        let rule = [("query".to_owned(), query.into()), ("kind".to_owned(), "counted".into())];
        let rule = toml::Table::from_iter(rule.into_iter().take(if query.contains("total") { 2 } else { 1 }));
        let tables = [("database", "db", site.database.to_table()), ("rule", "mine", rule)];
        let tables = tables.map(|(key, name, table)| {
            (key.to_owned(), toml::Table::from_iter([(name.to_owned(), table.into())]).into())
        });
        Learned { tables: tables.into_iter().collect(), ..Learned::default() }
    };
    for query in ["SELECT id FROM orders; \n", "SELECT id, 7 AS total FROM orders"] {
        let mut checker = begin(&site, &with(query)).await;
        // It is the user's own, so it is not quoted.
        let detail = &check(&site, &mut checker).await[0].detail;
        assert!(detail.starts_with("mine, but found a row that may be from before the load\n"), "{detail}");
    }
    let mut checker = begin(&site, &with("SELECT id FROM orders WHERE id > 1")).await;
    site.execute(&order(100)[0]).await;
    assert!(check(&site, &mut checker).await[0].detail.starts_with("mine, but found id = 100\n"));
    let (databases, rules) = parse(&with("SELECT idd FROM orders -- a typo"));
    let error =
        Checker::new(&databases, &rules, site.folder()).unwrap().begin(&site).await.unwrap_err().to_string();
    assert!(error.starts_with("rule.mine.query: no such column: idd"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn the_state_of_an_address_stays_out_of_the_rules() {
    for (table, columns, is_address) in [
        ("orders", "billing_city text, billing_state text", true),
        ("addresses", "zip text, state text", true),
        ("orders", "billing_city text, payment_state text", false),
        ("orders", "city text, state text", false),
    ] {
        let site = Site::sqlite();
        site.execute(&format!("CREATE TABLE {table} (reference text, {columns})")).await;
        let mut learner = Learner::new(std::slice::from_ref(&site.database), true, site.folder()).unwrap();
        learner.begin(&site).await.unwrap();
        for id in 100..100 + ORDERS {
            site.execute(&format!("INSERT INTO {table} VALUES ('r{id}', 'x', 'Oregon')")).await;
            site.log("order", &format!("r{id}"), true);
        }
        let file = learner.finish(&site).await.unwrap().tables.to_string();
        assert_eq!(file.contains("Oregon"), !is_address, "{columns}: {file}");
    }
}

#[tokio::test(start_paused = true)]
async fn what_holds_for_nearly_all_rows_is_shown_with_its_exceptions() {
    let site = Site::sqlite();
    site.execute(SCHEMA).await;
    let mut learner = Learner::new(std::slice::from_ref(&site.database), true, site.folder()).unwrap();
    learner.begin(&site).await.unwrap();
    for id in 100..100 + ORDERS {
        let mut statements = order(id);
        match id {
            107 => statements.clear(),
            110 => _ = statements.remove(2),
            112 => statements.push(statements[2].clone()),
            _ => {}
        }
        site.execute(&statements.join(";\n")).await;
        site.log("order", &format!("r'{id}"), true);
    }
    let learned = learner.finish(&site).await.unwrap();
    for expected in [
        "a successful order leaves exactly one row in orders in 39 of 40 cases, but form.reference = r'107 has 0",
        r"a row of orders has a row in it's; a \charge in 38 of 39 cases, but id = 110 has 0",
        r"a row of orders has only one row in it's; a \charge in 37 of 38 cases, but id = 112 has 2",
    ] {
        assert!(learned.notes.contains(&format!("without any fault, {expected}")), "{:#?}", learned.notes);
    }
}
