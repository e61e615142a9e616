//! Replaces two functions of the SDKs' native library. Its other symbols, such as those for coverage, stay.
//! The new code makes its own system calls, so it works with any C library.

const PAGE: usize = 4096;
const PROGRAM_HEADER_BYTES: usize = 56;
const EM_X86_64: usize = 62;
const PT_LOAD: usize = 1;
/// Segments without which a library still loads: `PT_NOTE` and `PT_GNU_RELRO`.
const SPARE: [usize; 2] = [4, 0x6474_e552];
/// `PF_R | PF_X`.
const EXECUTABLE: usize = 5;
const SHT_DYNSYM: usize = 11;

/// `uint64_t fuzz_get_random(void)`. That of a placeholder may be constant.
const GET_RANDOM: &[&[u8]] = &[
    &[0x6a, 0x00],                               // push 0
    &[0x48, 0x89, 0xe7],                         // mov rdi, rsp
    &[0xbe, 0x08, 0x00, 0x00, 0x00],             // mov esi, 8
    &[0x31, 0xd2],                               // xor edx, edx
    &[0xb8, 0x3e, 0x01, 0x00, 0x00, 0x0f, 0x05], // syscall getrandom
    &[0x58, 0xc3],                               // pop rax; ret
];

/// `void fuzz_json_data(const char *, size_t)`: appends a line, in one write, to the file whose path follows the code.
const JSON_DATA: &[&[u8]] = &[
    &[0x6a, 0x0a],                               // push a line feed
    &[0x48, 0x89, 0xe0],                         // mov rax, rsp
    &[0x6a, 0x01, 0x50, 0x56, 0x57],             // push 1, rax, rsi, rdi: two iovecs
    &[0x48, 0x8d, 0x3d, 0x37, 0x00, 0x00, 0x00], // lea rdi, [path]
    &[0xbe, 0x41, 0x04, 0x08, 0x00],             // mov esi, O_WRONLY + O_CREAT + O_APPEND + O_CLOEXEC
    &[0xba, 0xb6, 0x01, 0x00, 0x00],             // mov edx, 0o666
    &[0xb8, 0x02, 0x00, 0x00, 0x00, 0x0f, 0x05], // syscall open
    &[0x89, 0xc7, 0x89, 0xd6],                   // mov edi, eax; mov esi, edx
    &[0xb8, 0x5b, 0x00, 0x00, 0x00, 0x0f, 0x05], // syscall fchmod, for the container's other users
    &[0x48, 0x89, 0xe6],                         // mov rsi, rsp
    &[0xba, 0x02, 0x00, 0x00, 0x00],             // mov edx, 2
    &[0xb8, 0x14, 0x00, 0x00, 0x00, 0x0f, 0x05], // syscall writev
    &[0xb8, 0x03, 0x00, 0x00, 0x00, 0x0f, 0x05], // syscall close
    &[0x48, 0x83, 0xc4, 0x28, 0xc3],             // add rsp, 40; ret
];

/// The library with one more segment, whose code writes to `output`. `None` unless it is such a library for x86-64.
pub(super) fn redirect(library: &[u8], output: &str) -> Option<Vec<u8>> {
    let number = |at: usize, width: usize| {
        let value =
            library.get(at..at + width)?.iter().rev().fold(0, |sum, byte| sum << 8 | usize::from(*byte));
        // So that no sum overflows.
        u32::try_from(value).is_ok().then_some(value)
    };
    // The offsets are those of Elf64_Ehdr, Elf64_Phdr, Elf64_Shdr and Elf64_Sym in elf(5).
    if !library.starts_with(b"\x7fELF\x02\x01") || number(0x12, 2)? != EM_X86_64 {
        return None;
    }
    let first = number(0x20, 8)?;
    let end = first + PROGRAM_HEADER_BYTES * number(0x38, 2)?;
    let segments =
        |kind| (first..end).step_by(PROGRAM_HEADER_BYTES).filter(move |at| number(*at, 4) == Some(kind));
    let top = segments(PT_LOAD)
        .try_fold(0, |top: usize, at| Some(top.max(number(at + 16, 8)? + number(at + 40, 8)?)))?;
    let [address, offset] = [top, library.len()].map(|at| at.next_multiple_of(PAGE));

    let sections = number(0x28, 8)?;
    let section = |index: usize| sections + 64 * index;
    let table = (0..number(0x3c, 2)?).map(section).find(|at| number(at + 4, 4) == Some(SHT_DYNSYM))?;
    let names = number(section(number(table + 40, 4)?) + 24, 8)?;
    let start = number(table + 24, 8)?;
    let symbols = (start..library.len().min(start + number(table + 32, 8)?)).step_by(24);
    let name = |symbol| library.get(names + number(symbol, 4)?..)?.split(|byte| *byte == 0).next();
    let find = |function: &str| symbols.clone().find(|symbol| name(*symbol) == Some(function.as_bytes()));

    let mut patched = library.to_vec();
    let mut code = Vec::new();
    let random = find("fuzz_get_random").map(|symbol| (symbol, GET_RANDOM));
    for (symbol, body) in random.into_iter().chain([(find("fuzz_json_data")?, JSON_DATA)]) {
        patched.get_mut(symbol + 8..symbol + 16)?.copy_from_slice(&(address + code.len()).to_le_bytes());
        code.extend(body.concat());
    }
    code.extend(output.bytes().chain([0]));

    // The new header takes the room of a spare one, and comes last because loaders expect ascending addresses.
    let header = [EXECUTABLE << 32 | PT_LOAD, offset, address, address, code.len(), code.len(), PAGE];
    let headers = patched.get_mut(SPARE.into_iter().flat_map(segments).next()?..end)?;
    headers[..PROGRAM_HEADER_BYTES].copy_from_slice(&header.map(usize::to_le_bytes).concat());
    headers.rotate_left(PROGRAM_HEADER_BYTES);
    patched.resize(offset, 0);
    patched.extend(code);
    Some(patched)
}

#[cfg(all(test, target_arch = "x86_64"))]
mod tests {
    use std::{fs, process::Command};

    use super::*;

    const LIBRARY: &str = "int n[9999]; void fuzz_json_data() {} long fuzz_get_random() { return 4; } int other() { return ++n[9998]; }";
    const PROGRAM: &str = r#"void fuzz_json_data(char *, long); long fuzz_get_random(); int other();
        int main() {
            fuzz_json_data("one", 3), fuzz_json_data("two and more", 3);
            return other() != 1 || fuzz_get_random() == fuzz_get_random();
        }"#;

    #[test]
    fn a_linked_program_writes_lines_and_keeps_the_other_functions() {
        for flags in ["", "-O2 -s -Wl,--build-id=none"] {
            let folder = tempfile::tempdir().unwrap();
            let path = |name| folder.path().join(name);
            let run = |line: &str| {
                Command::new("sh").args(["-c", line]).current_dir(&folder).status().unwrap().success()
            };
            fs::write(path("lib.c"), LIBRARY).unwrap();
            fs::write(path("main.c"), PROGRAM).unwrap();
            assert!(run(&format!(
                "cc {flags} -shared -fPIC -o lib.so lib.c && cc main.c ./lib.so && ! ./a.out"
            )));
            let library = fs::read(path("lib.so")).unwrap();
            fs::write(path("lib.so"), redirect(&library, "lines").unwrap()).unwrap();
            assert!(run("./a.out"));
            assert_eq!(fs::read_to_string(path("lines")).unwrap(), "one\ntwo\n");
            assert!((0..1000).all(|length| redirect(&library[..length], "").is_none()));
        }
    }
}
