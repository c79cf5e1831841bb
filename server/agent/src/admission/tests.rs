//! Tests of the registry in the log's state machine, and of trust decisions about real certificates.

#![allow(clippy::unwrap_used)]

use std::collections::{BTreeMap, BTreeSet};

use prost::Message;
use quorate_consensus::Machine;
use quorate_core::{
    database::{Change, ChangeKind},
    types::{NodeName, WallTime},
    wire::Eviction,
};
use quorate_proto::store::v1::{
    self as pb, AdmissionRefusal as Refusal, Invitation, NewAuthority, OpenInvitation, RecordedKey, Registry,
    registry_change::Kind,
};
use quorate_tls::Fault;
use rustls::pki_types::CertificateDer;

use super::{
    ask::outcome_of,
    invitation, registry, sha256, trust,
    x509::{self, Claims, DAY, PublicKey},
};
use crate::{
    clock::wall,
    consensus::{Keeper, Proposal},
};

const HOUR: u64 = 3_600_000;
type Chain = Vec<CertificateDer<'static>>;

/// A log, and the key of its CA.
#[derive(Default)]
struct Cluster {
    keeper: Keeper,
    authority: Option<Vec<u8>>,
    stamp: u64,
}

impl Cluster {
    fn new() -> Self {
        let mut cluster = Self::default();
        cluster.rotate();
        cluster
    }

    fn registry(&self) -> Registry {
        (**self.keeper.watch_registry().borrow()).clone()
    }

    fn apply(&mut self, kind: Kind) -> Result<(), Refusal> {
        let kind = Some(pb::change::Kind::Registry(pb::RegistryChange { kind: Some(kind) }));
        let answer = self.keeper.apply(1, &pb::Change { kind, ..Default::default() }.encode_to_vec()).unwrap();
        outcome_of(Message::decode(&*answer).unwrap()).map(drop)
    }

    fn set_evicted(&mut self, node: &str, evicted: bool) {
        self.stamp += 1;
        let entry = Eviction { name: NodeName::new(node).unwrap(), stamp: self.stamp, evicted, reason: String::new() };
        let proposal = Proposal::from(&Change { wall: WallTime(0), kind: ChangeKind::Evictions(vec![entry]) });
        self.keeper.apply(1, &proposal.entry).unwrap();
    }

    fn restart(&mut self) {
        let snapshot = std::mem::take(&mut self.keeper).snapshot();
        self.keeper.restore(&snapshot).unwrap();
    }

    fn rotate(&mut self) {
        let key = x509::new_key().unwrap();
        let certificate = x509::authority_certificate(&key, self.authority.as_deref()).unwrap();
        let generation = self.registry().generation + 1;
        self.apply(Kind::Rotate(NewAuthority { generation, certificate, holder: "n1".into() })).unwrap();
        self.authority = Some(key);
    }

    fn admit(&mut self, node: &str, now: u64) -> Chain {
        let key = public(&x509::new_key().unwrap());
        let record = RecordedKey { node: node.into(), fingerprint: key.fingerprint(), ..Default::default() };
        self.apply(Kind::Enrol(record)).unwrap();
        self.sign(node, &key, self.registry().revision, now)
    }

    fn sign(&self, node: &str, key: &PublicKey, revision: u64, now: u64) -> Chain {
        let own = x509::issue(self.authority.as_ref().unwrap(), node, key, revision, now).unwrap();
        [own].into_iter().chain(self.registry().authorities).map(Into::into).collect()
    }
}

fn public(key: &[u8]) -> PublicKey {
    PublicKey::of_request(&x509::signing_request(key).unwrap()).unwrap()
}

fn today() -> u64 {
    wall().0 / 1000
}

fn judge(registry: &Registry, evicted: &[&str], chain: &Chain) -> Result<(), Fault> {
    let evicted = evicted.iter().map(|&node| node.to_owned()).collect();
    trust::as_node(registry, &evicted, &chain[0], &chain[1..]).map_err(|why| Fault::of(&why))
}

fn invite(node: &str, secret: u8, unix_millis: u64) -> Kind {
    Kind::Invite(OpenInvitation { node: node.into(), secret_hash: vec![secret], unix_millis, ttl_millis: HOUR })
}

fn join(node: &str, secret: u8, key: u8, unix_millis: u64) -> Kind {
    Kind::Join(RecordedKey { node: node.into(), fingerprint: vec![key], secret_hash: vec![secret], unix_millis })
}

#[test]
fn a9_an_invitation_is_for_one_name_one_key_and_one_hour() {
    let mut cluster = Cluster::new();
    cluster.apply(invite("n4", 1, HOUR)).unwrap();
    assert_eq!(cluster.apply(join("n5", 1, 7, HOUR)), Err(Refusal::UnknownInvitation));
    assert_eq!(cluster.apply(join("n4", 2, 7, HOUR)), Err(Refusal::UnknownInvitation));
    assert_eq!(cluster.apply(join("n4", 1, 7, 2 * HOUR)), Err(Refusal::Expired));
    assert_eq!(cluster.apply(join("n4", 1, 7, 0)), Err(Refusal::Expired), "the clock was set back");
    cluster.apply(join("n4", 1, 7, 2 * HOUR - 1)).unwrap();
    cluster.restart();
    cluster.apply(invite("n4", 1, HOUR)).unwrap();
    assert_eq!(cluster.apply(join("n4", 1, 8, HOUR)), Err(Refusal::Spent));
    assert_eq!(cluster.apply(join("n4", 1, 7, 9 * HOUR)), Ok(()), "the answer was lost");
    cluster.apply(invite("n5", 2, HOUR)).unwrap();
    assert_eq!(cluster.apply(join("n5", 2, 7, HOUR)), Err(Refusal::KeyInUse));
    cluster.keeper.begin_anew(&NodeName::new("n1").unwrap(), Vec::new(), WallTime(0));
    assert_eq!(cluster.apply(join("n5", 2, 8, HOUR)), Err(Refusal::UnknownInvitation), "it may have been spent");
}

#[test]
fn a9_a11_hold_in_seeded_histories() {
    let mut admissions = 0;
    for seed in 0..200 {
        let (mut random, mut cluster, mut now) = (fastrand::Rng::with_seed(seed), Cluster::default(), 0);
        let (mut invited, mut spent, mut evicted) = (Vec::new(), BTreeMap::new(), BTreeSet::new());
        let mut revoked = BTreeSet::new();
        for _ in 0..100 {
            let node = ["a", "b", "c"][random.usize(..3)];
            let next = u8::try_from(invited.len()).unwrap();
            now += random.u64(..HOUR / 8);
            match random.u8(..12) {
                0..3 if cluster.apply(invite(node, next, now)).is_ok() => invited.push((node, now)),
                3 => {
                    cluster.set_evicted(node, true);
                    evicted.insert(node);
                    revoked.extend((0..next).filter(|&secret| invited[usize::from(secret)].0 == node));
                }
                4 | 5 if evicted.remove(node) => cluster.set_evicted(node, false),
                6 => cluster.restart(),
                _ => {
                    let (secret, key) = (next.saturating_sub(random.u8(..4)), random.u8(..5));
                    if cluster.apply(join(node, secret, key, now)).is_ok() {
                        let (name, made) = invited[usize::from(secret)];
                        assert!(name == node && (spent.contains_key(&secret) || now < made + HOUR), "A9, seed {seed}");
                        assert_eq!(*spent.entry(secret).or_insert(key), key, "A9, seed {seed}");
                        assert!(!revoked.contains(&secret), "A11, seed {seed}");
                    }
                }
            }
            assert!(!registry::mentions(&cluster.registry(), |node| evicted.contains(node)), "A11, seed {seed}");
        }
        admissions += spent.len();
    }
    assert!(admissions > 200, "only {admissions} admissions");
}

#[test]
fn a9_a_recorded_key_passes_under_no_other_name() {
    let (mut cluster, key) = (Cluster::new(), rcgen::KeyPair::generate().unwrap());
    let fingerprint = public(key.serialized_der()).fingerprint();
    cluster.apply(Kind::Enrol(RecordedKey { node: "n4".into(), fingerprint, ..Default::default() })).unwrap();
    for names in [vec!["n1".to_owned()], vec!["n4".to_owned(), "n1".to_owned()]] {
        let made = rcgen::CertificateParams::new(names).unwrap().self_signed(&key).unwrap();
        assert_eq!(judge(&cluster.registry(), &[], &vec![made.der().clone()]), Err(Fault::UnknownIssuer));
    }
    let mut request = x509::signing_request(key.serialized_der()).unwrap();
    *request.last_mut().unwrap() ^= 1;
    assert!(PublicKey::of_request(&request).is_none());
}

#[test]
fn a9_a_new_node_trusts_only_present_nodes_of_the_inviting_cluster() {
    let mut cluster = Cluster::new();
    let gone = cluster.admit("n3", today());
    cluster.set_evicted("n3", true);
    let present = cluster.admit("n2", today());
    let Registry { authorities, least_revision, .. } = cluster.registry();
    let invitation = Invitation { authority_hash: sha256(&authorities[0]), least_revision, ..Default::default() };
    let judge = |chain: &Chain| trust::as_invited(&invitation, &chain[0], &chain[1..]).map_err(|why| Fault::of(&why));
    let mut foreign = Cluster::new().admit("n2", today());
    foreign.push(present[1].clone());
    assert_eq!([&present, &gone, &foreign].map(judge), [Ok(()), Err(Fault::Revoked), Err(Fault::UnknownIssuer)]);
}

#[test]
fn a10_nodes_trust_each_other_whatever_their_clocks_and_however_old_their_copies() {
    for seed in 0..10 {
        let (mut random, mut cluster, mut nodes) = (fastrand::Rng::with_seed(seed), Cluster::new(), Vec::new());
        // Each node is switched off as soon as it has joined.
        for number in 0..7 {
            let clock = if number == 3 { 0 } else { random.u64(..2 * today()) };
            nodes.push((cluster.admit(&format!("n{number}"), clock), cluster.registry()));
            if seed == 0 || random.bool() {
                cluster.rotate();
            }
        }
        for (chain, _) in &nodes {
            nodes.iter().for_each(|(_, copy)| assert_eq!(judge(copy, &[], chain), Ok(()), "seed {seed}"));
        }
    }
}

#[test]
fn a10_a_certificate_lasts_30_days_and_is_due_after_10_or_before_it_begins() {
    let now = today();
    let claims = Claims::of(&Cluster::new().admit("n1", now)[0]).unwrap();
    assert_eq!(claims.until, now + 30 * DAY);
    let due = [now - DAY, now, now + 10 * DAY, now + 365 * DAY].map(|at| claims.renew_after(at));
    assert_eq!(due, [0, 10 * DAY, 0, 0]);
}

#[test]
fn a11_an_evicted_key_is_refused_at_once_and_for_good() {
    let mut cluster = Cluster::new();
    let chain = cluster.admit("n3", today());
    let key = Claims::of(&chain[0]).unwrap().fingerprint;
    // The log does not have the eviction yet.
    assert_eq!(judge(&cluster.registry(), &["n3"], &chain), Err(Fault::Revoked));
    assert_eq!(registry::may_certify(&cluster.registry(), "n3", &key, true), Err(Refusal::Evicted));
    cluster.set_evicted("n3", true);
    cluster.set_evicted("n3", false);
    cluster.restart();
    assert_eq!(judge(&cluster.registry(), &[], &chain), Err(Fault::Revoked));
    assert_eq!(registry::may_certify(&cluster.registry(), "n3", &key, false), Err(Refusal::UnknownKey));
    assert!(!cluster.registry().exposed, "n3 never had the key of the CA");
}

#[test]
fn a11_the_ca_of_an_evicted_holder_admits_no_node() {
    let mut cluster = Cluster::new();
    let other = cluster.admit("n2", today());
    cluster.apply(Kind::Share("n3".into())).unwrap();
    let signed = cluster.sign("n9", &public(&x509::new_key().unwrap()), u64::MAX, today());
    assert_eq!(judge(&cluster.registry(), &[], &signed), Ok(()));
    assert_eq!(judge(&cluster.registry(), &["n3"], &signed), Err(Fault::UnknownIssuer));
    cluster.set_evicted("n3", true);
    assert_eq!(judge(&cluster.registry(), &[], &signed), Err(Fault::UnknownIssuer));
    cluster.rotate();
    assert_eq!(judge(&cluster.registry(), &[], &signed), Err(Fault::UnknownIssuer));
    assert_eq!(judge(&cluster.registry(), &["n3"], &other), Ok(()));
}

#[test]
fn an_invitation_that_is_cut_off_is_not_read() {
    let made = Invitation { node: "n4".into(), addresses: vec!["a:1".into(), "b:2".into()], ..Default::default() };
    let text = invitation::encode(&made);
    assert_eq!(invitation::decode(&format!("{text}\n")), Some(made));
    assert!((0..text.len()).all(|end| invitation::decode(&text[..end]).is_none()));
}
