//! Decodes the bytes of an input.

use encoding_rs::{DecoderResult, Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

use crate::{Error, ErrorKind, MAX_INPUT_BYTES};

/// Returns the text of an input, with `\n` as its only line end.
pub fn decode(bytes: &[u8]) -> Result<String, Error> {
    if bytes.len() > MAX_INPUT_BYTES {
        return Err(Error::new(1, ErrorKind::TooLarge));
    }
    let encoding = detect(bytes)?;
    let mut decoder = encoding.new_decoder_with_bom_removal();
    let mut text = String::with_capacity(3 * bytes.len() + 16);
    let (result, _) = decoder.decode_to_string_without_replacement(bytes, &mut text, true);
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let fault = text.find('\0').or((result != DecoderResult::InputEmpty).then_some(text.len()));
    match fault {
        Some(at) => Err(Error::new(text[..at].matches('\n').count() + 1, ErrorKind::Encoding(encoding.name().into()))),
        None => Ok(text),
    }
}

/// Editors change the encoding and keep the XML declaration, so the bytes count before it.
fn detect(bytes: &[u8]) -> Result<&'static Encoding, Error> {
    Ok(match (Encoding::for_bom(bytes), bytes) {
        (Some((encoding, _)), _) => encoding,
        (None, [0, 1..=255, ..]) => UTF_16BE,
        (None, [1..=255, 0, ..]) => UTF_16LE,
        _ if str::from_utf8(bytes).is_ok() => UTF_8,
        _ => match declared(bytes).map(|label| (Encoding::for_label(label.as_bytes()), label)) {
            Some((None, label)) => return Err(Error::new(1, ErrorKind::Encoding(label))),
            Some((Some(encoding), _)) if encoding.output_encoding() != UTF_8 => encoding,
            // UTF-8 with a damaged byte must not pass as Latin-1.
            _ if bytes.utf8_chunks().any(|chunk| !chunk.valid().is_ascii()) => UTF_8,
            _ => WINDOWS_1252,
        },
    })
}

/// Returns the encoding that an XML declaration names.
fn declared(bytes: &[u8]) -> Option<String> {
    let head = String::from_utf8_lossy(&bytes[..bytes.len().min(200)]);
    let (declaration, _) = head.trim_start().strip_prefix("<?xml")?.split_once("?>")?;
    declaration.split_once("encoding")?.1.split(['"', '\'']).nth(1).map(str::to_owned)
}
