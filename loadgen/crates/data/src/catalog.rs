//! Reads the tables of a database from its catalog, and moves its sequences.

use std::ops::Range;

use loadgen_scenario::rules::Engine;

use crate::{
    Cell, Result, Row,
    client::Client,
    schema::{Column, Table, Type},
};

/// The size of the range that each sequence gets.
const RANGE: i64 = 100_000;
/// IDs stay below this, so that they fit any `int` and do not look like times.
pub(crate) const MAX_ID: i64 = 1_000_000_000;

/// For each engine: the columns, the columns of unique indexes with the primary one first, and the foreign keys.
const POSTGRES: [&str; 3] = [
    "SELECT n.nspname, c.relname, a.attname, CASE t.typtype WHEN 'e' THEN 'enum' ELSE coalesce(b.typname, t.typname) END AS type,
            CASE WHEN a.attidentity <> '' THEN 'nextval()' ELSE pg_get_expr(d.adbin, d.adrelid) END AS initial
     FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_attribute a ON a.attrelid = c.oid
     JOIN pg_type t ON t.oid = a.atttypid LEFT JOIN pg_type b ON b.oid = t.typbasetype
     LEFT JOIN pg_attrdef d ON (d.adrelid, d.adnum) = (c.oid, a.attnum)
     WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition AND a.attnum > 0 AND NOT a.attisdropped
       AND n.nspname !~ '^(pg_|information_schema$|_timescaledb)' AND has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT')
     ORDER BY 1, 2, a.attnum",
    "SELECT n.nspname, c.relname, a.attname, i.indexrelid, i.indisprimary::int
     FROM pg_index i JOIN pg_class c ON c.oid = i.indrelid JOIN pg_namespace n ON n.oid = c.relnamespace
     CROSS JOIN generate_series(0, i.indnkeyatts - 1) place LEFT JOIN pg_attribute a ON (a.attrelid, a.attnum) = (c.oid, i.indkey[place])
     WHERE i.indisunique AND i.indpred IS NULL AND n.nspname !~ '^pg_' ORDER BY 5 DESC, 4, place",
    "SELECT n.nspname, c.relname, a.attname, pn.nspname AS parent_schema, p.relname AS parent, k.attname AS key
     FROM pg_constraint f JOIN pg_class c ON c.oid = f.conrelid JOIN pg_namespace n ON n.oid = c.relnamespace
     JOIN pg_class p ON p.oid = f.confrelid JOIN pg_namespace pn ON pn.oid = p.relnamespace
     JOIN pg_attribute a ON (a.attrelid, a.attnum) = (c.oid, f.conkey[1]) JOIN pg_attribute k ON (k.attrelid, k.attnum) = (p.oid, f.confkey[1])
     WHERE f.contype = 'f' AND cardinality(f.conkey) = 1",
];
const MYSQL: [&str; 3] = [
    "SELECT NULL, table_name, column_name, CASE column_type WHEN 'tinyint(1)' THEN 'bool' WHEN 'bit(1)' THEN 'boolean bit' ELSE data_type END,
            IF(extra LIKE '%auto_increment%', 'nextval()', column_default)
     FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name IN
       (SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE() AND table_type LIKE '%TABLE')
     ORDER BY BINARY table_name, ordinal_position",
    "SELECT NULL, table_name, column_name, index_name, index_name = 'PRIMARY' FROM information_schema.statistics
     WHERE table_schema = DATABASE() AND non_unique = 0 ORDER BY 5 DESC, 2, 4, seq_in_index",
    "SELECT NULL, table_name, min(column_name), NULL, min(referenced_table_name), min(referenced_column_name)
     FROM information_schema.key_column_usage WHERE table_schema = DATABASE() AND referenced_table_schema = DATABASE()
     GROUP BY table_name, constraint_name HAVING count(*) = 1",
];
const SQLITE: [&str; 3] = [
    "SELECT NULL, t.name, c.name, c.type, c.dflt_value FROM pragma_table_list t, pragma_table_info(t.name) c
     WHERE t.schema = 'main' AND t.type = 'table' AND t.name NOT GLOB 'sqlite_*' ORDER BY 2, c.cid",
    "SELECT NULL, t.name, c.name, '', 1 FROM pragma_table_list t, pragma_table_info(t.name) c WHERE t.type = 'table' AND c.pk > 0
     UNION ALL SELECT NULL, t.name, c.name, i.name, 0 FROM pragma_table_list t, pragma_index_list(t.name) i, pragma_index_info(i.name) c
     WHERE t.type = 'table' AND i.\"unique\" AND NOT i.partial AND i.origin <> 'pk' ORDER BY 5 DESC, 2, 4",
    "SELECT NULL, t.name, f.\"from\", NULL, f.\"table\", f.\"to\" FROM pragma_table_list t, pragma_foreign_key_list(t.name) f
     WHERE t.type = 'table' GROUP BY t.name, f.id HAVING count(*) = 1",
];

/// The value of a default such as `'new'::text`, as a row has it.
fn constant(engine: Engine, default: &str) -> Cell {
    let text = default.split("::").next().unwrap_or_default().trim_matches(['(', ')']);
    let text = text.strip_prefix("b'").unwrap_or(text);
    match (text.trim_matches(['\'', '"']), engine) {
        (plain, _) if plain.contains('(') || text.eq_ignore_ascii_case("null") => None,
        (plain, Engine::Sqlite)
            if text.eq_ignore_ascii_case("true") || text.eq_ignore_ascii_case("false") =>
        {
            Some(u8::from(plain.len() == 4).to_string())
        }
        (plain, _) => Some(plain.to_owned()),
    }
}

/// Reads the tables.
pub(crate) async fn read(client: Client<'_>) -> Result<Vec<Table>> {
    let engine = client.database.engine;
    let queries = match engine {
        Engine::Postgres => POSTGRES,
        Engine::Mysql => MYSQL,
        Engine::Sqlite => SQLITE,
    };
    let rows = client.rows(&queries.map(str::to_owned)).await?;
    Ok(assemble(engine, &rows[0], &rows[1], &rows[2]))
}

fn assemble(engine: Engine, columns: &[Row], indexes: &[Row], foreign: &[Row]) -> Vec<Table> {
    let mut tables = Vec::new();
    for rows in columns.chunk_by(|a, b| a.get(..2) == b.get(..2)) {
        let mut table = Table::default();
        for row in rows {
            let [schema, Some(name), Some(column), kind, default] = &row[..] else { continue };
            (table.schema, table.name) = (schema.clone(), name.clone());
            let type_name = kind.clone().unwrap_or_default();
            let is_serial = default.as_ref().is_some_and(|default| default.starts_with("nextval("));
            let default = default.as_deref().and_then(|default| constant(engine, default));
            table.columns.push(Column {
                name: column.clone(),
                kind: Type::named(&type_name),
                type_name,
                is_serial,
                default,
                references: None,
            });
        }
        tables.extend((!table.columns.is_empty()).then_some(table));
    }
    let places = std::collections::HashMap::<_, _>::from_iter(
        tables
            .iter()
            .enumerate()
            .map(|(place, table)| ((table.schema.clone(), Some(table.name.clone())), place)),
    );
    let find = |schema: &Cell, name: &Cell| places.get(&(schema.clone(), name.clone())).copied();
    let indexes = Vec::from_iter(indexes.iter().filter(|row| row.len() == 5));
    for rows in indexes.chunk_by(|a, b| (&a[..2], &a[3]) == (&b[..2], &b[3])) {
        if let Some(table) = find(&rows[0][0], &rows[0][1]).map(|place| &mut tables[place]) {
            // An index on an expression has no column there.
            let index = rows.iter().map(|row| table.column(&row[2])).collect::<Option<Vec<_>>>();
            table.unique.extend(index);
        }
    }
    for row in foreign {
        let [schema, name, column, parent_schema, parent, key] = &row[..] else { continue };
        let Some((child, parent)) = find(schema, name).zip(find(parent_schema, parent)) else { continue };
        let key = tables[parent].column(key).or(tables[parent].key().first().copied());
        if let Some(column) = tables[child].column(column) {
            tables[child].columns[column].references = key.map(|key| (parent, key));
        }
    }
    tables
}

/// Moves each sequence of a server ahead into a range of its own, so that equal IDs in two columns are no coincidence.
/// Returns all these ranges together.
pub(crate) async fn separate_sequences(client: Client<'_>) -> Result<Range<i64>> {
    let (sql, engine) = (client.sql(), client.database.engine);
    let query = match engine {
        Engine::Postgres => {
            "SELECT format('%I.%I', schemaname, sequencename), coalesce(last_value, start_value) FROM pg_sequences
             WHERE increment_by > 0 AND max_value >= 2147483647 AND schemaname !~ '^_timescaledb' ORDER BY 1"
        }
        Engine::Mysql => {
            "SELECT table_name, coalesce(auto_increment, 1) FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name IN
               (SELECT table_name FROM information_schema.columns
                WHERE table_schema = DATABASE() AND extra LIKE '%auto_increment%' AND data_type IN ('int', 'bigint')) ORDER BY 1"
        }
        // Its file is only read as a copy.
        Engine::Sqlite => return Ok(0..0),
    };
    let rows = client.rows(&[query.to_owned()]).await?.concat();
    let sequences = rows
        .iter()
        .filter_map(|row| Some((row.first()?.as_ref()?, row.get(1)?.as_ref()?.parse::<i64>().ok()?)));
    let sequences = Vec::from_iter(sequences.filter(|(_, last)| *last < MAX_ID / 2));
    let first = (sequences.iter().map(|(_, last)| *last).max().unwrap_or(0) / RANGE + 2) * RANGE;
    let moves = Vec::from_iter(sequences.iter().zip((first..MAX_ID - RANGE).step_by(RANGE as usize)).map(
        |((name, _), start)| match engine {
            Engine::Postgres => format!(
                "SET standard_conforming_strings = on; SELECT setval({}, {start});\n",
                sql.value(name)
            ),
            // A strict mode refuses any change of a table whose default is a zero date.
            _ => format!(
                "SET SESSION lock_wait_timeout = 5, SESSION sql_mode = ''; ALTER TABLE {} AUTO_INCREMENT = {start};\n",
                sql.name(name)
            ),
        },
    ));
    if !moves.is_empty() {
        client.execute(&moves.concat()).await?;
    }
    Ok(first..first + RANGE * moves.len() as i64)
}
