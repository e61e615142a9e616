//! `peer`, the first release's name for the address of a [`Member`] for other nodes.
//!
//! It is added where JSON is printed, and not when a member is serialized: released nodes refuse it in `node.toml` and in
//! the SQL store.

use serde::{Deserialize, Deserializer, de::Error as _};
use serde_json::Value;

use crate::{Member, NodeId};

/// Adds `peer` to every object that has the addresses `client` and `cluster`.
pub fn with_peer(mut json: Value) -> Value {
    fn add(json: &mut Value) {
        match json {
            Value::Array(items) => items.iter_mut().for_each(add),
            Value::Object(fields) => {
                fields.values_mut().for_each(add);
                if let (Some(Value::String(_)), Some(cluster)) = (fields.get("client"), fields.get("cluster"))
                {
                    fields.insert("peer".to_owned(), cluster.clone());
                }
            }
            _ => {}
        }
    }
    add(&mut json);
    json
}

#[derive(Deserialize)]
#[serde(rename = "Member")]
struct Positional {
    id: NodeId,
    client: String,
    cluster: String,
}

#[derive(Deserialize)]
#[serde(rename = "Member", deny_unknown_fields, expecting = "a member")]
struct Named {
    id: NodeId,
    client: String,
    cluster: Option<String>,
    peer: Option<String>,
}

/// Text may have either name, or both.
impl<'de> Deserialize<'de> for Member {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        if !from.is_human_readable() {
            let Positional { id, client, cluster } = Positional::deserialize(from)?;
            return Ok(Self { id, client, cluster });
        }
        let Named { id, client, cluster, peer } = Named::deserialize(from)?;
        match (cluster, peer) {
            (Some(cluster), Some(peer)) if cluster != peer => Err(D::Error::custom(format_args!(
                "`cluster` is {cluster:?}, but `peer`, its earlier name, is {peer:?}"
            ))),
            (Some(cluster), _) | (None, Some(cluster)) => Ok(Self { id, client, cluster }),
            (None, None) => Err(D::Error::missing_field("cluster")),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;
    use crate::codec;

    fn member() -> Member {
        Member { id: 1, client: "a".to_owned(), cluster: "b".to_owned() }
    }

    #[test]
    fn json_has_both_names_and_is_read_with_either() {
        let (plain, both) = (json!(member()), json!({ "id": 1, "client": "a", "cluster": "b", "peer": "b" }));
        assert_eq!(plain, json!({ "id": 1, "client": "a", "cluster": "b" }));
        let printed = with_peer(json!({ "cluster": "name", "members": [member()] }));
        assert_eq!(printed, json!({ "cluster": "name", "members": [both] }));
        for json in [plain, both, json!({ "id": 1, "client": "a", "peer": "b" })] {
            assert_eq!(from_value::<Member>(json).unwrap(), member());
        }
        for (json, message) in [
            (json!({ "id": 1, "client": "a", "cluster": "b", "peer": "c" }), "`peer`, its earlier name, is"),
            (json!({ "id": 1, "client": "a" }), "missing field `cluster`"),
            (json!({ "id": 1, "client": "a", "pear": "b" }), "unknown field `pear`"),
        ] {
            let refused = from_value::<Member>(json).unwrap_err().to_string();
            assert!(refused.contains(message), "{refused}");
        }
    }

    #[test]
    fn bytes_have_the_address_once() {
        let bytes = codec::encode(&member()).unwrap();
        assert_eq!(bytes, [1, 1, b'a', 1, b'b']);
        assert_eq!(codec::decode::<Member>(&bytes).unwrap(), member());
    }
}
