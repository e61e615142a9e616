//! What lies over a view: dialogs, the viewer, and the line with the last result. Updates of the page leave them alone.

use maud::{Html, html};
use veil_crypto::seal::MAX_ORIGINAL_BYTES;
use veil_directory::{MAX_TITLE_LEN, MAX_VIEWS};
use veil_user::AlbumName;

use super::parts::Icon;
use crate::words::{filled, text};

/// The formats that the browser offers to choose from. Not all systems know HEIC as a picture.
const PHOTOS: &str = "image/*,.heic,.heif,.avif";
/// Maximum length of the message in a request. The rest of a note may have to say that it is for an album.
const MAX_MESSAGE: usize = 180;

pub fn dialogs() -> Html {
    html! {
        aside #toast aria-label=(text("frame.result")) {
            p #said role="status" {}
            progress hidden aria-labelledby="said" {}
            details hidden { summary { (text("seal.left_out")) } ul #files {} }
        }
        div #drop hidden { (Icon::ADD) (text("seal.drop")) }
        input #photos type="file" accept=(PHOTOS) multiple hidden;
        input #folder type="file" webkitdirectory hidden;
        (seal())
        (for_selected("share", text("gallery.share"), &html! { (whom("share-whom")) (views("share-views", 3)) }))
        (for_selected("move", text("gallery.move_button"), &html! {
            label { (text("gallery.move_to")) input name="album" maxlength=(AlbumName::MAX_LEN) autocomplete="off" list="albums"; }
            datalist #albums {}
        }))
        (for_selected("ask", text("for_me.ask"), &html! {
            (views("ask-views", 1))
            label { (text("for_me.note")) input name="note" maxlength=(MAX_MESSAGE) autocomplete="off"; }
        }))
        (viewer())
        dialog #sure aria-labelledby="sure-text" {
            p #sure-text {}
            div.actions {
                button.primary type="button" value="yes" {}
                button type="button" value="" autofocus { (text("frame.cancel")) }
            }
        }
    }
}

/// The fields for users and groups. The script adds a box to tick for each contact.
fn whom(id: &str) -> Html {
    html! {
        label for=(id) { (text("seal.whom")) }
        div.contacts {}
        input id=(id) name="whom" autocomplete="off" spellcheck="false" placeholder=(text("seal.example"));
    }
}

fn views(id: &str, value: u32) -> Html {
    html! {
        label.row { (text("seal.views")) input id=(id) name="views" type="number" min="1" max=(MAX_VIEWS) value=(value) required; }
    }
}

fn buttons(action: &str) -> Html {
    html! {
        p.error role="alert" {}
        div.actions { button.primary { (action) } button type="button" value="" { (text("frame.cancel")) } }
    }
}

/// A dialog for a change of several photos. The script writes their number into its heading.
fn for_selected(to: &str, action: &str, fields: &Html) -> Html {
    html! {
        dialog id=(to) aria-labelledby={ (to) "-heading" } {
            form data-to=(to) data-images { h2 id={ (to) "-heading" } { (action) } (fields) (buttons(action)) }
        }
    }
}

fn seal() -> Html {
    let too_large = filled("seal.too_large", &[("megabytes", &(MAX_ORIGINAL_BYTES / 1_000_000))]);
    let choice = |name: &str, checked: bool, label: &str| html! { label.choice { input id=(name) name=(name) type="checkbox" checked[checked]; (label) } };
    html! {
        dialog #add aria-labelledby="add-heading" {
            form #seal data-largest=(MAX_ORIGINAL_BYTES) data-too-large=(too_large) {
                h2 #add-heading { (text("frame.add")) }
                div.chosen {}
                (whom("whom"))
                (views("views", 3))
                label.row { (text("seal.album")) input #album name="album" maxlength=(AlbumName::MAX_LEN) autocomplete="off" list="albums"; }
                p #album-note role="status" {}
                (choice("strip", true, text("seal.strip")))
                (choice("names", true, text("seal.names")))
                (choice("thumbnail", false, text("seal.thumbnail")))
                details {
                    summary { (text("seal.more")) }
                    label { (text("seal.title")) input #title name="title" maxlength=(MAX_TITLE_LEN) autocomplete="off"; }
                    label { (text("seal.cover")) input #cover type="file" accept="image/png,image/jpeg"; }
                }
                (buttons(text("gallery.share")))
            }
        }
    }
}

fn viewer() -> Html {
    html! {
        dialog #picture aria-label=(text("viewer.name")) {
            div.bar {
                button.round type="button" value="" aria-label=(text("frame.close")) { (Icon::CLOSE) }
                div { h2 { (text("viewer.name")) } p role="status" {} }
                button #save type="button" { (text("viewer.save")) }
                a.button #details href="mine" { (text("viewer.details")) }
            }
            div.stage tabindex="-1" autofocus { img alt=(text("viewer.name")); div.message role="alert" {} }
            div.bar.steps {
                button #previous type="button" { (Icon::PREVIOUS) span { (text("viewer.previous")) small {} } }
                span #position {}
                button #next type="button" { span { (text("viewer.next")) small {} } (Icon::NEXT) }
            }
        }
    }
}
