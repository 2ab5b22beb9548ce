//! The client: sends requests over one stream, and reads their responses in order.

use crate::response::{Undecodable, decode_response};
use bytes::{BufMut, BytesMut};
use kafka_protocol::messages::RequestHeader;
use kafka_protocol::protocol::{Encodable, Request, StrBytes};
use std::{fmt, io};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// A larger response is taken for something that is not Kafka, such as an HTTP server's text.
const FRAME_BYTES_MAX: usize = 16 << 20;

/// A connection's bytes, with or without TLS.
pub trait Stream: AsyncRead + AsyncWrite + Unpin + Send + Sync + fmt::Debug {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send + Sync + fmt::Debug> Stream for T {}

/// Why a request has no response.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The stream failed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The request does not encode in its version.
    #[error("{0}")]
    Unencodable(String),
    /// What came is no frame of Kafka's.
    #[error("a frame of {0} bytes; this is not a Kafka broker")]
    TooLarge(usize),
    /// The response does not decode.
    #[error("the response {0}")]
    Undecodable(#[from] Undecodable),
    /// The response is that to another request.
    #[error("correlation id {got} for request {sent}")]
    OutOfTurn {
        /// The correlation id of the response.
        got: i32,
        /// The correlation id of the request.
        sent: i32,
    },
}

/// One connection to a broker. After an error, or a call that was abandoned, it must be dropped: a response may be on its way.
#[derive(Debug)]
pub struct Client {
    stream: Box<dyn Stream>,
    correlation: i32,
    /// The name under which brokers log its requests, and apply quotas.
    pub client_id: &'static str,
}

impl Client {
    /// A client on a stream that is open.
    #[must_use]
    pub fn new(stream: Box<dyn Stream>, client_id: &'static str) -> Client {
        Client { stream, correlation: 0, client_id }
    }

    /// Sends a request.
    ///
    /// # Errors
    /// When it cannot be encoded or written.
    pub async fn send<Q: Request>(&mut self, request: &Q, version: i16) -> Result<(), ClientError> {
        self.correlation = self.correlation.wrapping_add(1);
        let header = RequestHeader::default()
            .with_request_api_key(Q::KEY)
            .with_request_api_version(version)
            .with_correlation_id(self.correlation)
            .with_client_id(Some(StrBytes::from_static_str(self.client_id)));
        let mut frame = BytesMut::zeroed(4);
        header
            .encode(&mut frame, Q::header_version(version))
            .and_then(|()| request.encode(&mut frame, version))
            .map_err(|error| ClientError::Unencodable(error.to_string()))?;
        let length = u32::try_from(frame.len() - 4).map_err(io::Error::other)?;
        (&mut frame[..4]).put_u32(length);
        Ok(self.stream.write_all(&frame).await?)
    }

    /// Reads the response to the last request, and says how many bytes follow its end.
    ///
    /// # Errors
    /// When none comes, it does not decode, or it answers another request.
    pub async fn receive<Q: Request>(
        &mut self,
        version: i16,
    ) -> Result<(Q::Response, usize), ClientError> {
        let length = self.stream.read_u32().await? as usize;
        if length > FRAME_BYTES_MAX {
            return Err(ClientError::TooLarge(length));
        }
        let mut message = BytesMut::zeroed(length);
        self.stream.read_exact(&mut message).await?;
        // The response to another request would not decode, for no reason that helps.
        match (message.first_chunk().copied().map(i32::from_be_bytes), self.correlation) {
            (Some(got), sent) if got != sent => return Err(ClientError::OutOfTurn { got, sent }),
            _ => {}
        }
        let (_, body, rest) = decode_response(message.freeze(), version)?;
        Ok((body, rest.len()))
    }
}
