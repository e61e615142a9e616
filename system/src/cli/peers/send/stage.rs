//! The progress of `veil send`, and what remains to be done if Ctrl-C ends it.

use std::{path::PathBuf, sync::Arc};

use parking_lot::Mutex;
use veil_types::count_of;

use crate::cli::{
    complain,
    terminal::{escape::shown, print::fail},
};

/// How far the command has come.
#[derive(Debug, Default)]
pub(super) enum SendStage {
    /// Nobody has this image, and nobody was granted anything.
    #[default]
    Begun,
    /// The photo is being sealed. This will be the sealed file.
    Sealing(PathBuf),
    /// The image is in the library, and the viewers get their views one after the other.
    Granting,
    /// All images are handed over. These sentences say who does not have them yet, as far as that is known.
    Waiting(Vec<String>),
    /// All viewers have all images.
    Delivered,
}

#[derive(Debug, Default)]
struct State {
    stage: SendStage,
    /// Number of images that are ready for their viewers.
    ready: u32,
}

/// The present stage. Clones share it.
#[derive(Debug, Clone, Default)]
pub(super) struct Reached(Arc<Mutex<State>>);

impl Reached {
    pub(super) fn set(&self, stage: SendStage) {
        self.0.lock().stage = stage;
    }

    /// Notes that one more image is ready for its viewers.
    pub(super) fn count_one(&self) {
        self.0.lock().ready += 1;
    }

    /// Prints what remains to be done when a signal ends the command.
    pub(super) fn tell_interrupted(&self) {
        let State { stage, ready } = &*self.0.lock();
        let nothing = if *ready == 0 { "nothing" } else { "nothing else" };
        if let SendStage::Begun | SendStage::Sealing(_) | SendStage::Granting = stage
            && *ready > 0
        {
            let images = count_of(*ready, "image");
            complain(format_args!("handed over: {images}, which the viewers get whenever your peer runs"));
        }
        match stage {
            SendStage::Begun => fail(format_args!("interrupted: {nothing} was handed over")),
            SendStage::Sealing(file) if file.exists() => fail(format_args!(
                "interrupted: the photo is sealed in {0}, and maybe not handed over yet. `veil send {0}` goes on",
                shown(file)
            )),
            SendStage::Sealing(_) => fail(format_args!(
                "interrupted: {nothing} was handed over. If you repeat the command within five minutes, the photo does \
                 not become a second image"
            )),
            SendStage::Granting => fail(
                "interrupted: the image is in your library, but maybe not all viewers have their views: repeat the command",
            ),
            SendStage::Waiting(missing) => {
                missing.iter().for_each(complain);
                fail("interrupted: not everybody has everything yet; they get it whenever your peer runs");
            }
            SendStage::Delivered => {}
        }
    }

    /// Prints who does not have an image yet.
    pub(super) fn tell_missing(&self) {
        if let SendStage::Waiting(missing) = &self.0.lock().stage {
            missing.iter().for_each(complain);
        }
    }
}
