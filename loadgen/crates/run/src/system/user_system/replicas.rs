//! Compares what the nodes have answered to the final reads. No I/O.

use std::collections::BTreeMap;

use loadgen_record::{
    problems::{NodeProblem, Symptom},
    quantity::counted,
};
use serde_json::Value;

/// How much of a value a message shows, characters.
const MAX_SHOWN: usize = 60;

/// A value in a form that is equal for equal states: sets have no order, and what is empty does not exist.
pub(super) fn canonical(value: &Value, is_set: bool) -> Value {
    match value {
        Value::String(text) if text.is_empty() => Value::Null,
        Value::Array(items) if items.is_empty() => Value::Null,
        Value::Array(items) => {
            let mut items: Vec<_> = items.iter().map(|item| canonical(item, false)).collect();
            if is_set {
                items.sort_by_key(Value::as_i64);
            }
            items.into()
        }
        other => other.clone(),
    }
}

/// The latest value of one object at each node, by index, and the read `R` that returned it.
pub(super) struct Replicas<R> {
    pub(super) key: Option<u32>,
    pub(super) answers: BTreeMap<usize, (Value, R)>,
}

impl<R> Replicas<R> {
    pub(super) fn values(&self) -> impl Iterator<Item = &Value> {
        self.answers.values().map(|(value, _)| value)
    }

    pub(super) fn differ(&self) -> bool {
        self.values().zip(self.values().skip(1)).any(|(one, next)| one != next)
    }

    /// Whether this node has to be asked, or asked again.
    pub(super) fn is_open(&self, node: usize) -> bool {
        !self.answers.contains_key(&node) || self.differ()
    }

    /// How the value of this node differs from the most common one, if it does.
    fn difference(&self, node: usize) -> Option<String> {
        let (own, _) = self.answers.get(&node)?;
        let votes = |value: &Value| self.values().filter(|other| *other == value).count();
        let (other, (common, _)) = self.answers.iter().rev().max_by_key(|(_, (value, _))| votes(value))?;
        (own != common).then(|| {
            let key = self.key.map(|key| format!(" for key {key}")).unwrap_or_default();
            let [own, common] = excerpts([own, common].map(Value::to_string));
            format!("n{} has {own}{key}, but n{} has {common}", node + 1, other + 1)
        })
    }
}

/// Both texts around their first difference.
fn excerpts(texts: [String; 2]) -> [String; 2] {
    let same = texts[0].chars().zip(texts[1].chars()).take_while(|(a, b)| a == b).count();
    let skipped = same.saturating_sub(MAX_SHOWN / 2);
    texts.map(|text| {
        let mut rest = text.chars().skip(skipped);
        let shown: String = rest.by_ref().take(MAX_SHOWN).collect();
        format!("{}{shown}{}", if skipped > 0 { "…" } else { "" }, rest.next().map_or("", |_| "…"))
    })
}

/// Where the node with this index disagrees with the others. `remedy` ends the text.
pub(super) fn divergence<R>(objects: &[Replicas<R>], node: usize, remedy: &str) -> Option<NodeProblem> {
    let mut differences = objects.iter().filter_map(|object| object.difference(node));
    let first = differences.next()?;
    let more = match differences.count() {
        0 => String::new(),
        count => format!(", and it differs in {}", counted(count as u64, "more key")),
    };
    Some(NodeProblem::new(Some(node as u64 + 1), Symptom::Diverged, &format!("{first}{more}{remedy}")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn object(values: [Value; 3], is_set: bool) -> Replicas<()> {
        let answers = values.iter().map(|value| (canonical(value, is_set), ())).enumerate().collect();
        Replicas { key: Some(4), answers }
    }

    #[test]
    fn the_minority_has_diverged() {
        let objects = [object([json!(null), json!(7), json!(7)], false)];
        assert_eq!(divergence(&objects, 0, "").unwrap().detail, "n1 has null for key 4, but n2 has 7");
        assert_eq!(divergence(&objects, 1, ""), None);
    }

    #[test]
    fn order_matters_except_in_sets_and_empty_is_absent() {
        let lists = || [json!([1, 2]), json!([2, 1]), json!([1, 2])];
        assert!(object(lists(), false).differ() && !object(lists(), true).differ());
        assert!(!object([json!(null), json!([]), json!("")], false).differ());
    }
}
