//! The codec of the public stubs: tonic's codec with smaller buffers.
//!
//! tonic gives each direction of each call 8 KiB. Most messages have less than 300 bytes, and an agent has thousands of streams open.
//! A buffer grows for a larger message.

use std::marker::PhantomData;

use prost::Message;
use tonic::codec::{BufferSettings, Codec};
use tonic_prost::{ProstCodec, ProstDecoder, ProstEncoder};

/// Initial size of a buffer, in bytes.
const BUFFER_BYTES: usize = 512;
/// Messages that are ready together are sent in chunks of about this many bytes. This is the default of tonic.
const CHUNK_BYTES: usize = 32 * 1024;

/// Encodes `T` and decodes `U`.
#[derive(Default)]
pub(crate) struct PublicCodec<T, U>(PhantomData<(T, U)>);

impl<T: Message + Send + 'static, U: Message + Default + Send + 'static> Codec for PublicCodec<T, U> {
    type Encode = T;
    type Decode = U;
    type Encoder = ProstEncoder<T>;
    type Decoder = ProstDecoder<U>;

    fn encoder(&mut self) -> Self::Encoder {
        ProstCodec::<T, U>::raw_encoder(BufferSettings::new(BUFFER_BYTES, CHUNK_BYTES))
    }

    fn decoder(&mut self) -> Self::Decoder {
        ProstCodec::<T, U>::raw_decoder(BufferSettings::new(BUFFER_BYTES, CHUNK_BYTES))
    }
}
