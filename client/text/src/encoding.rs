//! Turns the bytes of a file into text.

use std::io::{self, BufRead, Write};

use encoding_rs::{DecoderResult, Encoding, UTF_8};

/// Number of bytes at the start of a file in which an XML declaration is looked for.
const DECLARATION_BYTES: usize = 200;

/// Error for a file that is not text. The caller adds the name of the file.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("line {line}: {fault}")]
pub struct Error {
    /// Line of the first fault, from 1.
    pub line: usize,
    /// The fault.
    pub fault: Fault,
}

/// Reason why a file is not text.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Fault {
    /// The bytes are invalid in the encoding with this name.
    #[error("the file is not {0}: save it as UTF-8")]
    Malformed(&'static str),
    /// The last character is incomplete.
    #[error("the file is cut short within a character, or has another encoding: save the whole text as UTF-8")]
    CutShort,
    /// The file has a null character.
    #[error("the file has a null character, as in UTF-16 without a byte order mark: save it as UTF-8")]
    Null,
    /// The XML declaration has this name, which is that of no encoding.
    #[error("the XML declaration names the unknown encoding {0:?}: save the file as UTF-8, and declare that")]
    UnknownEncoding(String),
}

/// Returns the text of a file, without its byte order mark.
///
/// # Errors
/// The first fault of the file.
pub fn decode(bytes: &[u8]) -> Result<String, Error> {
    Decoder::new(UTF_8).finish(bytes)
}

/// Like [`decode`], but a file without a byte order mark has the encoding that its XML declaration names, if any.
///
/// # Errors
/// The first fault of the file.
pub fn decode_xml(bytes: &[u8]) -> Result<String, Error> {
    let Some(label) = declared_encoding(bytes) else { return decode(bytes) };
    let encoding = Encoding::for_label_no_replacement(label.as_bytes());
    let encoding = encoding.ok_or(Error { line: 1, fault: Fault::UnknownEncoding(label) })?;
    // A declaration that can be read as ASCII is not in UTF-16, whatever it says. This maps UTF-16 to UTF-8.
    Decoder::new(encoding.output_encoding()).finish(bytes)
}

/// Like [`decode`], for a file of any size. Writes UTF-8.
///
/// # Errors
/// I/O errors, and one with the [`Error`] of a file that is not text.
pub fn copy(mut reader: impl BufRead, mut writer: impl Write) -> io::Result<()> {
    let mut decoder = Decoder::new(UTF_8);
    loop {
        let bytes = reader.fill_buf()?;
        let length = bytes.len();
        writer.write_all(decoder.push(bytes, length == 0).map_err(io::Error::other)?.as_bytes())?;
        if length == 0 {
            return Ok(());
        }
        reader.consume(length);
    }
}

fn declared_encoding(bytes: &[u8]) -> Option<String> {
    let head = String::from_utf8_lossy(&bytes[..bytes.len().min(DECLARATION_BYTES)]);
    let (declaration, _) = head.trim_start().strip_prefix("<?xml")?.split_once("?>")?;
    declaration.split_once("encoding")?.1.split(['"', '\'']).nth(1).map(str::to_owned)
}

/// A decoder that counts lines.
struct Decoder {
    inner: encoding_rs::Decoder,
    line: usize,
}

impl Decoder {
    /// A byte order mark overrules `encoding`.
    fn new(encoding: &'static Encoding) -> Self {
        Self { inner: encoding.new_decoder(), line: 1 }
    }

    fn finish(mut self, bytes: &[u8]) -> Result<String, Error> {
        Ok(self.push(bytes, false)? + &self.push(&[], true)?)
    }

    /// Decodes the next bytes. The end has none, so a fault there is an incomplete character.
    fn push(&mut self, bytes: &[u8], is_end: bool) -> Result<String, Error> {
        let capacity = self.inner.max_utf8_buffer_length_without_replacement(bytes.len());
        let mut text = String::with_capacity(capacity.expect("the bytes fit into memory"));
        let (result, _) = self.inner.decode_to_string_without_replacement(bytes, &mut text, is_end);
        let null = text.find('\0');
        self.line += text[..null.unwrap_or(text.len())].matches('\n').count();
        let fault = match (null, result) {
            (None, DecoderResult::InputEmpty) => return Ok(text),
            (Some(_), _) => Fault::Null,
            (None, _) if is_end => Fault::CutShort,
            (None, _) => Fault::Malformed(self.inner.encoding().name()),
        };
        Err(Error { line: self.line, fault })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "a\r\nü 🔑\n";

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    /// Decodes a file, and checks that a copy byte by byte has the same result.
    fn read(bytes: &[u8]) -> Result<String, Error> {
        let (result, mut text) = (decode(bytes), Vec::new());
        let copied = copy(io::BufReader::with_capacity(1, bytes), &mut text).map_err(|error| error.to_string());
        assert_eq!(copied.map(|()| text), result.clone().map(String::into_bytes).map_err(|error| error.to_string()));
        result
    }

    #[test]
    fn utf8_and_marked_utf16_give_the_same_text() {
        let marked = format!("\u{feff}{TEXT}");
        for file in [TEXT.into(), utf16(&marked, u16::to_le_bytes), utf16(&marked, u16::to_be_bytes), marked.into()] {
            assert_eq!(read(&file).as_deref(), Ok(TEXT));
        }
        assert_eq!(read(b"").as_deref(), Ok(""));
    }

    #[test]
    fn other_files_are_refused_with_line_and_cause() {
        for (file, line, fault) in [
            (&b"a\n\xfc\n"[..], 2, Fault::Malformed("UTF-8")),
            (b"\xff\xfe\n\0\0\xdca\0", 2, Fault::Malformed("UTF-16LE")),
            (b"a\n\n\xc3", 3, Fault::CutShort),
            (b"\xff\xfea\0b", 1, Fault::CutShort),
            (b"a\n\0\n", 2, Fault::Null),
            (&utf16(TEXT, u16::to_le_bytes), 1, Fault::Null),
            (&utf16(TEXT, u16::to_be_bytes), 1, Fault::Null),
        ] {
            assert_eq!(read(file), Err(Error { line, fault }), "{}", file.escape_ascii());
        }
    }

    #[test]
    fn xml_has_the_encoding_of_its_mark_or_else_of_its_declaration() {
        let body = |mark: &str, label: &str, body: &[u8]| {
            let head = format!("<?xml version='1.0' encoding='{label}'?>\n");
            let text = decode_xml(&[mark.as_bytes(), head.as_bytes(), body].concat());
            text.map(|text| text.replace(&head, "")).map_err(|error| error.fault)
        };
        assert_eq!(body("", "ISO-8859-1", b"\xfc").as_deref(), Ok("ü"));
        assert_eq!(body("\u{feff}", "ISO-8859-1", "ü".as_bytes()).as_deref(), Ok("ü"));
        assert_eq!(body("", "UTF-16", "ü".as_bytes()).as_deref(), Ok("ü"));
        assert_eq!(body("", "UTF-8", b"\xfc"), Err(Fault::Malformed("UTF-8")));
        assert_eq!(body("", "runes", b""), Err(Fault::UnknownEncoding("runes".into())));
    }
}
