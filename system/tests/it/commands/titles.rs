//! Commands find an image by its title.

use crate::commands::scene::Scene;

#[test]
fn every_command_about_an_image_takes_its_title() {
    let scene = Scene::new();
    // The photo has the same name, and is no sealed file.
    scene.done(["seal", "photo.png", "--user", "anna", "--for", "ben=1"]);
    let anna = |command: &[&str]| scene.done([command, &["--user", "anna"]].concat());
    let request = ["request", "anna", "photo.png", "--views", "2", "--user", "ben"];
    assert!(anna(&["grant", "photo.png", "ben", "5"]).starts_with("ben has 5 views of "));
    assert_eq!(scene.left(), 5);
    anna(&["revoke", "photo.png", "ben"]);
    assert_eq!(scene.left(), 0);
    assert!(scene.done(request).starts_with("asked for 2 views of "));
    anna(&["refuse", "photo.png", "ben"]);
    scene.done(request);
    anna(&["approve", "photo.png", "ben"]);
    assert_eq!(scene.left(), 2);
    scene.done(request);
    anna(&["answer", "photo.png", "ben", "3"]);
    assert_eq!(scene.left(), 3);
    assert!(anna(&["describe", "photo.png"]).contains("ben: 3 views left"));
    assert_eq!(anna(&["views", "photo.png"]), "nobody has viewed it\n");
    scene.refused(["grant", "lake.png", "ben", "1", "--user", "anna"], "you have no image of this title");
    anna(&["withdraw", "photo.png"]);
    assert_eq!(scene.images("anna").len(), 0);
}

#[test]
fn a_title_or_name_is_found_as_a_keyboard_types_it() {
    let scene = Scene::new();
    // As macOS names files.
    std::fs::rename(scene.at("photo.png"), scene.at("Anna\u{2019}s cafe\u{301}.png")).unwrap();
    scene.done(["seal", "Anna\u{2019}s cafe\u{301}.png", "--user", "Anna", "--for", "Ben=1"]);
    scene.done(["grant", "anna's caf\u{e9}.png", "BEN", "5", "--user", "anna"]);
    assert_eq!(scene.left(), 5);
}

#[test]
fn a_request_goes_to_whom_it_names_or_nowhere() {
    let scene = Scene::new();
    scene.done(["seal", "photo.png", "--user", "anna", "--for", "ben=1"]);
    for image in ["photo.sealed.png", "photo.png"] {
        let request = ["request", "carl", image, "--views", "2", "--user", "ben"];
        scene.refused(request, "does not belong to carl");
    }
    assert_eq!(scene.done(["requests", "--user", "anna"]), "nobody asks for views\n");
    // Without a number, it is no request.
    assert_eq!(scene.run(["request", "anna", "photo.png", "--user", "ben"]).code, Some(2));
}

#[test]
fn only_a_sealed_file_hides_a_title() {
    let scene = Scene::new();
    image::RgbImage::new(9, 9).save(scene.at("IMG_1.JPG")).unwrap();
    std::fs::create_dir(scene.at("Lake")).unwrap();
    for (number, title) in ["IMG_1.JPG", "Lake", "AC/DC"].into_iter().enumerate() {
        scene.done(["seal", "photo.png", "--user", "anna", "--title", title, "-o", &format!("{number}.png")]);
        scene.done(["grant", title, "ben", "1", "--user", "anna"]);
        scene.done(["view", title, "--user", "ben"]);
    }
    assert_eq!(scene.images("ben"), [Some(0); 3]);
    scene.refused(["view", "./IMG_1.JPG", "--user", "ben"], "this is a JPEG file");
}
