//! What the names of tables, columns and fields suggest.

/// The words of a name in snake case, kebab case or camel case, in lower case.
pub(super) fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    for (previous, c) in " ".chars().chain(name.chars()).zip(name.chars()) {
        spaced.extend((previous.is_lowercase() && c.is_uppercase()).then_some(' '));
        spaced.push(if c.is_alphanumeric() { c } else { ' ' });
    }
    spaced.to_lowercase().split_whitespace().map(str::to_owned).collect()
}

/// Whether a word of a name is in a list that spaces separate.
pub(crate) fn has_word(name: &str, list: &str) -> bool {
    words(name).iter().any(|word| list.split(' ').any(|listed| listed == word))
}

/// Whether the last word of a name, apart from `id` or `code`, is in such a list.
pub(super) fn ends_with(name: &str, list: &str) -> bool {
    words(name).iter().rfind(|word| !has_word(word, "id code")).is_some_and(|last| has_word(last, list))
}

/// Whether a word of a name begins with one of a list.
pub(super) fn has_stem(name: &str, list: &str) -> bool {
    words(name).iter().any(|word| list.split(' ').any(|stem| word.starts_with(stem)))
}

/// Whether a word stands for the rows of a table, as `repo` for `repository`, and `entry` for `feed_entries`.
pub(super) fn is_word_for(word: &str, table: &str) -> bool {
    let stem = word.trim_end_matches(['s', 'y']);
    let is_for =
        |last: &String| last.starts_with(stem) && (last.len() <= stem.len() + 3 || last.starts_with("repo"));
    stem.len() >= 3 && words(table).last().is_some_and(is_for)
}

/// Whether a column such as `order`, `order_id` or `parentOrderId` refers to a table.
pub(super) fn refers_to(column: &str, table: &str) -> bool {
    let words = words(column);
    let named =
        words.iter().rfind(|word| !matches!(word.as_str(), "id" | "uuid" | "key" | "fk" | "ref" | "no"));
    // `comments` and `num_comments` count rows.
    let is_plural = |word: &&String| {
        word.ends_with('s') && words.last() == Some(word) && self::words(table).last() == Some(word)
    };
    named.filter(|word| !is_plural(word)).is_some_and(|word| {
        is_word_for(word, table) || word.strip_suffix("id").is_some_and(|word| is_word_for(word, table))
    })
}

/// Whether a table has rows that expire, or that a correct retry writes again.
pub(crate) fn is_transient(table: &str) -> bool {
    let words = words(table);
    let singular = |word: &String| word.strip_suffix('s').unwrap_or(word).to_owned();
    match &Vec::from_iter(words.iter().map(singular))[..] {
        [.., before, last] if last == "log" || last == "trail" => {
            has_word(before, "acces action activity audit error event request system")
        }
        [.., last] => has_word(last, "attempt audit log nonce session token") || last.ends_with("cache"),
        [] => false,
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_column_refers_to_the_table_that_it_names() {
        for (column, table, expected) in [
            ("booking", "bookings", true),
            ("comment_post_ID", "wp_posts", true),
            ("parentEntryId", "feed_entries", true),
            ("repo_id", "repository", true),
            ("userid", "users", true),
            ("user_id", "wp_usermeta", false),
            ("id", "ids", false),
            ("num_comments", "comments", false),
            ("news_id", "news", true),
            ("order_count", "orders", false),
        ] {
            assert_eq!(super::refers_to(column, table), expected, "{column} {table}");
        }
        let tables = [
            "django_session",
            "payment_attempts",
            "AuditLog",
            "objectcache",
            "time_logs",
            "catalog",
            "orders",
        ];
        assert_eq!(tables.map(super::is_transient), [true, true, true, true, false, false, false]);
    }
}
