//! Encodings, broken files and limits.

use quorate_import::{ErrorKind, MAX_INPUT_BYTES};

use super::*;

fn forms(text: &str) -> Vec<Vec<u8>> {
    let utf16 = |text: &str, bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect();
    let marked = format!("\u{feff}{text}");
    vec![
        utf16(&marked, u16::to_le_bytes),
        utf16(&marked, u16::to_be_bytes),
        marked.into(),
        text.replace('\n', "\r\n").into(),
        text.replace('\n', "\r").into(),
        text.trim_end().into(),
    ]
}

fn latin1(text: &str) -> Vec<u8> {
    text.chars().map(|c| u8::try_from(c).unwrap()).collect()
}

#[test]
fn encodings_line_ends_and_comments_give_the_same_result() {
    for form in forms(CIB).into_iter().chain([CIB.replace(">\n", "><!-- <a> ' -->\n").into()]) {
        assert_eq!(from_cib(form), from_cib(CIB));
    }
    for form in forms(COROSYNC).into_iter().chain([COROSYNC.replace('\n', "\t# a: {\n").into()]) {
        assert_eq!(from_corosync(form), from_corosync(COROSYNC));
    }
}

#[test]
fn another_encoding_needs_a_declaration() {
    assert_eq!(from_cib(latin1(&CIB.replace("UTF-8", "ISO-8859-1"))), from_cib(CIB));
    assert!(matches!(from_cib(latin1(CIB)).unwrap_err().kind, ErrorKind::Encoding(_)));
    let error = from_corosync(latin1("totem {\ncluster_name: Köln\n}\n")).unwrap_err();
    assert_eq!(error.to_string(), "corosync.conf:2: the file is not UTF-8: save it as UTF-8");
}

#[test]
fn broken_file_gives_its_line() {
    let cases: [(&[u8], _); 6] = [
        (b"\n<cib>\n<configuration>\n</cib>", 4),
        (b"<cib>\n<configuration>\n", 2),
        (b"\n<!DOCTYPE cib [<!ENTITY a 'b'>]><cib/>", 2),
        (b"<cib a='\xc3\xbc'>\n\n\xff</cib>", 3),
        (b"\n<html/>", 2),
        (b"", 1),
    ];
    for (bytes, line) in cases {
        assert_eq!(from_cib(bytes).unwrap_err().line, line, "{}", bytes.escape_ascii());
    }
    for (text, line) in [("totem {\n}\n}", 3), ("\ntotem {\nversion: 2", 2), ("totem {\nkey sesame\n}", 2), ("", 1)] {
        let error = from_corosync(text).unwrap_err().to_string();
        assert!(error.starts_with(&format!("corosync.conf:{line}: ")) && !error.contains("sesame"), "{error}");
    }
}

#[test]
fn damaged_files_cause_no_panic() {
    for at in (0..CIB.len()).step_by(13) {
        assert!(from_cib(&CIB.as_bytes()[..at.min(CIB.len() - 2)]).is_err());
        drop(from_cib([&CIB.as_bytes()[..at], &CIB.as_bytes()[at + 1..]].concat()));
    }
    (0..COROSYNC.len()).for_each(|at| drop(from_corosync(&COROSYNC.as_bytes()[at..])));
}

#[test]
fn size_depth_and_expansion_are_limited() {
    assert_eq!(from_cib(vec![b' '; MAX_INPUT_BYTES + 1]).unwrap_err().kind, ErrorKind::TooLarge);
    assert_eq!(from_cib("<a b='/>'>".repeat(50_000)).unwrap_err().kind, ErrorKind::TooDeep);
    assert_eq!(from_corosync("a {\n".repeat(50_000)).unwrap_err().kind, ErrorKind::TooDeep);
    let large = format!("<meta_attributes id='m'><nvpair name='a' value='{}'/></meta_attributes>", "x".repeat(200_000));
    let users: String = (0..900).map(|id| primitive(&id.to_string(), "<meta_attributes id-ref='m'/>")).collect();
    let cib = format!("<configuration><resources>{}{users}</resources></configuration>", primitive("a", &large));
    assert_eq!(from_cib(cib).unwrap_err().kind, ErrorKind::TooComplex);
}

#[test]
fn name_of_a_section_may_end_with_a_colon() {
    assert_eq!(refusals(&from_corosync(COROSYNC.replace(" {", ": {")).unwrap()), [""; 0]);
}

#[test]
fn link_local_address_is_refused() {
    assert_eq!(refusals(&from_corosync(COROSYNC.replace("2001:db8::3", "fe80::3")).unwrap()), ["node@ring1_addr"]);
}

#[test]
fn error_does_not_quote_a_password() {
    let error = from_cib(CIB.replace("sesame", "&sesame;")).err().unwrap().to_string();
    assert!(error.contains("write & as") && !error.contains("sesame"), "{error}");
}

#[test]
fn watchdog_of_corosync_is_refused_unless_it_is_off() {
    let import =
        |device: &str| from_corosync(format!("{COROSYNC}resources {{\nwatchdog_device: {device}\n}}\n")).unwrap();
    assert_eq!(refusals(&import("off")), [""; 0]);
    assert_eq!(refusals(&import("/dev/watchdog")), ["resources"]);
}

#[test]
fn corosync_without_a_node_is_refused() {
    let import = from_corosync("totem {\nversion: 2\n}\n").unwrap();
    assert_eq!(refusals(&import).len(), 1);
    assert!(text(&import, "report.txt").contains("lists no usable node"));
}
