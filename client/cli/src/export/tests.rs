//! Tests that an export is read back exactly, or rejected with the cause.

#![allow(clippy::unwrap_used)]

use super::*;

fn values() -> Vec<v1::Value> {
    [("a", "ü 🔑\r\n".into()), ("b", (0..=255).collect()), ("c d", Vec::new())]
        .map(|(path, value)| v1::Value { path: path.to_owned(), value, ..<_>::default() })
        .into()
}

fn exported() -> String {
    let mut file = Vec::new();
    let records = [Record::header(7)].into_iter().chain(values().into_iter().map(Record::value));
    records.chain([Record::trailer(3)]).for_each(|record| record.write(&mut file).unwrap());
    String::from_utf8(file).unwrap()
}

fn read(file: &[u8]) -> Result<Vec<v1::Value>, String> {
    let mut text = Vec::new();
    copy_as_utf8(file, &mut text).map_err(|error| error.to_string())?;
    let mut reader = Reader::new(text.as_slice())?;
    std::iter::from_fn(|| reader.next().transpose()).collect()
}

#[test]
fn reencoded_or_reformatted_file_has_same_values() {
    let with_bom = format!("\u{feff}{}", exported().replace('\n', "\r\n\r\n"));
    for file in [
        exported().trim_end().into(),
        exported().replace(',', ",\n  ").into_bytes(),
        with_bom.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        with_bom.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        with_bom.into_bytes(),
    ] {
        assert_eq!(read(&file), Ok(values()));
    }
}

#[test]
fn file_cut_at_any_byte_is_rejected() {
    let file = exported();
    for length in 1..file.trim_end().len() {
        assert!(read(&file.as_bytes()[..length]).unwrap_err().contains("cut short"), "{length}");
    }
}

#[test]
fn invalid_file_is_rejected_with_cause() {
    let large = format!(":\"{}\"", "x".repeat(MAX_VALUE_BYTES + 1));
    for (old, new, cause) in [
        (":1,", ":2,", "format 2"),
        ("c d", "a", "value 3, \"a\": the path appears twice"),
        ("c d", "c//d", "segments"),
        ("c d", "_quorate/d", "reserved"),
        ("AAEC", "A?EC", "base64"),
        (":\"\"", ":5", "line 4"),
        (":\"\"", ":null", "either"),
        (":\"\"", &large, "1 MiB"),
        (":3}", ":4}", "counts 4 values"),
        (":3}", ":3}{}", "goes on"),
    ] {
        let error = read(exported().replace(old, new).as_bytes()).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
}
