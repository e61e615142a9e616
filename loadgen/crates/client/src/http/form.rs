//! Encodes forms as browsers do. No I/O.

use std::io::Write as _;

use bytes::Bytes;
use loadgen_scenario::{
    client::Form,
    template::{Template, TemplateError},
};
use url::form_urlencoded::Serializer;

use super::{Error, payload::Payload};

/// The content type and the body. `files` has the content of each upload, and `unique` makes the boundary.
pub(super) fn encode(
    form: &Form,
    files: &[Bytes],
    unique: u64,
    mut render: impl FnMut(&Template) -> Result<String, TemplateError>,
) -> Result<(String, Payload), Error> {
    if !form.is_multipart {
        let mut body = Serializer::new(String::new());
        for (name, value) in &form.fields {
            body.append_pair(name, &render(value)?);
        }
        return Ok(("application/x-www-form-urlencoded".to_owned(), Payload::from_iter([body.finish()])));
    }
    let boundary = format!("veil-{}", &blake3::hash(&unique.to_le_bytes()).to_hex()[..24]);
    let head = format!("--{boundary}\r\nContent-Disposition: form-data; name=");
    let (mut parts, mut body) = (Vec::new(), Vec::new());
    for (name, value) in &form.fields {
        write!(body, "{head}{}\r\n\r\n{}\r\n", quoted(name), render(value)?)?;
    }
    for ((name, upload), content) in form.files.iter().zip(files) {
        let filename = match &upload.filename {
            Some(filename) => render(filename)?,
            None => upload.file.file_name().unwrap_or_default().to_string_lossy().into_owned(),
        };
        let guessed = mime_guess::from_path(&filename).first_raw().unwrap_or("application/octet-stream");
        let kind = upload.content_type.as_deref().unwrap_or(guessed);
        write!(
            body,
            "{head}{}; filename={}\r\nContent-Type: {kind}\r\n\r\n",
            quoted(name),
            quoted(&filename)
        )?;
        parts.extend([Bytes::from(std::mem::take(&mut body)), content.clone()]);
        body.extend_from_slice(b"\r\n");
    }
    write!(body, "--{boundary}--\r\n")?;
    Ok((
        format!("multipart/form-data; boundary={boundary}"),
        parts.into_iter().chain([body.into()]).collect(),
    ))
}

fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "%22").replace('\r', "%0D").replace('\n', "%0A"))
}
