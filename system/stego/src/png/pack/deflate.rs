//! Bytes into blocks of deflate data (RFC 1951).

use std::iter;

use super::huffman::{Code, LONGEST_CODE, SYMBOLS, code_lengths, codes};

/// The size of the words in which zeros are detected, bytes.
pub(super) const WORD: usize = 16;
const END: usize = 256;
const LONGEST_REPEAT: usize = 258;
/// The most bytes that the header of a block takes, and its end: 287 lengths of up to 14 bits.
pub(super) const MARGIN: usize = 1024;
/// The most bytes in a block without any coding.
const STORED: usize = 0xffff;

pub(super) fn stored_length(length: usize) -> usize {
    length + 5 * (length.div_ceil(STORED) + 1)
}

/// Writes `data` in blocks without any coding, the last one empty. Answers how many bytes these are.
pub(super) fn store(data: &[u8], out: &mut Vec<u8>) -> usize {
    out.clear();
    for part in data.chunks(STORED).chain([&[][..]]) {
        let length = part.len() as u16;
        out.push(0);
        out.extend(length.to_le_bytes());
        out.extend((!length).to_le_bytes());
        out.extend_from_slice(part);
    }
    out.len()
}

/// Writes `data` as one coded block, followed by an empty stored one. Returns the number of bytes written.
pub(super) fn deflate(data: &[u8], step: usize, out: &mut [u8]) -> usize {
    let (words, rest) = data.as_chunks();
    let lengths = code_lengths(&count(words, rest, step), LONGEST_CODE);
    let codes = codes(&lengths);
    let mut bits = Bits { out, at: 0, held: 0, count: 0 };
    write_lengths(&lengths, &mut bits);
    write_words(words, &codes, &mut bits);
    for symbol in rest.iter().map(|byte| usize::from(*byte)).chain([END]) {
        bits.write_code(codes[symbol], 0, 0);
    }
    bits.write(0, 3);
    bits.write(0, bits.count.wrapping_neg() % 8);
    bits.write(0xffff_0000, 32);
    bits.at
}

/// Counts how often each symbol will be written. If few words are zeros, only one in `step` words is counted, and every
/// byte is considered possible.
fn count(words: &[[u8; WORD]], rest: &[u8], step: usize) -> [u32; SYMBOLS] {
    let zeros = words.iter().filter(|word| is_zero(word)).count();
    let (step, least) = if zeros * 8 > words.len() || step == 1 { (1, 0) } else { (step, 1) };
    // Four tables, because adding to the same number twice in a row takes long.
    let mut tables = [[0u32; 256]; 4];
    for word in words.iter().step_by(step).filter(|word| !is_zero(word)) {
        for four in word.as_chunks::<4>().0 {
            for (table, byte) in iter::zip(&mut tables, four) {
                table[usize::from(*byte)] += 1;
            }
        }
    }
    for byte in rest {
        tables[0][usize::from(*byte)] += 1;
    }
    let mut counts = [0; SYMBOLS];
    for (byte, count) in counts[..END].iter_mut().enumerate() {
        *count = tables.iter().map(|table| table[byte]).sum::<u32>() * step as u32 + least;
    }
    counts[END] = 1;
    if zeros > 0 {
        for run in words.chunk_by(|a, b| is_zero(a) && is_zero(b)).filter(|run| is_zero(&run[0])) {
            for (symbol, _, _) in run_symbols(run.len() * WORD) {
                counts[symbol] += 1;
            }
        }
    }
    counts
}

fn is_zero(word: &[u8; WORD]) -> bool {
    *word == [0; WORD]
}

/// The symbols of a run of zeros, a first one and its repeats, with what follows the code of each: extra bits
/// and their number. The last of them is the distance, for which there is but one code.
fn run_symbols(run: usize) -> impl Iterator<Item = (usize, u64, u32)> {
    let (longest, left) = ((run - 1) / LONGEST_REPEAT, (run - 1) % LONGEST_REPEAT);
    let last = match left {
        0..3 => iter::repeat_n((0, 0, 0), left),
        _ => iter::repeat_n(repeat(left), 1),
    };
    iter::once((0, 0, 0)).chain(iter::repeat_n((SYMBOLS - 1, 0, 1), longest)).chain(last)
}

/// A repeat of 3 to 257 bytes. The first 8 symbols are of one length each, the next 4 of two, then 4 of four.
fn repeat(length: usize) -> (usize, u64, u32) {
    let over = length - 3;
    let extra = over.max(4).ilog2() - 2;
    (END + 1 + 4 * extra as usize + (over >> extra), (over & ((1 << extra) - 1)) as u64, extra + 1)
}

/// Writes the beginning of a block: the lengths of its codes, themselves coded.
fn write_lengths(lengths: &[u8; SYMBOLS], bits: &mut Bits) {
    const ORDER: [usize; 19] = [16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15];
    let symbols = SYMBOLS - lengths.iter().rev().take_while(|length| **length == 0).count();
    // The one distance there is has a code of one bit.
    let mut all = [1; SYMBOLS + 1];
    all[..symbols].copy_from_slice(&lengths[..symbols]);

    // Lengths, and marks (16: the last one again; 17 and 18: zeros) with how often, from the least on.
    let mut marks = Vec::with_capacity(all.len());
    for run in all[..=symbols].chunk_by(u8::eq) {
        let length = usize::from(run[0]);
        let mut left = run.len();
        if length > 0 {
            marks.push((length, 0));
            left -= 1;
        }
        while left >= 3 {
            let (mark, least, most) = match length {
                0 if left > 10 => (18, 11, 138),
                0 => (17, 3, 10),
                _ => (16, 3, 6),
            };
            let times = left.min(most);
            marks.push((mark, times - least));
            left -= times;
        }
        marks.extend(iter::repeat_n((length, 0), left));
    }
    let mut counts = [0; ORDER.len()];
    for (mark, _) in &marks {
        counts[*mark] += 1;
    }
    let mark_lengths = code_lengths(&counts, 7);
    let mark_codes = codes(&mark_lengths);

    let sent = ORDER.len() - ORDER.iter().rev().take_while(|mark| mark_lengths[**mark] == 0).count();
    bits.write(0b100, 3);
    bits.write((symbols - END - 1) as u64, 5);
    bits.write(0, 5);
    bits.write((sent - 4) as u64, 4);
    for mark in &ORDER[..sent] {
        bits.write(mark_lengths[*mark].into(), 3);
    }
    for (mark, times) in marks {
        let extra = [2, 3, 7].get(mark.wrapping_sub(16)).copied().unwrap_or_default();
        bits.write_code(mark_codes[mark], times as u64, extra);
    }
}

/// Writes `words`, their zeros as runs.
fn write_words(mut words: &[[u8; WORD]], codes: &[Code; SYMBOLS], bits: &mut Bits) {
    while !words.is_empty() {
        let zeros = words.iter().take_while(|word| is_zero(word)).count();
        if zeros > 0 {
            for (symbol, extra, count) in run_symbols(zeros * WORD) {
                bits.write_code(codes[symbol], extra, count);
            }
        }
        let written = write_literals(&words[zeros..], codes, bits);
        words = &words[zeros + written..];
    }
}

/// Writes `words` up to the first that is zero; answers how many. Nearly all the time goes in here, so the
/// state of `bits` is kept at hand and four codes are joined before they meet it.
#[inline(never)]
fn write_literals(words: &[[u8; WORD]], codes: &[Code; SYMBOLS], bits: &mut Bits) -> usize {
    let Bits { mut at, mut held, mut count, .. } = *bits;
    let mut written = 0;
    for word in words.iter().take_while(|word| !is_zero(word)) {
        let room = &mut bits.out[at..at + 2 * WORD + 8];
        let mut taken = 0;
        for four in word.as_chunks::<4>().0 {
            let four = four.map(|byte| codes[usize::from(byte)].0);
            // Each code is inserted at the top, and shifts the others down by its length, which is in its lowest bits.
            // At the end, the lengths at the bottom are shifted out.
            let joined = four.into_iter().reduce(|joined, code| joined.wrapping_shr(code as u32) | code);
            let length = u32::from(four.iter().fold(0, |sum: u8, code| sum.wrapping_add(*code as u8)));
            held |= joined.unwrap_or_default().wrapping_shr(64 - length) << count;
            count += length;
            room[taken..taken + 8].copy_from_slice(&held.to_le_bytes());
            taken += (count / 8) as usize % 8;
            held = held.wrapping_shr(count & !7);
            count %= 8;
        }
        at += taken;
        written += 1;
    }
    (bits.at, bits.held, bits.count) = (at, held, count);
    written
}

/// Writes bits, the first one lowest. Up to seven are held back until their byte is full.
struct Bits<'a> {
    out: &'a mut [u8],
    at: usize,
    held: u64,
    count: u32,
}

impl Bits<'_> {
    /// Writes the lowest `count` bits of `bits`, up to 56; the others are 0.
    #[inline]
    fn write(&mut self, bits: u64, count: u32) {
        self.held |= bits << self.count;
        self.count += count;
        self.out[self.at..self.at + 8].copy_from_slice(&self.held.to_le_bytes());
        self.at += (self.count / 8) as usize;
        self.held >>= self.count & !7;
        self.count %= 8;
    }

    /// Writes a code, and `count` bits after it.
    #[inline]
    fn write_code(&mut self, code: Code, extra: u64, count: u32) {
        let length = code.0 as u32 % 64;
        self.write(code.0.wrapping_shr(64 - length) | extra << length, length + count);
    }
}
