//! Writes XML with one element in each line, since resource agents search it with `grep`.

use std::fmt::{self, Display, Formatter, Write};

/// An element. Its attributes keep their order.
pub(crate) struct Element {
    name: &'static str,
    attributes: Vec<(&'static str, String)>,
    children: Vec<Element>,
}

impl Element {
    pub(crate) fn new(name: &'static str) -> Self {
        Self { name, attributes: Vec::new(), children: Vec::new() }
    }

    pub(crate) fn attribute(mut self, name: &'static str, value: impl Display) -> Self {
        self.attributes.push((name, value.to_string()));
        self
    }

    pub(crate) fn children(mut self, children: impl IntoIterator<Item = Self>) -> Self {
        self.children.extend(children);
        self
    }

    fn write(&self, out: &mut Formatter<'_>, indent: usize) -> fmt::Result {
        write!(out, "{:indent$}<{}", "", self.name)?;
        for (name, value) in &self.attributes {
            write!(out, " {name}=\"")?;
            value.chars().try_for_each(|character| write_escaped(out, character))?;
            out.write_char('"')?;
        }
        if self.children.is_empty() {
            return out.write_str("/>\n");
        }
        out.write_str(">\n")?;
        self.children.iter().try_for_each(|child| child.write(out, indent + 2))?;
        writeln!(out, "{:indent$}</{}>", "", self.name)
    }
}

impl Display for Element {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        self.write(out, 0)
    }
}

fn write_escaped(out: &mut Formatter<'_>, character: char) -> fmt::Result {
    match character {
        '&' => out.write_str("&amp;"),
        '<' => out.write_str("&lt;"),
        '>' => out.write_str("&gt;"),
        '"' => out.write_str("&quot;"),
        '\t' | '\n' | '\r' => write!(out, "&#{};", u32::from(character)),
        // XML 1.0 has no way to write these.
        '\0'..' ' | '\u{fffe}' | '\u{ffff}' => out.write_char(char::REPLACEMENT_CHARACTER),
        _ => out.write_char(character),
    }
}
