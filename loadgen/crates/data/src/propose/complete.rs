//! A row has the rows that belong to it, and the row to which it belongs.

use std::collections::BTreeSet;

use loadgen_scenario::rules::{DataRule, Engine, RuleKind};

use super::{Context, Draft, links::Link, states::Subset};
use crate::sql::where_all;

pub(super) fn rules(context: &Context) -> Vec<DataRule> {
    let children = context.links.iter().filter_map(|link| has_children(context, link));
    children.chain(context.links.iter().filter_map(|link| has_parent(context, link))).collect()
}

/// Whether each of these parents has one of those children.
fn all_have(link: &Link, parents: &Subset, children: &Subset) -> bool {
    let had = BTreeSet::from_iter(children.rows.iter().filter_map(|row| link.parents[*row]));
    parents.rows.iter().all(|row| had.contains(row))
}

fn has_children(context: &Context, link: &Link) -> Option<DataRule> {
    let (child, parent) = (&context.facts[link.child], &context.facts[link.parent]);
    let parents = parent.largest(|parents| all_have(link, parents, &child.all()))?;
    // The kinds of children that each has, of the state with the most such.
    let kinds = (0..child.states.len()).filter(|state| child.states[*state].varies()).map(|state| {
        let always =
            child.kinds(state).filter(|kind| all_have(link, &parents, kind)).flat_map(|kind| kind.kind);
        (state, BTreeSet::from_iter(always.flat_map(|(_, values)| values).filter(Option::is_some)))
    });
    let kinds = kinds
        .filter(|(_, values)| !values.is_empty())
        .min_by_key(|(_, values)| std::cmp::Reverse(values.len()));
    let [column, key] = link.sides(context.sql, &context.facts, ["c", "p"]);
    let mut children =
        format!("SELECT {column} AS parent FROM {} WHERE {column} IS NOT NULL", child.aliased("c"));
    let mut what = format!("a row in {}", child.table.label());
    if let Some((state, values)) = kinds {
        let (count, of_state) = (values.len(), child.states[state].column);
        let subset = child.with(state, values);
        children.extend(child.selects("c", &subset).map(|kind| format!(" AND {kind}")));
        what = format!("a row in {}", child.describe(&subset));
        if count > 1 {
            children += &format!(
                "\n    GROUP BY {column} HAVING count(DISTINCT {}) = {count}",
                child.column("c", of_state)
            );
            what = format!(
                "a row in {} for each of {count} values of {}",
                child.table.label(),
                child.name(of_state)
            );
        }
    }
    let conditions =
        Vec::from_iter(parent.scope("p", &parents).into_iter().chain([context.sql.absent(&key, &children)]));
    let (selected, source) = context.identify(link.parent, "p", &parents.rows);
    Some(context.rule(Draft {
        kind: RuleKind::Complete,
        name: &[&parent.table.name, "has", &child.table.name],
        description: format!("each row of {} has {what}", parent.describe(&parents)),
        exempt: Vec::from_iter(parent.exempt(parents.state())),
        tables: &[link.parent, link.child],
        query: format!("SELECT {selected}\nFROM {}{}", parent.aliased("p"), where_all(&conditions)),
        source,
        support: parents.rows.len(),
    }))
}

/// A lost parent shows in the rule for its request, if there is one.
fn has_parent(context: &Context, link: &Link) -> Option<DataRule> {
    let (child, parent) = (&context.facts[link.child], &context.facts[link.parent]);
    let children = child.largest(|children| link.covers(&children.rows))?;
    let parents = Vec::from_iter(children.rows.iter().filter_map(|row| link.parents[*row]));
    // SQLite only enforces foreign keys for a connection that asks for it.
    if (link.is_declared && context.sql.0 != Engine::Sqlite)
        || context.origin(link.parent, &parents).is_some()
    {
        return None;
    }
    let [column, key] = link.sides(context.sql, &context.facts, ["c", "p"]);
    let keys = format!("SELECT {key} AS parent FROM {} WHERE {key} IS NOT NULL", parent.aliased("p"));
    let conditions = child
        .scope("c", &children)
        .into_iter()
        .chain([format!("{column} IS NOT NULL"), context.sql.absent(&column, &keys)]);
    let (selected, source) = context.identify(link.child, "c", &children.rows);
    Some(context.rule(Draft {
        kind: RuleKind::Complete,
        name: &[&child.table.name, "belongs-to", &parent.table.name],
        description: format!(
            "each row of {} belongs to a row of {}",
            child.describe(&children),
            parent.table.label()
        ),
        exempt: Vec::from_iter(child.exempt(children.state())),
        tables: &[link.child, link.parent],
        query: format!(
            "SELECT {selected}\nFROM {}{}",
            child.aliased("c"),
            where_all(&Vec::from_iter(conditions))
        ),
        source,
        support: children.rows.len(),
    }))
}
