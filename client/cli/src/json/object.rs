//! Declares a JSON object together with its conversion from a response.

/// Declares serializable structs and their constructors. The keys appear in the order of the fields.
///
/// `struct Name from(source: Type)` implements `From`, and `struct Name new(parameters)` defines `new`. A field is
/// `key: Type = expression`. Without an expression, it copies the field of the same name from the first parameter.
macro_rules! objects {
    (@value ($source:ident $($rest:tt)*) $key:ident) => { Clone::clone(&$source.$key) };
    (@value $parameters:tt $key:ident = $value:expr) => { $value };
    (@constructor $name:ident from($source:ident: $type:ty) $fields:tt) => {
        impl From<$type> for $name {
            fn from($source: $type) -> Self {
                Self $fields
            }
        }
    };
    (@constructor $name:ident new $parameters:tt $fields:tt) => {
        impl $name {
            pub fn new $parameters -> Self {
                Self $fields
            }
        }
    };
    ($($(#[$doc:meta])* $vis:vis struct $name:ident $constructor:ident $parameters:tt {
        $($(#[$key_doc:meta])* $key_vis:vis $key:ident: $type:ty $(= $value:expr)?,)*
    })*) => {$(
        $(#[$doc])*
        #[derive(Debug, ::serde::Serialize)]
        $vis struct $name {
            $($(#[$key_doc])* $key_vis $key: $type,)*
        }

        objects!(@constructor $name $constructor $parameters {
            $($key: objects!(@value $parameters $key $(= $value)?),)*
        });
    )*};
}

pub(super) use objects;
