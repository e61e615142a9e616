//! Writes the triggers that log the changes of a large table, so that the table itself need not be read. No I/O.

use loadgen_scenario::rules::Engine;

use crate::{capture::values, schema::Table, sql::Sql};

/// The statements that start the journal with this number, and the query of its rows. A row ends with 1 if it was added to the
/// table, and with -1 if it was removed. A rollback also removes it from the journal.
pub(crate) fn start(sql: Sql, table: &Table, number: usize) -> (String, String) {
    let (name, source) = (format!("veil_changes_{number}"), sql.table(table));
    let journal = if sql.0 == Engine::Postgres { format!("veil_probes.{name}") } else { name.clone() };
    let create = format!(
        "CREATE TABLE {journal} AS SELECT {}, 1 AS copies FROM {source} t LIMIT 0;",
        values(sql, table, "t", true)
    );
    let [old, new] = [("OLD", -1), ("NEW", 1)]
        .map(|(row, copies)| format!("SELECT {}, {copies}", values(sql, table, row, true)));
    let statements = if sql.0 == Engine::Postgres {
        let body = format!(
            "BEGIN IF TG_OP <> 'INSERT' THEN INSERT INTO {journal} {old}; END IF;
             IF TG_OP <> 'DELETE' THEN INSERT INTO {journal} {new}; END IF; RETURN NULL; END"
        );
        format!(
            "SET standard_conforming_strings = on; SET lock_timeout = '5s'; CREATE SCHEMA IF NOT EXISTS veil_probes; {create}
             CREATE FUNCTION {journal}() RETURNS trigger SECURITY DEFINER LANGUAGE plpgsql AS {};
             CREATE TRIGGER {name} AFTER INSERT OR UPDATE OR DELETE ON {source} FOR EACH ROW EXECUTE FUNCTION {journal}();\n",
            sql.value(&body)
        )
    } else {
        let events = [("INSERT", new.clone()), ("UPDATE", format!("{old} UNION ALL {new}")), ("DELETE", old)];
        let triggers = events.map(|(event, rows)| {
            format!("CREATE TRIGGER {name}_{event} AFTER {event} ON {source} FOR EACH ROW INSERT INTO {journal} {rows};\n")
        });
        // A trigger keeps this mode, and so accepts zero dates.
        format!("SET SESSION lock_wait_timeout = 5, SESSION sql_mode = ''; {create}\n{}", triggers.concat())
    };
    (statements, format!("SELECT * FROM {journal}"))
}
