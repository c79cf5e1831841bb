//! Converts text to UTF-8 from the encodings that editors and shells write.

use std::io::{self, BufReader, BufWriter, Read, Write};

/// Copies a text as UTF-8 without a byte order mark. It may be UTF-16 with such a mark, as Windows PowerShell writes it.
pub fn copy_as_utf8(mut reader: impl Read, mut writer: impl Write) -> io::Result<()> {
    let mut start = Vec::new();
    reader.by_ref().take(3).read_to_end(&mut start)?;
    match start.as_slice() {
        [0xff, 0xfe, rest @ ..] => copy_utf16(rest.chain(reader), writer, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => copy_utf16(rest.chain(reader), writer, u16::from_be_bytes),
        [0x1f, 0x8b, ..] => Err(io::Error::other("the file is compressed: unpack it with gunzip")),
        [0, ..] | [_, 0, ..] => Err(io::Error::other("the file is not UTF-8, and has no byte order mark")),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => io::copy(&mut rest.chain(reader), &mut writer).map(drop),
    }
}

fn copy_utf16(reader: impl Read, writer: impl Write, decode_unit: fn([u8; 2]) -> u16) -> io::Result<()> {
    let (mut reader, mut writer, mut last_read) = (BufReader::new(reader), BufWriter::new(writer), Ok(()));
    let units = std::iter::from_fn(|| {
        let mut bytes = [0; 2];
        last_read = reader.read_exact(&mut bytes);
        last_read.is_ok().then(|| decode_unit(bytes))
    });
    for character in char::decode_utf16(units) {
        let character =
            character.map_err(|error| io::Error::other(format!("the file is not valid UTF-16: {error}")))?;
        writer.write_all(character.encode_utf8(&mut [0; 4]).as_bytes())?;
    }
    match last_read {
        Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => Err(error),
        _ => writer.flush(),
    }
}
