//! Tests of the registry in the log's state machine, and of trust decisions about real certificates.

#![allow(clippy::unwrap_used)]

use std::collections::{BTreeMap, BTreeSet};

use prost::Message;
use quorate_agent_host::clock::wall;
use quorate_agent_runtime::{
    consensus::{Proposal, StateMachine},
    requests::admission::to_result,
};
use quorate_agent_tls::{
    registry, trust, x509,
    x509::{Claims, DAY_SECS, PublicKey, sha256},
};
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

use super::invitation;

const HOUR: u64 = 3_600_000;
type Chain = Vec<CertificateDer<'static>>;

/// A log, and the key of its CA.
#[derive(Default)]
struct Cluster {
    machine: StateMachine,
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
        (**self.machine.watch_registry().borrow()).clone()
    }

    fn apply(&mut self, kind: Kind) -> Result<(), Refusal> {
        let kind = Some(pb::change::Kind::Registry(pb::RegistryChange { kind: Some(kind) }));
        let answer = self.machine.apply(1, &pb::Change { kind, ..Default::default() }.encode_to_vec()).unwrap();
        to_result(Message::decode(&*answer).unwrap()).map(drop)
    }

    fn set_evicted(&mut self, node: &str, evicted: bool) {
        self.stamp += 1;
        let entry = Eviction { name: NodeName::new(node).unwrap(), stamp: self.stamp, evicted, reason: String::new() };
        let proposal = Proposal::from(&Change { wall: WallTime(0), kind: ChangeKind::Evictions(vec![entry]) });
        self.machine.apply(1, &proposal.entry).unwrap();
    }

    fn restart(&mut self) {
        let snapshot = std::mem::take(&mut self.machine).snapshot();
        self.machine.restore(&snapshot).unwrap();
    }

    fn rotate(&mut self) {
        let key = x509::new_key().unwrap();
        let certificate = x509::authority_certificate(&key, self.authority.as_deref()).unwrap();
        let generation = self.registry().generation + 1;
        self.apply(Kind::Rotate(NewAuthority { generation, certificate, holder: "n1".into() })).unwrap();
        self.authority = Some(key);
    }

    fn admit(&mut self, node: &str, now: u64) -> Chain {
        let key = public_key(&x509::new_key().unwrap());
        let record = RecordedKey { node: node.into(), fingerprint: key.fingerprint(), ..Default::default() };
        self.apply(Kind::Enrol(record)).unwrap();
        self.sign(node, &key, self.registry().revision, now)
    }

    fn sign(&self, node: &str, key: &PublicKey, revision: u64, now: u64) -> Chain {
        let certificate = x509::issue_for_node(self.authority.as_ref().unwrap(), node, key, revision, now).unwrap();
        [certificate].into_iter().chain(self.registry().authorities).map(Into::into).collect()
    }
}

fn public_key(key: &[u8]) -> PublicKey {
    PublicKey::from_request(&x509::signing_request(key).unwrap()).unwrap()
}

fn now_secs() -> u64 {
    wall().0 / 1000
}

fn check_trust(registry: &Registry, evicted: &[&str], chain: &Chain) -> Result<(), Fault> {
    let evicted = evicted.iter().map(|&node| node.to_owned()).collect();
    trust::verify_with_registry(registry, &evicted, &chain[0], &chain[1..]).map_err(|error| Fault::of(&error))
}

fn invite(node: &str, secret: u8, unix_millis: u64) -> Kind {
    Kind::Invite(OpenInvitation { node: node.into(), secret_hash: vec![secret], unix_millis, ttl_millis: HOUR })
}

fn join(node: &str, secret: u8, key: u8, unix_millis: u64) -> Kind {
    Kind::Join(RecordedKey { node: node.into(), fingerprint: vec![key], secret_hash: vec![secret], unix_millis })
}

#[test]
fn a9_invitation_is_bound_to_one_name_one_key_and_its_ttl() {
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
    cluster.machine.force_new_cluster(&NodeName::new("n1").unwrap(), Vec::new(), WallTime(0));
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
                        let (name, created_at) = invited[usize::from(secret)];
                        assert!(
                            name == node && (spent.contains_key(&secret) || now < created_at + HOUR),
                            "A9, seed {seed}"
                        );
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
fn a9_recorded_key_is_refused_under_another_name() {
    let (mut cluster, key) = (Cluster::new(), rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap());
    let fingerprint = public_key(key.serialized_der()).fingerprint();
    cluster.apply(Kind::Enrol(RecordedKey { node: "n4".into(), fingerprint, ..Default::default() })).unwrap();
    for names in [vec!["n1".to_owned()], vec!["n4".to_owned(), "n1".to_owned()]] {
        let certificate = rcgen::CertificateParams::new(names).unwrap().self_signed(&key).unwrap();
        assert_eq!(check_trust(&cluster.registry(), &[], &vec![certificate.der().clone()]), Err(Fault::UnknownIssuer));
    }
    let mut request = x509::signing_request(key.serialized_der()).unwrap();
    *request.last_mut().unwrap() ^= 1;
    assert!(PublicKey::from_request(&request).is_none());
}

#[test]
fn a9_new_node_trusts_only_current_nodes_of_the_inviting_cluster() {
    let mut cluster = Cluster::new();
    let evicted = cluster.admit("n3", now_secs());
    cluster.set_evicted("n3", true);
    let present = cluster.admit("n2", now_secs());
    let Registry { authorities, least_revision, .. } = cluster.registry();
    let invitation = Invitation { authority_hash: sha256(&authorities[0]), least_revision, ..Default::default() };
    let judge = |chain: &Chain| {
        trust::verify_with_invitation(&invitation, &chain[0], &chain[1..]).map_err(|error| Fault::of(&error))
    };
    let mut foreign = Cluster::new().admit("n2", now_secs());
    foreign.push(present[1].clone());
    assert_eq!([&present, &evicted, &foreign].map(judge), [Ok(()), Err(Fault::Revoked), Err(Fault::UnknownIssuer)]);
}

#[test]
fn a10_trust_survives_clock_skew_and_old_registry_copies() {
    for seed in 0..10 {
        let (mut random, mut cluster, mut nodes) = (fastrand::Rng::with_seed(seed), Cluster::new(), Vec::new());
        // Each node is switched off as soon as it has joined.
        for number in 0..7 {
            let clock = if number == 3 { 0 } else { random.u64(..2 * now_secs()) };
            nodes.push((cluster.admit(&format!("n{number}"), clock), cluster.registry()));
            if seed == 0 || random.bool() {
                cluster.rotate();
            }
        }
        for (chain, _) in &nodes {
            nodes.iter().for_each(|(_, copy)| assert_eq!(check_trust(copy, &[], chain), Ok(()), "seed {seed}"));
        }
    }
}

#[test]
fn a10_certificate_is_due_after_10_of_30_days_or_if_not_yet_valid() {
    let now = now_secs();
    let claims = Claims::parse(&Cluster::new().admit("n1", now)[0]).unwrap();
    assert_eq!(claims.not_after, now + 30 * DAY_SECS);
    let due = [now - DAY_SECS, now, now + 10 * DAY_SECS, now + 365 * DAY_SECS].map(|at| claims.renew_after(at));
    assert_eq!(due, [0, 10 * DAY_SECS, 0, 0]);
}

#[test]
fn a11_evicted_key_is_refused_at_once_and_permanently() {
    let mut cluster = Cluster::new();
    let chain = cluster.admit("n3", now_secs());
    let key = Claims::parse(&chain[0]).unwrap().fingerprint;
    // The log does not have the eviction yet.
    assert_eq!(check_trust(&cluster.registry(), &["n3"], &chain), Err(Fault::Revoked));
    assert_eq!(registry::check_certifiable(&cluster.registry(), "n3", &key, true), Err(Refusal::Evicted));
    cluster.set_evicted("n3", true);
    cluster.set_evicted("n3", false);
    cluster.restart();
    assert_eq!(check_trust(&cluster.registry(), &[], &chain), Err(Fault::Revoked));
    assert_eq!(registry::check_certifiable(&cluster.registry(), "n3", &key, false), Err(Refusal::UnknownKey));
    assert!(!cluster.registry().exposed, "n3 never had the key of the CA");
}

#[test]
fn a11_the_ca_of_an_evicted_holder_admits_no_node() {
    let mut cluster = Cluster::new();
    let other = cluster.admit("n2", now_secs());
    cluster.apply(Kind::Share("n3".into())).unwrap();
    let signed = cluster.sign("n9", &public_key(&x509::new_key().unwrap()), u64::MAX, now_secs());
    assert_eq!(check_trust(&cluster.registry(), &[], &signed), Ok(()));
    assert_eq!(check_trust(&cluster.registry(), &["n3"], &signed), Err(Fault::UnknownIssuer));
    cluster.set_evicted("n3", true);
    assert_eq!(check_trust(&cluster.registry(), &[], &signed), Err(Fault::UnknownIssuer));
    cluster.rotate();
    assert_eq!(check_trust(&cluster.registry(), &[], &signed), Err(Fault::UnknownIssuer));
    assert_eq!(check_trust(&cluster.registry(), &["n3"], &other), Ok(()));
}

#[test]
fn truncated_invitation_is_rejected() {
    let original = Invitation { node: "n4".into(), addresses: vec!["a:1".into(), "b:2".into()], ..Default::default() };
    let text = invitation::encode(&original);
    assert_eq!(invitation::decode(&format!("{text}\n")), Some(original));
    assert!((0..text.len()).all(|end| invitation::decode(&text[..end]).is_none()));
}
