//! Rules by which a user's peer answers requests for views, in a text file that users can read and edit.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use veil_directory::MAX_VIEWS;
use veil_env::files::secret;
use veil_types::{GroupName, UserName};

use super::toml_text;
use crate::{Home, RULES_FORMAT, UserError};

const HEADER: &str = "# How many views your peer grants to whoever asks for the first time for views of an image of yours.\n\
                      # `veil rules` changes that.\n";

/// How many views of an image users get if they ask. Without a rule, the owner is asked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AnswerRules {
    version: u32,
    /// For all users whom the owner knows; 0 if there is no such rule.
    #[serde(default)]
    pub contacts: u32,
    /// For single users.
    #[serde(default)]
    pub users: BTreeMap<UserName, u32>,
    /// For each member of a group.
    #[serde(default)]
    pub groups: BTreeMap<GroupName, u32>,
}

impl Default for AnswerRules {
    fn default() -> Self {
        Self { version: RULES_FORMAT.written, contacts: 0, users: BTreeMap::new(), groups: BTreeMap::new() }
    }
}

impl AnswerRules {
    /// Whether there is no rule.
    pub fn is_empty(&self) -> bool {
        self.contacts == 0 && self.users.is_empty() && self.groups.is_empty()
    }

    /// How many views a user gets: the highest number of all rules that apply to them, 0 if none does. `known` says
    /// whether the owner has dealt with them, and `groups` are those of which they are a member.
    pub fn views_for<'a>(
        &self,
        user: &UserName,
        known: bool,
        groups: impl IntoIterator<Item = &'a GroupName>,
    ) -> u32 {
        let contact = if known { self.contacts } else { 0 };
        let by_name = self.users.get(user).copied().unwrap_or_default();
        let by_group = groups.into_iter().filter_map(|group| self.groups.get(group).copied());
        by_group.fold(contact.max(by_name), u32::max)
    }

    /// What is wrong with the rules, if anything.
    fn problem(&self) -> Option<String> {
        let all = [&self.contacts].into_iter().chain(self.users.values()).chain(self.groups.values());
        let most = all.max().copied().unwrap_or_default();
        (most > MAX_VIEWS).then(|| format!("{most} views, the limit is {MAX_VIEWS}"))
    }
}

impl Home {
    fn rules_file(&self, user: &UserName) -> PathBuf {
        self.folder().join("users").join(format!("{user}.answers.toml"))
    }

    /// The rules of a user.
    ///
    /// # Errors
    /// If the file is malformed or cannot be read.
    pub fn answer_rules(&self, user: &UserName) -> Result<AnswerRules, UserError> {
        let path = self.rules_file(user);
        let Some(rules) = toml_text::read::<AnswerRules>(&path, RULES_FORMAT)? else {
            return Ok(AnswerRules::default());
        };
        checked(rules, &path)
    }

    /// Changes the rules of a user, and returns them. Rules that grant no views are removed.
    ///
    /// # Errors
    /// If a rule grants too many views, or the file is malformed or cannot be changed.
    pub fn change_answer_rules(
        &self,
        user: &UserName,
        change: impl FnOnce(&mut AnswerRules),
    ) -> Result<AnswerRules, UserError> {
        let path = self.rules_file(user);
        // Another program may change others at the same time.
        let _lock = self.lock_users()?;
        let mut rules = self.answer_rules(user)?;
        change(&mut rules);
        rules.users.retain(|_, views| *views > 0);
        rules.groups.retain(|_, views| *views > 0);
        let rules = checked(Ok(rules), &path)?;
        let text = toml::to_string(&rules)
            .map_err(|error| UserError::BadRules { path: path.clone(), reason: error.to_string() })?;
        secret::update(&path, &format!("{HEADER}{}", text.trim_end()), secret::PRIVATE)?;
        Ok(rules)
    }
}

fn checked(rules: Result<AnswerRules, String>, path: &Path) -> Result<AnswerRules, UserError> {
    let checked = rules.and_then(|rules| match rules.problem() {
        Some(problem) => Err(problem),
        None => Ok(rules),
    });
    checked.map_err(|reason| UserError::BadRules { path: path.to_owned(), reason })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn rules() -> AnswerRules {
        AnswerRules {
            contacts: 1,
            users: [("ben".parse().unwrap(), 2)].into(),
            groups: [("family".parse().unwrap(), 3)].into(),
            ..AnswerRules::default()
        }
    }

    #[test]
    fn the_most_generous_rule_counts() {
        let (ben, carl): (UserName, UserName) = ("ben".parse().unwrap(), "carl".parse().unwrap());
        let (family, club): (GroupName, GroupName) = ("family".parse().unwrap(), "club".parse().unwrap());
        for (user, known, groups, expected) in [
            (&carl, false, vec![], 0),
            (&carl, false, vec![&club], 0),
            (&carl, true, vec![&club], 1),
            (&ben, true, vec![], 2),
            (&ben, false, vec![&club, &family], 3),
        ] {
            assert_eq!(rules().views_for(user, known, groups.clone()), expected, "{user} {known} {groups:?}");
        }
        assert!(AnswerRules::default().is_empty() && !rules().is_empty());
    }

    #[test]
    fn no_change_is_lost_when_two_programs_make_some() {
        let folder = tempfile::tempdir().unwrap();
        let (home, anna) = (Home::new(folder.path()), "anna".parse().unwrap());
        let add = |user: String| {
            let user = user.parse().unwrap();
            let insert = |rules: &mut AnswerRules| {
                rules.users.insert(user, 1);
            };
            home.change_answer_rules(&anna, insert).unwrap();
        };
        std::thread::scope(|scope| {
            for program in ["a", "b"] {
                scope.spawn(move || (0..20).for_each(|number| add(format!("{program}{number}"))));
            }
        });
        assert_eq!(home.answer_rules(&anna).unwrap().users.len(), 40);
        let left =
            home.change_answer_rules(&anna, |rules| rules.users.values_mut().for_each(|views| *views = 0));
        assert!(left.unwrap().is_empty());
    }

    #[test]
    fn the_file_is_held_still_and_its_mistakes_are_named() {
        let folder = tempfile::tempdir().unwrap();
        let (home, anna) = (Home::new(folder.path()), "anna".parse().unwrap());
        assert!(home.answer_rules(&anna).unwrap().is_empty());
        home.change_answer_rules(&anna, |stored| *stored = rules()).unwrap();
        let path = folder.path().join("users/anna.answers.toml");
        let text = fs::read_to_string(&path).unwrap();
        assert_eq!(
            text.strip_prefix(HEADER).unwrap(),
            "version = 1\ncontacts = 1\n\n[users]\nben = 2\n\n[groups]\nfamily = 3\n"
        );
        assert_eq!(home.answer_rules(&anna).unwrap(), rules());
        for (text, words) in [
            ("version = 2\n", "version is 2, this program reads 1"),
            ("version = 1\nfriends = 3\n", "line 2: unknown field `friends`"),
            ("version = 1\ncontacts = 1000001\n", "1000001 views, the limit is 1000000"),
            ("version = 1\n[users]\nBen = 3\n", ".toml: line "),
        ] {
            fs::write(&path, text).unwrap();
            let error = home.answer_rules(&anna).unwrap_err().to_string();
            assert!(error.contains(words), "{error}");
        }
    }
}
