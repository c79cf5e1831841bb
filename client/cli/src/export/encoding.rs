//! Converts text to UTF-8 from the encodings that editors and shells write.

use std::io::{self, BufReader, BufWriter, Read, Write};

/// Copies a text as UTF-8 without a byte order mark. It may be UTF-16 with such a mark, as Windows PowerShell writes it.
pub fn copy_as_utf8(mut from: impl Read, mut to: impl Write) -> io::Result<()> {
    let mut start = Vec::new();
    from.by_ref().take(3).read_to_end(&mut start)?;
    match start.as_slice() {
        [0xff, 0xfe, rest @ ..] => copy_utf16(rest.chain(from), to, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => copy_utf16(rest.chain(from), to, u16::from_be_bytes),
        [0x1f, 0x8b, ..] => Err(io::Error::other("the file is compressed: unpack it with gunzip")),
        [0, ..] | [_, 0, ..] => Err(io::Error::other("the file is not UTF-8, and has no byte order mark")),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => io::copy(&mut rest.chain(from), &mut to).map(drop),
    }
}

fn copy_utf16(from: impl Read, to: impl Write, unit: fn([u8; 2]) -> u16) -> io::Result<()> {
    let (mut from, mut to, mut last_read) = (BufReader::new(from), BufWriter::new(to), Ok(()));
    let units = std::iter::from_fn(|| {
        let mut bytes = [0; 2];
        last_read = from.read_exact(&mut bytes);
        last_read.is_ok().then(|| unit(bytes))
    });
    for character in char::decode_utf16(units) {
        let character = character.map_err(|why| io::Error::other(format!("the file is not valid UTF-16: {why}")))?;
        to.write_all(character.encode_utf8(&mut [0; 4]).as_bytes())?;
    }
    match last_read {
        Err(why) if why.kind() != io::ErrorKind::UnexpectedEof => Err(why),
        _ => to.flush(),
    }
}
