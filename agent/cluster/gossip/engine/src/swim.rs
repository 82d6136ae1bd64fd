//! foca with its timers, and the exchange of whole states by which a member comes in.

use std::collections::BTreeMap;
use std::num::{NonZeroU32, NonZeroUsize};
use std::time::Duration;

use foca::{Config, Foca, Member, NoCustomBroadcast, Notification, PostcardCodec, State, Timer};
use rand::{rngs::SmallRng, SeedableRng};
use serde::{Deserialize, Serialize};

// The same as in engine.h.
const LARGEST_PACKET: usize = 1340;
const LARGEST_MEMBER: usize = 420;
const MOST_MEMBERS: usize = 1024;

/// Decides how often news is repeated, and how long a suspect has to answer.
const USUAL_MEMBERS: u32 = 10;

/// Of two with one name the later life wins. Lives are counted, not timed: a wrong clock keeps nobody out.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Identity {
    pub name: Vec<u8>,
    life: u64,
    pub card: Vec<u8>,
}

impl foca::Identity for Identity {
    type Addr = Vec<u8>;

    fn renew(&self) -> Option<Self> {
        Some(Self { life: self.life.checked_add(1)?, ..self.clone() })
    }

    fn addr(&self) -> Vec<u8> {
        self.name.clone()
    }

    fn win_addr_conflict(&self, other: &Self) -> bool {
        self > other
    }
}

#[derive(Default)]
struct Effects {
    now: i64,
    started: u64,
    timers: BTreeMap<(i64, u64), Timer<Identity>>,
    packets: Vec<(Identity, Vec<u8>)>,
}

impl foca::Runtime<Identity> for Effects {
    fn notify(&mut self, _: Notification<'_, Identity>) {}

    fn send_to(&mut self, to: Identity, data: &[u8]) {
        self.packets.push((to, data.to_vec()));
    }

    fn submit_after(&mut self, event: Timer<Identity>, after: Duration) {
        self.started += 1;
        self.timers.insert((self.now.saturating_add(after.as_nanos() as i64), self.started), event);
    }
}

/// foca's errors outside `receive` say that a packet was not made, or that a probe was cut short. It goes on after both.
pub struct Swim {
    foca: Foca<Identity, PostcardCodec, SmallRng, NoCustomBroadcast>,
    effects: Effects,
}

impl Swim {
    pub fn new(seed: u64, name: &[u8], card: &[u8]) -> Self {
        let mut config = Config::new_wan(NonZeroU32::new(USUAL_MEMBERS).unwrap());
        config.max_packet_size = NonZeroUsize::new(LARGEST_PACKET).unwrap();
        // Who is down comes back by an exchange of states: its packets may be sealed otherwise by now.
        config.periodic_announce_to_down_members = None;
        let own = Identity { name: name.to_vec(), life: 0, card: card.to_vec() };
        Self { foca: Foca::new(own, config, SmallRng::seed_from_u64(seed), PostcardCodec), effects: Effects::default() }
    }

    pub fn at(&mut self, now: i64) -> &mut Self {
        self.effects.now = now;
        self
    }

    pub fn receive(&mut self, packet: &[u8]) -> bool {
        self.foca.iter_membership_state().len() <= 2 * MOST_MEMBERS
            && self.foca.handle_data(packet, &mut self.effects).is_ok()
    }

    pub fn advance(&mut self) -> i64 {
        while let Some(first) = self.effects.timers.first_entry() {
            if first.key().0 > self.effects.now {
                return first.key().0;
            }
            let timer = first.remove();
            let _ = self.foca.handle_timer(timer, &mut self.effects);
        }
        i64::MAX
    }

    pub fn others(&self) -> impl Iterator<Item = &Member<Identity>> {
        self.foca.iter_membership_state().filter(|member| member.id().name != self.foca.identity().name)
    }

    pub fn state(&self) -> Vec<u8> {
        let own = Member::alive(self.foca.identity().clone());
        let all: Vec<_> = [&own].into_iter().chain(self.others()).take(MOST_MEMBERS).collect();
        postcard::to_allocvec(&all).expect("members can be encoded")
    }

    /// Others' deaths are not taken over: after a partition each side holds all of the other for dead.
    pub fn merge(&mut self, state: &[u8]) -> bool {
        let Ok(members) = postcard::from_bytes::<Vec<Member<Identity>>>(state) else {
            return false;
        };
        let too_long = |member: &Member<Identity>| member.id().name.len() + member.id().card.len() > LARGEST_MEMBER;
        if members.len() > MOST_MEMBERS || self.others().count() >= MOST_MEMBERS || members.iter().any(too_long) {
            return false;
        }
        let own = self.foca.identity().clone();
        let outlived = members
            .iter()
            .filter(|member| member.id().name == own.name)
            .filter(|member| *member.id() > own || (*member.id() == own && member.state() == State::Down))
            .map(|member| member.id().life)
            .max();
        let living = members.into_iter().filter(|member| member.id().name != own.name && member.state() != State::Down);
        let _ = self.foca.apply_many(living, true, &mut self.effects);
        if let Some(life) = outlived {
            self.live_on(Identity { life: life.saturating_add(1), ..own });
        }
        true
    }

    pub fn set_card(&mut self, card: &[u8]) {
        let own = self.foca.identity();
        if own.card != card {
            self.live_on(Identity { name: own.name.clone(), life: own.life.saturating_add(1), card: card.to_vec() });
        }
    }

    fn live_on(&mut self, next: Identity) {
        let _ = self.foca.change_identity(next, &mut self.effects);
        // A new identity probes nobody until foca has looked at its members again.
        let _ = self.foca.apply_many(std::iter::empty(), false, &mut self.effects);
    }

    pub fn forget(&mut self, name: &[u8]) {
        let found = self.others().find(|member| member.id().name == name).map(|member| member.id().clone());
        if let Some(id) = found {
            let _ = self.foca.handle_timer(Timer::RemoveDown(id), &mut self.effects);
        }
    }

    pub fn drain(&mut self) -> Vec<(Identity, Vec<u8>)> {
        std::mem::take(&mut self.effects.packets)
    }
}
