//! A program can link one Rust static library only: each brings the whole runtime. This one exports the C interfaces of all.

pub use steppe_gossip;
pub use steppe_raft;
