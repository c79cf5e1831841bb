//! Reasons for the loss of a channel, as reported to operators and to other nodes.

use core::fmt;

use super::Duration;

/// Reason for the loss of a channel.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Loss {
    /// No answer to a heartbeat within the limit.
    Silent(Duration),
    /// The connection was reset or closed without notice: the process is gone, or something in between cut the
    /// connection.
    Reset,
    /// The connection was refused: nothing listens there.
    Refused,
    /// No connection could be made in time.
    Unreachable,
    /// A newer boot of the peer appeared.
    Restarted,
    /// The peer reported that it received no answer.
    PeerSilent,
    /// The peer can be reached again, but has failed too recently to count.
    Damped,
    /// The peer refused the handshake.
    Rejected,
    /// The queue towards the peer was full.
    Overflow,
    /// The peer announced that it leaves.
    Left,
    /// Closed on purpose: the link is not needed, or another channel serves it.
    Closed,
    /// The peer accepted a connection, but answered no heartbeat. The first heartbeat is large, so large packets are
    /// probably lost.
    Truncated,
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Silent(span) => write!(f, "silent for {:.1} s", span.as_secs_f64()),
            Self::Reset => f.write_str("connection reset"),
            Self::Refused => f.write_str("connection refused"),
            Self::Unreachable => f.write_str("unreachable"),
            Self::Restarted => f.write_str("restarted"),
            Self::PeerSilent => f.write_str("no answers reached the peer"),
            Self::Damped => f.write_str("back, but not stable for long enough yet"),
            Self::Rejected => f.write_str("handshake refused by the peer"),
            Self::Overflow => f.write_str("send queue full"),
            Self::Left => f.write_str("the peer left"),
            Self::Closed => f.write_str("closed, not needed"),
            Self::Truncated => {
                f.write_str("connected, but no heartbeat arrived: check whether large packets are lost (MTU)")
            }
        }
    }
}
