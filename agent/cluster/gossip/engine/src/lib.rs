//! The C interface, declared for C++ in engine.cc. A handle is used by one thread at a time. Times are nanoseconds of
//! the caller's monotonic clock. Pointers are valid for the call; a panic ends the process and means a bug.

mod swim;

use std::ffi::c_void;

use crate::swim::Swim;

#[repr(C)]
#[derive(Clone, Copy)]
pub struct View {
    data: *const u8,
    len: usize,
}

impl View {
    fn of(bytes: &[u8]) -> Self {
        Self { data: bytes.as_ptr(), len: bytes.len() }
    }

    fn bytes(&self) -> &[u8] {
        if self.len == 0 {
            return &[];
        }
        // SAFETY: the caller's bytes outlive the call that they were handed to.
        unsafe { std::slice::from_raw_parts(self.data, self.len) }
    }
}

#[unsafe(no_mangle)]
pub extern "C" fn steppe_gossip_new(seed: u64, name: View, card: View) -> Box<Swim> {
    Box::new(Swim::new(seed, name.bytes(), card.bytes()))
}

#[unsafe(no_mangle)]
pub extern "C" fn steppe_gossip_free(_swim: Box<Swim>) {}

#[unsafe(no_mangle)]
pub extern "C" fn steppe_gossip_receive(swim: &mut Swim, now: i64, packet: View) -> bool {
    swim.at(now).receive(packet.bytes())
}

#[unsafe(no_mangle)]
pub extern "C" fn steppe_gossip_merge(swim: &mut Swim, now: i64, state: View) -> bool {
    swim.at(now).merge(state.bytes())
}

#[unsafe(no_mangle)]
pub extern "C" fn steppe_gossip_set_card(swim: &mut Swim, now: i64, card: View) {
    swim.at(now).set_card(card.bytes());
}

#[unsafe(no_mangle)]
pub extern "C" fn steppe_gossip_forget(swim: &mut Swim, name: View) {
    swim.forget(name.bytes());
}

/// Does what is due, and says when the next thing is.
#[unsafe(no_mangle)]
pub extern "C" fn steppe_gossip_advance(swim: &mut Swim, now: i64) -> i64 {
    swim.at(now).advance()
}

#[unsafe(no_mangle)]
pub extern "C" fn steppe_gossip_state(swim: &Swim, user: *mut c_void, take: extern "C" fn(*mut c_void, View)) {
    take(user, View::of(&swim.state()));
}

/// `take` gets name, card and whether it is alive, for each member but this one.
#[unsafe(no_mangle)]
pub extern "C" fn steppe_gossip_members(
    swim: &Swim,
    user: *mut c_void,
    take: extern "C" fn(*mut c_void, View, View, bool),
) {
    for member in swim.others() {
        let alive = member.state() != foca::State::Down;
        take(user, View::of(&member.id().name), View::of(&member.id().card), alive);
    }
}

/// `take` gets the receiver's card and the packet, for each that waits to be sent.
#[unsafe(no_mangle)]
pub extern "C" fn steppe_gossip_drain(swim: &mut Swim, user: *mut c_void, take: extern "C" fn(*mut c_void, View, View)) {
    for (to, packet) in swim.drain() {
        take(user, View::of(&to.card), View::of(&packet));
    }
}
