//! Random numbers that are the same on every machine.

use rand::{Rng, RngExt};

/// Draws from the exponential distribution with mean 1. Von Neumann's method of 1951 only needs comparisons.
///
/// Draw numbers in [0, 1) as long as each is at most the one before it. If the first one is x, the sequence has n or
/// more numbers with probability xⁿ⁻¹ / (n - 1)!, because the n - 1 others must all be below x and in descending order.
/// So its length is odd with probability 1 - x + x²/2! - … = e⁻ˣ. In this case, accept x. Otherwise, start again and
/// add 1 to the result. This is correct because an even length has the probability e⁻¹ overall, and e⁻⁽¹⁺ˣ⁾ = e⁻¹ e⁻ˣ.
/// On average, a result takes about 4.3 numbers.
pub fn exponential(rng: &mut impl Rng) -> f64 {
    let mut whole = 0.0;
    loop {
        let first: f64 = rng.random();
        let mut last = first;
        let mut odd = true;
        loop {
            let next: f64 = rng.random();
            if next > last {
                break;
            }
            last = next;
            odd = !odd;
        }
        if odd {
            return whole + first;
        }
        whole += 1.0;
    }
}
