//! The kernel's vDSO as an ELF image, and how it is patched.

use super::stub;

const PAGE: usize = 4096;
const JUMP: u8 = 0xe9;
const JUMP_BYTES: usize = 5;

/// The vDSO, which is the same in every 64-bit process.
#[derive(Debug)]
pub(super) struct Image {
    pub(super) original: Vec<u8>,
    /// Where the stub goes: into the padding of the last page.
    pub(super) stub: usize,
    /// Where each of [`stub::FUNCTIONS`] starts.
    entries: Vec<usize>,
}

impl Image {
    /// `None` if a function is missing, or there is no room for the stub.
    pub(super) fn parse(mut bytes: Vec<u8>) -> Option<Self> {
        const SHT_DYNSYM: usize = 11;
        let number = |at: usize, width: usize| {
            Some(bytes.get(at..at + width)?.iter().rev().fold(0, |sum, byte| sum << 8 | usize::from(*byte)))
        };
        // The offsets are those of Elf64_Ehdr, Elf64_Shdr and Elf64_Sym in elf(5).
        let headers = number(0x28, 8)?;
        let sections = number(0x3c, 2)?;
        let header = |index: usize| headers + 64 * index;
        let table = (0..sections).map(header).find(|at| number(at + 4, 4) == Some(SHT_DYNSYM))?;
        let names = number(header(number(table + 40, 4)?) + 24, 8)?;
        let first = number(table + 24, 8)?;
        let symbols = (first..first + number(table + 32, 8)?).step_by(24);
        let name = |symbol| bytes.get(names + number(symbol, 4)?..)?.split(|byte| *byte == 0).next();
        let mut entries = Vec::new();
        for (function, _) in stub::FUNCTIONS {
            let symbol = symbols.clone().find(|symbol| name(*symbol) == Some(function.as_bytes()))?;
            number(symbol + 16, 8).filter(|size| *size >= JUMP_BYTES)?;
            entries.push(number(symbol + 8, 8).filter(|entry| *entry < headers)?);
        }
        let length = header(sections).next_multiple_of(PAGE);
        // If the padding is short, it covers section headers, which come last and which only debuggers read.
        let stub = length - stub::BYTES;
        bytes.truncate(length);
        (bytes.len() == length && stub >= headers).then_some(Self { original: bytes, stub, entries })
    }

    /// The image with the stub. Without a setting, nothing jumps to it, but it stays for threads that are still in it.
    pub(super) fn patched(&self, setting: Option<i64>, counter: u64) -> Vec<u8> {
        let mut bytes =
            [&self.original[..self.stub], &stub::assemble(setting.unwrap_or(0), counter)].concat();
        if setting.is_some() {
            for (&entry, (_, start)) in self.entries.iter().zip(stub::FUNCTIONS) {
                let distance = (self.stub + start - entry - JUMP_BYTES) as u32;
                bytes[entry] = JUMP;
                bytes[entry + 1..entry + JUMP_BYTES].copy_from_slice(&distance.to_le_bytes());
            }
        }
        bytes
    }

    /// Whether a thread at this offset would continue in the middle of a jump.
    pub(super) fn splits_jump(&self, offset: u64) -> bool {
        self.entries.iter().any(|entry| (entry + 1..entry + JUMP_BYTES).contains(&(offset as usize)))
    }
}
