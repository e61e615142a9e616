//! Limits attempts to guess passwords. Logins with a key are not limited: keys cannot be guessed, and a
//! signature is cheap to verify.
//!
//! Failures are counted by user and address, so that nobody is locked out by the attempts of others. Attempts
//! from an address where the user has not logged in before count against a separate allowance. The user keeps
//! their own one at the addresses that they use.
//!
//! Each node counts by itself. Only the [primary](crate::coordinator::primary) does so, and a new one starts from zero.

use std::{collections::HashMap, time::Duration};

use veil_types::UserName;
use veil_wire::origin::Origin;

use super::rate::{Allowance, Counts, REMEMBERED};

/// Failures from one address for all users who have not logged in there before. Each one costs the computation of a
/// password hash.
const ADDRESS: Allowance = Allowance { at_once: 100, each: Duration::from_secs(2) };
/// Failures for one user from one address where the user has not logged in before.
const NEW_ADDRESS: Allowance = Allowance { at_once: 10, each: Duration::from_secs(30) };
/// Failures for one user that are allowed even if others have used up [`ADDRESS`], as behind the router of an office.
const FIRST: Allowance = Allowance { at_once: 2, each: NEW_ADDRESS.each };
/// All those failures from one address, so that it cannot try a password on every account.
const BEYOND: Allowance = Allowance { at_once: 200, each: Duration::from_secs(1) };
/// Failures for one user from all such addresses together.
const NEW_ADDRESSES: Allowance = Allowance { at_once: 30, each: Duration::from_secs(30) };
/// Failures for one user from an address where the user has logged in before.
const KNOWN: Allowance = Allowance { at_once: 30, each: Duration::from_secs(6) };
/// Registrations with a password from one address. Each keeps a sealing thread busy with the hash.
const NEWCOMERS: Allowance = Allowance { at_once: 20, each: Duration::from_secs(3) };

/// The counted failures.
#[derive(Debug, Default)]
pub(crate) struct Attempts {
    by_address: Counts<Origin>,
    beyond: Counts<Origin>,
    at_new_places: Counts<UserName>,
    /// By user and address.
    by_place: Counts<(UserName, Origin)>,
    newcomers: Counts<Origin>,
    /// Addresses where users have logged in by password, and when they last did.
    places: HashMap<(UserName, Origin), Duration>,
}

/// The allowance against which an attempt was counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Counted {
    /// The allowance of the user at an address where they have logged in before.
    Known,
    /// The allowance for addresses where the user has not logged in before.
    NewPlace,
    /// The same, but not that of the address, which is used up.
    First,
}

impl Attempts {
    /// Counts an attempt as failed until it succeeds, so that simultaneous attempts count as well.
    ///
    /// # Errors
    /// If too many have failed: how long to wait.
    pub(crate) fn begin(
        &mut self,
        user: &UserName,
        origin: &Origin,
        now: Duration,
    ) -> Result<Counted, Duration> {
        let place = (user.clone(), origin.clone());
        let counted = match self.places.contains_key(&place) {
            true => Counted::Known,
            false => Counted::NewPlace,
        };
        let wait = match counted {
            Counted::Known => self.by_place.wait(&place, KNOWN, now),
            Counted::NewPlace | Counted::First => {
                let here = self.by_place.wait(&place, NEW_ADDRESS, now);
                let everywhere = self.at_new_places.wait(user, NEW_ADDRESSES, now);
                here.max(everywhere).max(self.by_address.wait(origin, ADDRESS, now))
            }
        };
        if !wait.is_zero() {
            return Err(wait);
        }
        match counted {
            Counted::Known => self.by_place.note(&place, KNOWN, now),
            Counted::NewPlace | Counted::First => {
                self.by_place.note(&place, NEW_ADDRESS, now);
                self.at_new_places.note(user, NEW_ADDRESSES, now);
                self.by_address.note(origin, ADDRESS, now);
            }
        }
        Ok(counted)
    }

    /// Like [`begin`](Self::begin), for a user who has a password. Made-up names get no more attempts than their address, so
    /// the work for one address stays bounded.
    pub(crate) fn begin_for_account(
        &mut self,
        user: &UserName,
        origin: &Origin,
        now: Duration,
    ) -> Result<Counted, Duration> {
        self.begin(user, origin, now).or_else(|wait| {
            let place = (user.clone(), origin.clone());
            let own =
                self.by_place.wait(&place, FIRST, now).max(self.at_new_places.wait(user, NEW_ADDRESSES, now));
            if !own.max(self.beyond.wait(origin, BEYOND, now)).is_zero() || self.places.contains_key(&place) {
                return Err(wait);
            }
            self.by_place.note(&place, NEW_ADDRESS, now);
            self.at_new_places.note(user, NEW_ADDRESSES, now);
            self.beyond.note(origin, BEYOND, now);
            Ok(Counted::First)
        })
    }

    /// Counts the password of a new user.
    ///
    /// # Errors
    /// If there were too many: how long to wait.
    pub(crate) fn newcomer(&mut self, origin: &Origin, now: Duration) -> Result<(), Duration> {
        let wait = self.newcomers.wait(origin, NEWCOMERS, now);
        if !wait.is_zero() {
            return Err(wait);
        }
        self.newcomers.note(origin, NEWCOMERS, now);
        Ok(())
    }

    /// Takes back the password of a new user that was not hashed.
    pub(crate) fn take_back_newcomer(&mut self, origin: &Origin) {
        self.newcomers.take_back(origin, NEWCOMERS);
    }

    /// Takes back an attempt that did not fail.
    pub(crate) fn take_back(&mut self, user: &UserName, origin: &Origin, counted: Counted) {
        let place = (user.clone(), origin.clone());
        match counted {
            Counted::Known => self.by_place.take_back(&place, KNOWN),
            Counted::NewPlace | Counted::First => {
                self.by_place.take_back(&place, NEW_ADDRESS);
                self.at_new_places.take_back(user, NEW_ADDRESSES);
                if counted == Counted::NewPlace {
                    self.by_address.take_back(origin, ADDRESS);
                } else {
                    self.beyond.take_back(origin, BEYOND);
                }
            }
        }
    }

    /// Takes back an attempt that succeeded, and remembers the address.
    pub(crate) fn succeeded(&mut self, user: &UserName, origin: &Origin, counted: Counted, now: Duration) {
        self.take_back(user, origin, counted);
        let place = (user.clone(), origin.clone());
        if counted != Counted::Known {
            // The user has mistyped earlier passwords at this address. Forget these failures.
            self.by_place.forget(&place);
        }
        if self.places.len() >= REMEMBERED
            && !self.places.contains_key(&place)
            && let Some(first) = self.places.iter().min_by_key(|(_, when)| **when).map(|(at, _)| at.clone())
        {
            self.places.remove(&first);
        }
        self.places.insert(place, now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Duration = Duration::from_secs(1_000);

    fn user(name: &str) -> UserName {
        name.parse().unwrap()
    }

    fn from(address: &str) -> Origin {
        Origin::of(address)
    }

    /// How many failed attempts in a row are allowed.
    fn failures(attempts: &mut Attempts, name: &str, origin: &Origin) -> u32 {
        (0..1_000).take_while(|_| attempts.begin(&user(name), origin, NOW).is_ok()).count() as u32
    }

    #[test]
    fn a_stranger_is_stopped_and_the_user_is_not_locked_out() {
        let mut attempts = Attempts::default();
        let (anna, home) = (user("anna"), from("10.0.0.1:5000"));
        let counted = attempts.begin(&anna, &home, NOW).unwrap();
        attempts.succeeded(&anna, &home, counted, NOW);

        for place in 2..5 {
            let elsewhere = from(&format!("10.0.0.{place}:6000"));
            assert_eq!(failures(&mut attempts, "anna", &elsewhere), NEW_ADDRESS.at_once);
        }
        // This also applies to a fifth address, because the allowance is per user.
        assert_eq!(attempts.begin(&anna, &from("10.0.0.5:1"), NOW), Err(NEW_ADDRESSES.each));
        // She can still log in from the address that she used before, and other users are not affected.
        attempts.begin(&anna, &home, NOW).unwrap();
        attempts.begin(&user("ben"), &from("10.0.0.4:1"), NOW).unwrap();
    }

    #[test]
    fn who_fails_for_one_user_shuts_nobody_else_out_at_the_same_place() {
        let mut attempts = Attempts::default();
        let office = from("10.0.0.2:6000");
        let counted = attempts.begin(&user("anna"), &office, NOW).unwrap();
        attempts.succeeded(&user("anna"), &office, counted, NOW);
        for victim in 0..5 {
            assert_eq!(failures(&mut attempts, &format!("victim-{victim}"), &office), NEW_ADDRESS.at_once);
        }
        // Neither users who have logged in there before nor others are affected.
        attempts.begin(&user("anna"), &office, NOW).unwrap();
        attempts.begin(&user("ben"), &office, NOW).unwrap();
    }

    #[test]
    fn an_address_is_stopped_whomever_it_tries() {
        let mut attempts = Attempts::default();
        let origin = from("10.0.0.2:6000");
        let tried = (0..1_000).take_while(|n| attempts.begin(&user(&format!("u{n}")), &origin, NOW).is_ok());
        assert_eq!(tried.count() as u32, ADDRESS.at_once);
        assert!(attempts.begin(&user("anna"), &from("10.0.0.2:6001"), NOW).is_err(), "another port");
    }

    #[test]
    fn who_gets_it_right_at_last_has_all_the_attempts_of_a_known_place() {
        let mut attempts = Attempts::default();
        let (anna, home) = (user("anna"), from("10.0.0.1:5000"));
        assert_eq!(failures(&mut attempts, "anna", &home), NEW_ADDRESS.at_once);
        let later = NOW + NEW_ADDRESS.each;
        let at_once = attempts.begin(&anna, &home, later).unwrap();
        attempts.succeeded(&anna, &home, at_once, later);
        let tried = (0..1_000).take_while(|_| attempts.begin(&anna, &home, later).is_ok());
        assert_eq!(tried.count() as u32, KNOWN.at_once);
    }

    #[test]
    fn failures_stop_counting_one_by_one() {
        let mut attempts = Attempts::default();
        let origin = from("10.0.0.2:6000");
        assert_eq!(failures(&mut attempts, "anna", &origin), NEW_ADDRESS.at_once);
        let later = NOW + NEW_ADDRESS.each;
        attempts.begin(&user("anna"), &origin, later).unwrap();
        assert!(attempts.begin(&user("anna"), &origin, later).is_err());
    }

    #[test]
    fn an_address_registers_so_many_with_a_password_and_others_are_not_held_up() {
        let mut attempts = Attempts::default();
        let (one, other) = (from("10.0.0.2:6000"), from("10.0.0.3:6000"));
        let let_in = (0..1_000).take_while(|_| attempts.newcomer(&one, NOW).is_ok()).count();
        assert_eq!(let_in as u32, NEWCOMERS.at_once);
        attempts.newcomer(&other, NOW).unwrap();
        attempts.newcomer(&one, NOW + NEWCOMERS.each).unwrap();
    }

    #[test]
    fn what_was_never_tried_is_taken_back_and_makes_no_place_known() {
        let mut attempts = Attempts::default();
        let (anna, origin) = (user("anna"), from("10.0.0.2:6000"));
        for _ in 0..100 {
            let counted = attempts.begin(&anna, &origin, NOW).unwrap();
            attempts.take_back(&anna, &origin, counted);
        }
        assert!(attempts.places.is_empty());
        assert_eq!(failures(&mut attempts, "anna", &origin), NEW_ADDRESS.at_once);
    }

    #[test]
    fn who_succeeds_uses_nothing_up() {
        let mut attempts = Attempts::default();
        let (anna, origin) = (user("anna"), from("10.0.0.2:6000"));
        for _ in 0..200 {
            let counted = attempts.begin(&anna, &origin, NOW).unwrap();
            attempts.succeeded(&anna, &origin, counted, NOW);
        }
    }

    #[test]
    fn an_address_cannot_try_every_account() {
        let (mut attempts, origin) = (Attempts::default(), from("10.0.0.2:6000"));
        let tried =
            (0..1_000).filter(|n| attempts.begin_for_account(&user(&format!("u{n}")), &origin, NOW).is_ok());
        assert_eq!(tried.count() as u32, ADDRESS.at_once + BEYOND.at_once);
    }

    #[test]
    fn users_get_in_from_an_address_whose_attempts_others_have_used_up() {
        let mut attempts = Attempts::default();
        let (anna, ben, office) = (user("anna"), user("ben"), from("10.0.0.2:6000"));
        for guess in 0..1_000 {
            let _ = attempts.begin(&user(&format!("u{guess}")), &office, NOW);
        }
        // She mistypes once.
        attempts.begin_for_account(&anna, &office, NOW).unwrap();
        let counted = attempts.begin_for_account(&anna, &office, NOW).unwrap();
        attempts.succeeded(&anna, &office, counted, NOW);
        let tried = (0..1_000).take_while(|_| attempts.begin_for_account(&ben, &office, NOW).is_ok());
        assert_eq!(tried.count() as u32, FIRST.at_once);
        assert_eq!(attempts.begin(&user("nobody"), &office, NOW), Err(ADDRESS.each));
    }
}
