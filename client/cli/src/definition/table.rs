//! Declares a TOML table together with its conversion to and from a protobuf message.

use std::{
    collections::{BTreeMap, HashMap},
    time::Duration,
};

use super::value::Span;

/// Declares a table whose keys are all optional, and are left out when they have their default.
///
/// `struct Table => Message + [a, b]` also derives conversions. They copy each key with `=> field`. The caller converts `a` and `b`.
macro_rules! table {
    ($(#[$doc:meta])* struct $name:ident { $($(#[$key_doc:meta])* $key:ident: $type:ty,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Default, Clone, PartialEq, Deserialize, Serialize)]
        #[serde(default, deny_unknown_fields)]
        pub struct $name {
            $($(#[$key_doc])* #[serde(skip_serializing_if = "is_default")] pub $key: $type,)*
        }
    };
    ($(#[$doc:meta])* struct $name:ident => $message:ident + [$($other:ident),*] {
        $($(#[$key_doc:meta])* $key:ident: $type:ty $(=> $field:ident)?,)*
    }) => {
        table! { $(#[$doc])* struct $name { $($(#[$key_doc])* $key: $type,)* } }

        impl $name {
            /// Returns the message with the fields of this table. Its other fields come from `_rest`.
            pub(super) fn into_message(self, _rest: v1::$message) -> Result<v1::$message, String> {
                Ok(v1::$message { $($($field: self.$key.into_field()?,)?)* $($other: _rest.$other,)* })
            }

            /// Returns the table with the fields of a message. Its other keys have their defaults.
            pub(super) fn from_message(message: &v1::$message) -> Result<Self, String> {
                let mut table = Self::default();
                $($(table.$key = Convert::from_field(&message.$field, stringify!($field))?;)?)*
                Ok(table)
            }
        }
    };
}

/// Declares the choices of a key, which have the same names in the protobuf enum. An omitted key is `Unspecified` there.
macro_rules! choices {
    ($(#[$doc:meta])* enum $name:ident { $($variant:ident),* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum $name { $($variant),* }

        impl Convert<i32> for Option<$name> {
            fn into_field(self) -> Result<i32, String> {
                Ok(i32::from(match self { None => v1::$name::Unspecified, $(Some($name::$variant) => v1::$name::$variant),* }))
            }

            fn from_field(field: &i32, name: &str) -> Result<Self, String> {
                match v1::$name::try_from(*field).map_err(|_| super::table::unknown_value(name))? {
                    v1::$name::Unspecified => Ok(None),
                    $(v1::$name::$variant => Ok(Some($name::$variant))),*
                }
            }
        }

        impl Convert<Vec<i32>> for Vec<$name> {
            fn into_field(self) -> Result<Vec<i32>, String> {
                self.into_iter().map(|choice| Some(choice).into_field()).collect()
            }

            fn from_field(field: &Vec<i32>, name: &str) -> Result<Self, String> {
                let choice = |number: &i32| <Option<$name> as Convert<i32>>::from_field(number, name);
                field.iter().filter_map(|number| choice(number).transpose()).collect()
            }
        }
    };
}

pub(super) use choices;
pub(super) use table;

/// Returns the error text for a field with a value of a later release.
pub(super) fn unknown_value(field: &str) -> String {
    format!("{field} has a value that this version of quorate does not know: upgrade quorate")
}

/// Converts the value of a key to and from the field of a message, which has the type `F`.
pub(super) trait Convert<F>: Sized {
    fn into_field(self) -> Result<F, String>;
    fn from_field(field: &F, name: &str) -> Result<Self, String>;
}

impl<T: Clone> Convert<T> for T {
    fn into_field(self) -> Result<T, String> {
        Ok(self)
    }

    fn from_field(field: &T, _: &str) -> Result<T, String> {
        Ok(field.clone())
    }
}

impl Convert<HashMap<String, String>> for BTreeMap<String, String> {
    fn into_field(self) -> Result<HashMap<String, String>, String> {
        Ok(self.into_iter().collect())
    }

    fn from_field(field: &HashMap<String, String>, _: &str) -> Result<Self, String> {
        Ok(field.clone().into_iter().collect())
    }
}

impl Convert<Option<prost_types::Duration>> for Option<Span> {
    fn into_field(self) -> Result<Option<prost_types::Duration>, String> {
        self.map(|Span(span)| span.try_into().map_err(|_| format!("the duration {span:?} is too long"))).transpose()
    }

    fn from_field(field: &Option<prost_types::Duration>, _: &str) -> Result<Self, String> {
        span(*field)
    }
}

/// Converts a duration of a message.
pub(super) fn span(field: Option<prost_types::Duration>) -> Result<Option<Span>, String> {
    field.map(|field| Duration::try_from(field).map(Span)).transpose().map_err(|_| "a duration is negative".to_owned())
}
