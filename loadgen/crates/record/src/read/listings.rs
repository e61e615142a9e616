//! Listings of images in packed form. There are many, and they are long.

use veil_types::ImageId;

use crate::read::{sample::Sample, words::Numbering};

/// Maximum number of lines that are kept: 8 bytes each, 128 MiB in total. If there are more, whole listings are left
/// out.
const MAX_LINES: usize = 1 << 24;
/// Marks an image of the user's own, which has no number of views left.
const OWN: u32 = u32::MAX;

/// One answered listing. Times are nanoseconds since the first stage began.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listing {
    /// The operation's number.
    pub op: u64,
    /// When it was requested.
    pub sent_ns: i64,
    /// When it was answered.
    pub done_ns: i64,
    /// The index of the user in [`Listings::users`].
    pub user: u32,
    /// Where its lines begin.
    first: u32,
    /// How many there are.
    length: u32,
    /// Whether it contains all images that the user may see.
    pub whole: bool,
    /// Whether the user accepted a stale answer.
    pub stale: bool,
    /// The age of the answer: it reflects everything that was acknowledged this long before the request. `None` if
    /// unknown.
    pub age_ns: Option<u64>,
}

/// One line of a listing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Line {
    /// The index of the image in [`Listings::images`].
    pub image: u32,
    left: u32,
}

impl Line {
    /// The views left; `None` for an image of the user's own.
    pub fn left(self) -> Option<u32> {
        (self.left != OWN).then_some(self.left)
    }
}

/// All answered listings of a history, or a sample of them.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Listings {
    /// All users who have requested one.
    pub users: Vec<String>,
    /// All images in them.
    pub images: Vec<ImageId>,
    /// The listings, in order of their answers.
    pub all: Vec<Listing>,
    lines: Vec<Line>,
    /// The ones that were kept.
    pub sample: Sample,
}

impl Listings {
    /// What a listing named.
    pub fn lines(&self, listing: &Listing) -> &[Line] {
        let first = listing.first as usize;
        &self.lines[first..first + listing.length as usize]
    }

    /// Removes half of the remaining ones.
    fn thin(&mut self) {
        self.sample.thin();
        let (sample, mut lines) = (self.sample, Vec::with_capacity(self.lines.len() / 2));
        let all = std::mem::take(&mut self.all);
        let kept = all.into_iter().filter(|listing| sample.keeps(listing.op)).map(|listing| {
            let first = lines.len() as u32;
            let from = listing.first as usize;
            lines.extend_from_slice(&self.lines[from..from + listing.length as usize]);
            Listing { first, ..listing }
        });
        self.all = kept.collect();
        self.lines = lines;
    }
}

/// Packs listings as they come.
#[derive(Debug, Default)]
pub(crate) struct Packer {
    packed: Listings,
    users: Numbering<String>,
    images: Numbering<ImageId>,
}

/// Who requested a listing, how, and when.
pub(crate) struct Asked {
    pub op: u64,
    pub user: u32,
    pub stale: bool,
    pub sent_ns: i64,
    pub done_ns: i64,
}

impl Packer {
    /// The index of a user.
    pub(crate) fn user(&mut self, name: String) -> u32 {
        self.users.place(name, &mut self.packed.users)
    }

    /// The name of the user with this index.
    pub(crate) fn name(&self, user: u32) -> String {
        self.packed.users.get(user as usize).cloned().unwrap_or_default()
    }

    pub(crate) fn add(&mut self, asked: Asked, listing: &crate::Listing) {
        self.add_within(asked, listing, MAX_LINES);
    }

    fn add_within(&mut self, asked: Asked, listing: &crate::Listing, most: usize) {
        let Asked { op, user, stale, sent_ns, done_ns } = asked;
        if !self.packed.sample.keeps(op) {
            return;
        }
        let first = self.packed.lines.len() as u32;
        for (image, left) in &listing.lines {
            let image = self.images.place(*image, &mut self.packed.images);
            let left = left.map_or(OWN, |left| left.min(OWN - 1));
            self.packed.lines.push(Line { image, left });
        }
        self.packed.all.push(Listing {
            op,
            sent_ns,
            done_ns,
            user,
            first,
            length: listing.lines.len() as u32,
            whole: listing.whole,
            stale,
            age_ns: listing.age_ns,
        });
        while self.packed.lines.len() > most && self.packed.all.len() > 1 {
            self.packed.thin();
        }
    }

    pub(crate) fn finish(self) -> Listings {
        self.packed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listing(images: std::ops::Range<u128>) -> crate::Listing {
        let line = |image: u128| (ImageId(image), (!image.is_multiple_of(2)).then_some(image as u32));
        crate::Listing { lines: images.map(line).collect(), whole: true, age_ns: Some(0) }
    }

    #[test]
    fn lines_are_found_again_also_where_listings_were_left_out() {
        let mut packer = Packer::default();
        let anna = packer.user("anna".into());
        assert_eq!((packer.user("ben".into()), packer.user("anna".into())), (1, anna));
        for op in 0..100 {
            let asked = Asked { op, user: anna, stale: false, sent_ns: 0, done_ns: 1 };
            packer.add_within(asked, &listing(u128::from(op)..u128::from(op) + 4), 100);
        }
        let listings = packer.finish();
        assert!((5..=25).contains(&listings.all.len()), "{}", listings.all.len());
        assert!(listings.sample.one_in() >= 4);
        for listing in &listings.all {
            let named = listings.lines(listing).iter();
            let named: Vec<_> =
                named.map(|line| (listings.images[line.image as usize].0, line.left())).collect();
            let op = u128::from(listing.op);
            let right = (op..op + 4).map(|image| (image, (image % 2 == 1).then_some(image as u32)));
            assert_eq!(named, right.collect::<Vec<_>>());
        }
    }
}
