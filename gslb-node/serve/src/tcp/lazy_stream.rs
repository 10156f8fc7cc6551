//! A TCP stream that answers its first query before it is registered with the event loop.
//!
//! The listener accepts a connection only once data has arrived, so the first read rarely has to wait.

use std::io::{self, ErrorKind, Read, Write};
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

/// Maximum number of bytes of the first read. Most queries are far shorter.
const FIRST_READ_BYTES: usize = 512;

pub(super) enum LazyStream {
    Accepted(std::net::TcpStream),
    /// The stream was read once. Further reads go through the event loop, so that no client can monopolise the thread.
    ReadOnce(std::net::TcpStream),
    Registered(TcpStream),
    Failed,
}

impl LazyStream {
    fn registered(&mut self) -> io::Result<Pin<&mut TcpStream>> {
        if !matches!(self, Self::Registered(_))
            && let Self::Accepted(stream) | Self::ReadOnce(stream) =
                std::mem::replace(self, Self::Failed)
        {
            *self = Self::Registered(TcpStream::from_std(stream)?);
        }
        match self {
            Self::Registered(stream) => Ok(Pin::new(stream)),
            _ => Err(ErrorKind::NotConnected.into()),
        }
    }
}

impl AsyncRead for LazyStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if matches!(*self, Self::Accepted(_))
            && let Self::Accepted(mut stream) = std::mem::replace(&mut *self, Self::Failed)
        {
            let read = stream
                .read(buffer.initialize_unfilled_to(buffer.remaining().min(FIRST_READ_BYTES)));
            *self = Self::ReadOnce(stream);
            if !would_block(&read) {
                return Poll::Ready(read.map(|length| buffer.advance(length)));
            }
        }
        self.registered()?.poll_read(context, buffer)
    }
}

impl AsyncWrite for LazyStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if let Self::ReadOnce(stream) = &mut *self {
            let written = stream.write(bytes);
            if !would_block(&written) {
                return Poll::Ready(written);
            }
        }
        self.registered()?.poll_write(context, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.registered()?.poll_shutdown(context)
    }
}

fn would_block(result: &io::Result<usize>) -> bool {
    result.as_ref().is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
}

#[cfg(test)]
mod live {
    use super::*;
    use futures::FutureExt;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    async fn pair() -> (TcpStream, LazyStream) {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let accepted = listener.accept().await.unwrap().0.into_std().unwrap();
        (client, LazyStream::Accepted(accepted))
    }

    #[tokio::test]
    async fn first_read_waits_for_late_data() {
        let (mut client, mut server) = pair().await;
        assert!(server.read_u8().now_or_never().is_none());
        client.write_u8(7).await.unwrap();
        assert_eq!(server.read_u8().await.unwrap(), 7);
    }

    #[tokio::test]
    async fn first_answer_waits_for_a_slow_reader() {
        let ((mut client, mut server), answer) = (pair().await, vec![9; 16 << 20]);
        client.write_u8(7).await.unwrap();
        assert_eq!(server.read_u8().await.unwrap(), 7);
        let mut received = vec![0; answer.len()];
        tokio::try_join!(server.write_all(&answer), client.read_exact(&mut received)).unwrap();
        assert!(received == answer);
    }
}
