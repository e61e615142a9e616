//! The names and images in calls. Each is stored once, and calls refer to it by number.

use std::hash::Hash;

use veil_types::ImageId;

use crate::read::hash::HashMap;

/// Numbers values in the order in which they first occur.
#[derive(Debug)]
pub(crate) struct Numbering<T>(HashMap<T, u32>);

impl<T> Default for Numbering<T> {
    fn default() -> Self {
        Self(HashMap::default())
    }
}

impl<T: Clone + Eq + Hash> Numbering<T> {
    /// The index of a value among `all` that have occurred.
    pub(crate) fn place(&mut self, thing: T, all: &mut Vec<T>) -> u32 {
        let next = all.len() as u32;
        *self.0.entry(thing).or_insert_with_key(|thing| {
            all.push(thing.clone());
            next
        })
    }
}

/// Everything that calls name.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Words {
    names: Vec<String>,
    images: Vec<ImageId>,
    digests: Vec<[u8; 32]>,
    /// The views that were granted when images were sealed, and to whom.
    given: Vec<(Name, u32)>,
}

/// The same, while values are added.
#[derive(Debug, Default)]
pub struct Glossary {
    pub(crate) words: Words,
    names: Numbering<String>,
    images: Numbering<ImageId>,
}

/// A part of a call, as it was recorded.
pub trait Part {
    /// The packed form.
    type Packed: Copy;
    /// As checks see it.
    type Unpacked<'a>;

    fn pack(self, glossary: &mut Glossary) -> Self::Packed;

    fn show(packed: Self::Packed, words: &Words) -> Self::Unpacked<'_>;
}

/// The name of a user or a group.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Name(u32);

impl Part for String {
    type Packed = Name;
    type Unpacked<'a> = &'a str;

    fn pack(self, glossary: &mut Glossary) -> Name {
        Name(glossary.names.place(self, &mut glossary.words.names))
    }

    fn show(name: Name, words: &Words) -> &str {
        &words.names[name.0 as usize]
    }
}

/// The number of an image in [`Words`].
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct ImageNumber(u32);

impl Part for ImageId {
    type Packed = ImageNumber;
    type Unpacked<'a> = ImageId;

    fn pack(self, glossary: &mut Glossary) -> ImageNumber {
        ImageNumber(glossary.images.place(self, &mut glossary.words.images))
    }

    fn show(image: ImageNumber, words: &Words) -> ImageId {
        words.images[image.0 as usize]
    }
}

/// The BLAKE3 hash of an image.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Digest(u32);

impl Part for [u8; 32] {
    type Packed = Digest;
    type Unpacked<'a> = &'a [u8; 32];

    fn pack(self, glossary: &mut Glossary) -> Digest {
        glossary.words.digests.push(self);
        Digest(glossary.words.digests.len() as u32 - 1)
    }

    fn show(digest: Digest, words: &Words) -> &[u8; 32] {
        &words.digests[digest.0 as usize]
    }
}

/// The views that were granted when an image was sealed.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Grants {
    first: u32,
    length: u32,
}

impl Part for Vec<(String, u32)> {
    type Packed = Grants;
    type Unpacked<'a> = Given<'a>;

    fn pack(self, glossary: &mut Glossary) -> Grants {
        let (first, length) = (glossary.words.given.len() as u32, self.len() as u32);
        for (viewer, views) in self {
            let viewer = viewer.pack(glossary);
            glossary.words.given.push((viewer, views));
        }
        Grants { first, length }
    }

    fn show(Grants { first, length }: Grants, words: &Words) -> Given<'_> {
        let first = first as usize;
        Given { given: &words.given[first..first + length as usize], words }
    }
}

/// The views that were granted when an image was sealed, with the names of the viewers.
#[derive(Debug, Clone, Copy)]
pub struct Given<'a> {
    given: &'a [(Name, u32)],
    words: &'a Words,
}

impl<'a> Given<'a> {
    /// Each viewer, with the number of views.
    pub fn iter(self) -> impl Iterator<Item = (&'a str, u32)> {
        self.given.iter().map(move |(viewer, views)| (String::show(*viewer, self.words), *views))
    }
}

macro_rules! plain {
    ($($kind:ty),*) => {
        $(impl Part for $kind {
            type Packed = Self;
            type Unpacked<'a> = Self;

            fn pack(self, _: &mut Glossary) -> Self {
                self
            }

            fn show(packed: Self, _: &Words) -> Self {
                packed
            }
        })*
    };
}
plain!(u32, u64, bool, Option<u32>, loadgen_scenario::OperationKind);
