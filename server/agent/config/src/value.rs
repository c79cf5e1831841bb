//! Parses and formats single configuration values. The syntax is the same in the file, in a variable and in a flag.

use std::{
    fmt,
    marker::PhantomData,
    net::{IpAddr, SocketAddr},
    path::PathBuf,
    time::Duration,
};

use quorate_core::{
    access::AccessMode,
    types::{Candidacy, Network, NodeName},
};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::model::{LogFormat, PeerMode};

/// A value that can be read from text and written as text.
pub(super) trait Value: Sized {
    /// A text that says what is expected.
    const WHAT: &'static str;
    /// The name of the value in help texts.
    const PLACEHOLDER: &'static str = "VALUE";
    /// Whether the file holds it as a number rather than as a string.
    const NUMBER: bool = false;

    /// Parses the value.
    fn read(text: &str) -> Result<Self, String>;

    /// Formats the value so that `read` returns it again.
    fn show(&self) -> String;
}

/// A value in its file representation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Text<T>(pub(super) T);

/// An optional key.
pub(super) type Slot<T> = Option<Text<T>>;

impl<T: Value> Serialize for Text<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let text = self.0.show();
        match text.parse::<u64>() {
            Ok(number) if T::NUMBER => serializer.serialize_u64(number),
            _ => serializer.serialize_str(&text),
        }
    }
}

impl<'de, T: Value> Deserialize<'de> for Text<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(TextVisitor(PhantomData)).map(Text)
    }
}

struct TextVisitor<T>(PhantomData<T>);

impl<T: Value> de::Visitor<'_> for TextVisitor<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(T::WHAT)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
        if T::NUMBER {
            return Err(E::invalid_type(de::Unexpected::Str(text), &self));
        }
        T::read(text).map_err(|error| E::custom(format!("{text:?} is not {}: {error}", T::WHAT)))
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<T, E> {
        if !T::NUMBER {
            return Err(E::invalid_type(de::Unexpected::Signed(number), &self));
        }
        T::read(&number.to_string()).map_err(|_| E::invalid_value(de::Unexpected::Signed(number), &self))
    }
}

impl Value for String {
    const WHAT: &'static str = "a text";

    fn read(text: &str) -> Result<Self, String> {
        Ok(text.into())
    }

    fn show(&self) -> String {
        self.clone()
    }
}

impl Value for PathBuf {
    const WHAT: &'static str = "a path";

    fn read(text: &str) -> Result<Self, String> {
        Ok(text.into())
    }

    fn show(&self) -> String {
        self.to_string_lossy().into_owned()
    }
}

impl Value for Duration {
    const WHAT: &'static str = "a duration such as \"100ms\", \"1s\" or \"2m\"";
    const PLACEHOLDER: &'static str = "DURATION";

    fn read(text: &str) -> Result<Self, String> {
        humantime::parse_duration(text).map_err(|error| error.to_string())
    }

    fn show(&self) -> String {
        humantime::format_duration(*self).to_string()
    }
}

impl Value for usize {
    const WHAT: &'static str = "a whole number from 0";
    const PLACEHOLDER: &'static str = "COUNT";
    const NUMBER: bool = true;

    fn read(text: &str) -> Result<Self, String> {
        text.parse().map_err(|_| "only digits are allowed".into())
    }

    fn show(&self) -> String {
        self.to_string()
    }
}

impl Value for bool {
    const WHAT: &'static str = "\"on\" or \"off\"";
    const PLACEHOLDER: &'static str = "SWITCH";

    fn read(text: &str) -> Result<Self, String> {
        match text {
            "on" => Ok(true),
            "off" => Ok(false),
            _ => Err("unknown value".into()),
        }
    }

    fn show(&self) -> String {
        if *self { "on" } else { "off" }.into()
    }
}

impl Value for SocketAddr {
    const WHAT: &'static str = "an IP address with a port, such as \"10.0.0.1:7501\" or \"[::]:7501\"";

    fn read(text: &str) -> Result<Self, String> {
        text.parse().map_err(|_| "a host name is not allowed here".into())
    }

    fn show(&self) -> String {
        self.to_string()
    }
}

/// An address, or `off`.
impl Value for Option<SocketAddr> {
    const WHAT: &'static str = "an IP address with a port, such as \"127.0.0.1:7601\", or \"off\"";

    fn read(text: &str) -> Result<Self, String> {
        if text == "off" { Ok(None) } else { SocketAddr::read(text).map(Some) }
    }

    fn show(&self) -> String {
        self.map_or_else(|| "off".into(), |address| address.to_string())
    }
}

impl Value for IpAddr {
    const WHAT: &'static str = "an IP address";

    fn read(text: &str) -> Result<Self, String> {
        text.parse().map_err(|_| "give an address of the interface, not its name".into())
    }

    fn show(&self) -> String {
        self.to_string()
    }
}

impl Value for NodeName {
    const WHAT: &'static str = "a name of 1 to 63 characters of a-z, 0-9, '-' and '.'";

    fn read(text: &str) -> Result<Self, String> {
        Self::new(text).map_err(|_| "it must begin and end with a letter or digit".into())
    }

    fn show(&self) -> String {
        self.to_string()
    }
}

impl Value for Network {
    const WHAT: &'static str = NodeName::WHAT;

    fn read(text: &str) -> Result<Self, String> {
        Self::new(text).map_err(|_| "it must begin and end with a letter or digit".into())
    }

    fn show(&self) -> String {
        self.to_string()
    }
}

impl Value for AccessMode {
    const WHAT: &'static str = "\"enforced\" or \"open\"";

    fn read(text: &str) -> Result<Self, String> {
        match text {
            "enforced" => Ok(Self::Enforced),
            "open" => Ok(Self::Open),
            "guarded" => Err("this mode has ended: remove the key, and the rules decide".into()),
            _ => Err("unknown mode".into()),
        }
    }

    fn show(&self) -> String {
        self.to_string()
    }
}

/// Where the certificates of nodes come from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Authority {
    Files,
    Cluster,
}

/// Implements [`Value`] for an enum whose texts are the names of its variants in lower case.
macro_rules! choice {
    ($type:ident: $($variant:ident)|*, $what:literal, $error:literal) => {
        impl Value for $type {
            const WHAT: &'static str = $what;

            fn read(text: &str) -> Result<Self, String> {
                [$(Self::$variant),*].into_iter().find(|variant| variant.show() == text).ok_or_else(|| $error.into())
            }

            fn show(&self) -> String {
                match self { $(Self::$variant => stringify!($variant).to_lowercase()),* }
            }
        }
    };
}

choice!(Authority: Files | Cluster, "\"files\" or \"cluster\"", "unknown value");
choice!(Candidacy: Auto | Never | Witness, "\"auto\", \"never\" or \"witness\"", "unknown value");
choice!(LogFormat: Text | Json, "\"text\" or \"json\"", "unknown format");
choice!(PeerMode: Allow | Prefer | Require, "\"allow\", \"prefer\" or \"require\"", "unknown mode");
