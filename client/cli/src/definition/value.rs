//! Types of single values in a service definition: durations, sizes and short forms.

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

use bytesize::ByteSize;
use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A span of time, as in "500ms" or "1m 30s".
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span(pub Duration);

impl Serialize for Span {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&humantime::format_duration(self.0))
    }
}

impl<'de> Deserialize<'de> for Span {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(SpanVisitor).map(Self)
    }
}

struct SpanVisitor;

impl Visitor<'_> for SpanVisitor {
    type Value = Duration;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a duration, as in \"500ms\" or \"10s\"")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Duration, E> {
        let parsed = humantime::parse_duration(text);
        parsed.map_err(|_| E::custom(format!("{text:?} is not a duration, as in \"500ms\" or \"10s\"")))
    }
}

/// A number of bytes: 1048576, or as in "1MiB".
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bytes(pub u64);

impl Serialize for Bytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        for (unit, name) in [(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")] {
            if self.0 >= unit && self.0.is_multiple_of(unit) {
                return serializer.collect_str(&format_args!("{}{name}", self.0 / unit));
            }
        }
        serializer.serialize_u64(self.0)
    }
}

impl<'de> Deserialize<'de> for Bytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct BytesVisitor;

        impl Visitor<'_> for BytesVisitor {
            type Value = Bytes;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a number of bytes, as in 1048576 or \"1MiB\"")
            }

            fn visit_i64<E: Error>(self, bytes: i64) -> Result<Bytes, E> {
                u64::try_from(bytes).map(Bytes).map_err(|_| E::custom("a number of bytes cannot be negative"))
            }

            fn visit_u64<E: Error>(self, bytes: u64) -> Result<Bytes, E> {
                Ok(Bytes(bytes))
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Bytes, E> {
                let size = text.parse::<ByteSize>().map(|size| Bytes(size.as_u64()));
                size.map_err(|_| E::custom(format!("{text:?} is not a number of bytes, as in 1048576 or \"1MiB\"")))
            }
        }

        deserializer.deserialize_any(BytesVisitor)
    }
}

/// A boolean, or a table with details.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(untagged)]
pub enum FlagOr<T> {
    /// On or off, without details.
    Flag(bool),
    /// The details.
    Table(T),
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for FlagOr<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct FlagOrVisitor<T>(PhantomData<T>);

        impl<'de, T: Deserialize<'de>> Visitor<'de> for FlagOrVisitor<T> {
            type Value = FlagOr<T>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("true, false or a table")
            }

            fn visit_bool<E: Error>(self, flag: bool) -> Result<Self::Value, E> {
                Ok(FlagOr::Flag(flag))
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
                T::deserialize(MapAccessDeserializer::new(map)).map(FlagOr::Table)
            }
        }

        deserializer.deserialize_any(FlagOrVisitor(PhantomData))
    }
}

/// A boolean, or a duration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum FlagOrSpan {
    /// On or off, without a duration.
    Flag(bool),
    /// The duration.
    Span(Span),
}

impl<'de> Deserialize<'de> for FlagOrSpan {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct FlagOrSpanVisitor;

        impl Visitor<'_> for FlagOrSpanVisitor {
            type Value = FlagOrSpan;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("true or a duration, as in \"5s\"")
            }

            fn visit_bool<E: Error>(self, flag: bool) -> Result<Self::Value, E> {
                Ok(FlagOrSpan::Flag(flag))
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
                SpanVisitor.visit_str(text).map(|span| FlagOrSpan::Span(Span(span)))
            }
        }

        deserializer.deserialize_any(FlagOrSpanVisitor)
    }
}

/// A table that has a short form as a single string.
pub trait ShortForm: Sized {
    /// Description of the expected string, for error messages.
    const EXPECTED: &'static str;

    /// Returns the table for a string; none if the string is invalid.
    fn from_text(text: &str) -> Option<Self>;

    /// Returns the string, if it expresses the whole table.
    fn as_text(&self) -> Option<&str>;
}

/// A value that is written as a string if its short form suffices, and otherwise as a table.
#[derive(Debug, Clone, PartialEq)]
pub struct TextOr<T>(pub T);

impl<T: Serialize + ShortForm> Serialize for TextOr<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0.as_text() {
            Some(text) => serializer.serialize_str(text),
            None => self.0.serialize(serializer),
        }
    }
}

impl<'de, T: Deserialize<'de> + ShortForm> Deserialize<'de> for TextOr<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct TextOrVisitor<T>(PhantomData<T>);

        impl<'de, T: Deserialize<'de> + ShortForm> Visitor<'de> for TextOrVisitor<T> {
            type Value = TextOr<T>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{} or a table", T::EXPECTED)
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
                let parsed = T::from_text(text).map(TextOr);
                parsed.ok_or_else(|| E::custom(format!("{text:?} is not allowed here: use {} or a table", T::EXPECTED)))
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
                T::deserialize(MapAccessDeserializer::new(map)).map(TextOr)
            }
        }

        deserializer.deserialize_any(TextOrVisitor(PhantomData))
    }
}
