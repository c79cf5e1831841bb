//! Converts configurations of Corosync and Pacemaker to those of Quorate. The crate does no I/O.
//!
//! Both inputs become a tree. Converters mark each part that they read as taken, changed or refused. The report lists
//! the whole tree, and refuses every part without a mark, so that nothing is dropped silently.
//!
//! | module | task |
//! |---|---|
//! | `text`, `xml`, `sections` | bytes to text, and text to a `tree` |
//! | `corosync`, `cib`, `token` | the converters, which fill the `model` |
//! | `write`, `report` | the files |

mod cib;
mod corosync;
mod error;
mod model;
mod names;
mod report;
mod sections;
mod token;
mod tree;
mod write;
mod xml;

pub use self::error::{Error, ErrorKind};
pub use self::report::{Entry, Inactive, Outcome, Report};

/// Maximum size of an input in bytes.
pub const MAX_INPUT_BYTES: usize = 32 * 1024 * 1024;
/// The file in `/etc/quorate` with the secret by which the nodes admit each other. The caller makes it.
pub const SECRET_FILE: &str = "secret";

/// An input file.
#[derive(Clone, Copy)]
pub struct Input<'a> {
    /// Name of the file in the report and in errors.
    pub name: &'a str,
    /// Content of the file.
    pub bytes: &'a [u8],
}

/// An output file. It may hold secrets, so only its owner should be able to read it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct File {
    /// Path below the output folder.
    pub path: String,
    /// Content of the file.
    pub text: String,
}

/// The result of an import.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Import {
    /// The files, including the report as text.
    pub files: Vec<File>,
    /// The outcome of each part of the inputs.
    pub report: Report,
}

/// Converts a `corosync.conf`, a CIB in XML, or both.
///
/// # Errors
/// [`Error`] if an input is broken or too large. A refusal is no error: it is part of the report.
pub fn import(corosync: Option<Input>, cib: Option<Input>) -> Result<Import, Error> {
    let (mut cluster, mut report) = (model::Cluster::default(), Report::default());
    if let Some(input) = corosync {
        let root = read(input, quorate_text::decode, sections::parse)?;
        corosync::convert(&root, &mut cluster);
        report.add(input.name, &root);
    }
    if let Some(input) = cib {
        let root = read(input, quorate_text::decode_xml, xml::parse)?;
        cib::convert(&root, &mut cluster).map_err(|error| error.in_file(input.name))?;
        report.add(input.name, &root);
    }
    report.add_inactive(&cluster);
    let mut files = write::files(&cluster, cib.is_some());
    files.push(File { path: "report.txt".to_owned(), text: report.to_string() });
    Ok(Import { files, report })
}

/// Parses an input. The parser gets `\n` as the only line end.
fn read(
    input: Input,
    decode: fn(&[u8]) -> Result<String, quorate_text::Error>,
    parse: fn(&str) -> Result<tree::Element, Error>,
) -> Result<tree::Element, Error> {
    let text = match input.bytes.len() {
        ..=MAX_INPUT_BYTES => {
            decode(input.bytes).map_err(|error| Error::new(error.line, ErrorKind::Encoding(error.fault)))
        }
        _ => Err(Error::new(1, ErrorKind::TooLarge)),
    };
    text.and_then(|text| parse(&text.replace("\r\n", "\n").replace('\r', "\n")))
        .map_err(|error| error.in_file(input.name))
}
