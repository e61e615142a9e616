//! Random numbers, from the system or from a seed.

use parking_lot::Mutex;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha20Rng;

use crate::executor;

/// A random number generator that can be shared.
#[derive(Debug)]
pub struct Entropy(Mutex<ChaCha20Rng>);

impl Entropy {
    /// Uses a seed from the operating system. In a simulation, the seed of that simulation decides.
    pub fn from_system() -> Self {
        if executor::is_simulated() {
            #[expect(
                clippy::disallowed_methods,
                reason = "whoever simulates replaces what these come from"
            )]
            return Self::from_seed(rand::random());
        }
        let mut seed = [0; 32];
        ring::rand::SecureRandom::fill(&ring::rand::SystemRandom::new(), &mut seed)
            // Without random numbers, no key would be secret, so it is better to stop.
            .expect("the operating system gives random numbers");
        Self(Mutex::new(ChaCha20Rng::from_seed(seed)))
    }

    /// Uses a fixed seed, for tests.
    pub fn from_seed(seed: u64) -> Self {
        Self(Mutex::new(ChaCha20Rng::seed_from_u64(seed)))
    }

    /// Calls `draw` with the generator.
    pub fn draw<T>(&self, draw: impl FnOnce(&mut ChaCha20Rng) -> T) -> T {
        draw(&mut self.0.lock())
    }

    /// 128 random bits.
    pub fn bits(&self) -> u128 {
        self.draw(|rng| (u128::from(rng.next_u64()) << 64) | u128::from(rng.next_u64()))
    }
}
