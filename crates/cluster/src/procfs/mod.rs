//! What the kernel says of processes, read from `/proc` (see proc(5)). This is the independent
//! witness of the process faults: it does not go through the code that injected them.

mod sockets;
mod stat;

pub(crate) use sockets::comes_from_this_user;
pub use sockets::{
    PortOwner, Ports, SocketEntry, listening_ports, parse_tcp_table, port_owners, ports_of,
};
pub(crate) use stat::with_variable;
pub use stat::{ProcStat, ProcessIdentity, boot_id, group_members, parse_stat, read_stat};
