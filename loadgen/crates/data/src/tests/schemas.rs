//! Small schemas, each with a trait of real applications.

use super::{ORDERS, Site, begin, check, parse};
use crate::{Learned, Learner};

/// Learns from a load in which `write` makes the write with each number.
async fn learn(site: &Site, schema: &str, write: impl AsyncFn(u32)) -> Learned {
    site.execute(schema).await;
    let mut learner = Learner::new(std::slice::from_ref(&site.database), true, site.folder()).unwrap();
    learner.begin(site).await.unwrap();
    for id in 1..=ORDERS {
        write(id).await;
    }
    let mut learned = learner.finish(site).await.unwrap();
    let databases = toml::Table::from_iter([("db".to_owned(), site.database.to_table().into())]);
    learned.tables.insert("database".to_owned(), databases.into());
    learned
}

fn names(learned: &Learned) -> Vec<String> {
    parse(learned).1.into_iter().map(|rule| rule.name).collect()
}

#[tokio::test(start_paused = true)]
async fn a_table_that_cannot_be_read_is_named_and_the_others_get_their_rules() {
    let site = Site::sqlite();
    let schema = "CREATE TABLE orders (reference text); CREATE TABLE labels (name text PRIMARY KEY COLLATE nocase) WITHOUT ROWID;
                  PRAGMA writable_schema = on; UPDATE sqlite_master SET sql = replace(sql, 'nocase', 'caseless')";
    let learned = learn(&site, schema, async |id| {
        site.execute(&format!("INSERT INTO orders VALUES ('r{id}')")).await;
        site.log("order", &format!("r{id}"), true);
    })
    .await;
    assert_eq!(names(&learned), ["order-writes-one-orders"]);
    assert!(learned.notes[0].starts_with("labels of db cannot be read"), "{:?}", learned.notes);
}

/// A name, the type of its column, and the SQL for a UUID.
type Form<'a> = (&'a str, &'a str, &'a dyn Fn(&str) -> String);

/// Each form has a table of its own, since the engines differ in their names for bytes.
pub(super) async fn finds_a_uuid_in_any_form(site: &Site, bytes: &str, literal: fn(&str) -> String) {
    let uuid = |id: u32| format!("abcdef{id:02}-0000-4000-8000-00000000000a");
    let forms: [Form; 3] = [
        ("bare", "char(32)", &|uuid| format!("'{}'", uuid.replace('-', ""))),
        ("upper", "char(36)", &|uuid| format!("'{}'", uuid.to_uppercase())),
        ("bytes", bytes, &|uuid| literal(&uuid.replace('-', ""))),
    ];
    for (table, kind, stored) in forms {
        let write = async |id| {
            site.execute(&format!("INSERT INTO {table}_orders VALUES ({})", stored(&uuid(id)))).await;
            site.log("order", &uuid(id), true);
        };
        let learned =
            learn(site, &format!("CREATE TABLE {table}_orders (id {kind} PRIMARY KEY)"), &write).await;
        let mut checker = begin(site, &learned).await;
        write(98).await;
        site.log("order", "login", false);
        assert_eq!(check(site, &mut checker).await, [], "{table}");
        site.log("order", &uuid(99), true);
        let found = check(site, &mut checker).await;
        assert!(found[0].detail.contains(&format!("no row for form.reference = {}", uuid(99))), "{found:?}");
        std::fs::write(site.folder().join(loadgen_cluster::requests::Write::FILE), "").unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn sqlite_finds_a_uuid_in_any_form() {
    finds_a_uuid_in_any_form(&Site::sqlite(), "blob", |hex| format!("x'{hex}'")).await;
}

#[tokio::test(start_paused = true)]
async fn an_id_that_is_handed_out_again_shows_a_lost_write() {
    let site = Site::sqlite();
    let write = async |id: u32| {
        site.execute(&format!("INSERT OR REPLACE INTO orders VALUES ({id})")).await;
        site.log_field("order", "response.id", &id.to_string(), true);
    };
    let learned = learn(&site, "CREATE TABLE orders (id integer PRIMARY KEY)", &write).await;
    let mut checker = begin(&site, &learned).await;
    write(100).await;
    assert_eq!(check(&site, &mut checker).await, []);
    write(100).await;
    let found = check(&site, &mut checker).await;
    assert!(found[0].detail.contains("1 row for 2 successes with response.id = 100"), "{found:?}");
}

#[tokio::test(start_paused = true)]
async fn a_row_in_an_unseen_state_may_count_or_not_but_exempts_no_other() {
    let site = Site::sqlite();
    let schema =
        "CREATE TABLE items (id int PRIMARY KEY, stock int); INSERT INTO items VALUES (1, 900), (2, 900);
                  CREATE TABLE orders (id int PRIMARY KEY, item_id int, quantity int, status text)";
    let order = async |id: u32, status: &str, taken: i64| {
        let (item, quantity) = (id % 2 + 1, id % 5 + 1);
        site.execute(&format!(
            "INSERT INTO orders VALUES ({id}, {item}, {quantity}, '{status}'); UPDATE items SET stock = stock - ({taken}) WHERE id = {item}"
        ))
        .await;
    };
    let learned = learn(&site, schema, async |id| order(id, "paid", i64::from(id % 5 + 1)).await).await;
    let mut checker = begin(&site, &learned).await;
    for (id, taken, is_wrong) in [(94, -5, false), (104, 0, false), (114, 5, false), (124, 50, true)] {
        order(id, "cancelled", taken).await;
        let found = Vec::from_iter(check(&site, &mut checker).await.into_iter().map(|one| one.rule));
        assert_eq!(found, ["items-stock-adds-up"][..usize::from(is_wrong)], "order {id}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_number_that_a_single_child_repeats_is_no_sum() {
    let site = Site::sqlite();
    let schema = "CREATE TABLE orders (id int PRIMARY KEY, product int); CREATE TABLE lines (order_id int, product int)";
    let learned = learn(&site, schema, async |id| {
        let product = 4000 + id % 7;
        site.execute(&format!(
            "INSERT INTO orders VALUES ({id}, {product}); INSERT INTO lines VALUES ({id}, {product})"
        ))
        .await;
    })
    .await;
    let names = names(&learned);
    assert!(
        names.contains(&"orders-has-lines".to_owned()) && !names.concat().contains("adds-up"),
        "{names:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_stock_adds_up_even_if_each_item_is_ordered_once() {
    let site = Site::sqlite();
    let items = Vec::from_iter((1..=ORDERS).map(|id| format!("({id}, 900)"))).join(", ");
    let schema = format!(
        "CREATE TABLE items (id int PRIMARY KEY, stock int); INSERT INTO items VALUES {items}; CREATE TABLE orders (item_id int, quantity int)"
    );
    let learned = learn(&site, &schema, async |id| {
        let quantity = id % 5 + 1;
        site.execute(&format!(
            "INSERT INTO orders VALUES ({id}, {quantity}); UPDATE items SET stock = stock - {quantity} WHERE id = {id}"
        ))
        .await;
    })
    .await;
    assert!(names(&learned).contains(&"items-stock-adds-up".to_owned()), "{:?}", names(&learned));
}
