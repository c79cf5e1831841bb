//! Examples and closing sections of the help texts.

pub(super) const EXIT_CODES: &str = "\
Exit codes:
  0  done (also after Ctrl-C in --follow and --watch)
  1  any other error
  2  usage: a flag or a value was not accepted, by this program or by the agent
  3  no agent can be reached or trusted, or the agent has no view yet
  4  not found
  5  refused: the state of the cluster does not allow it, or it changed meanwhile; import refused a part;
     the command would do a harm, and the error names the flag that accepts it
  6  no answer in time, or not recovered within --wait
  7  no quorum (quorate quorum, status --check)
  8  not granted: another session holds it, or not within --wait
  9  a lock, election or name was lost, and the command was stopped
  10 a service does not run (quorate service why, service apply --wait), or a job has failed (once)
  11 quorum, but another problem (quorate status --check, upgrade --run)
  12 access denied, or a bad access key
  13 done, but the result lacks data (quorate value copy-etcd, service logs)
  With 1, 3 and 6, the error says if the change may still have been made.
  With a command after --: the exit code of the command; 126 and 127 when it cannot be run.

Examples:
  quorate status
  quorate --endpoint 10.0.0.1:7401,10.0.0.2:7401 members
  quorate events --follow --since 10m -o json
  quorate lock db/migrate -- ./migrate.sh
  quorate service apply services.toml
  quorate --tls-ca ca.pem --endpoint 10.0.0.1:7401 members";

pub(super) const STATUS_EXAMPLES: &str = "\
Shows the side that has quorum first, then each problem with the next command to run: no quorum,
nodes that are cut off, missing voters, bad links, two clusters with the same name. Give an
endpoint for every node: an endpoint that does not answer is listed as unknown.

Examples:
  quorate status
  quorate status --check >/dev/null || echo 'look at the cluster'
  quorate status -o json | jq -r '.problems[].text'";

pub(super) const EVICT_EXAMPLES: &str = "\
An evicted node counts as lost: its services may be killed, and a fence device may switch it off.
Drain a working node first.

Examples:
  quorate drain n3 --reason 'disk is failing' --wait
  quorate evict n3 --reason 'disk is failing'";

pub(super) const LEAVE_EXAMPLES: &str = "\
This command acts on one agent, so give exactly one endpoint. It waits up to --timeout, 60s by
default.

Examples:
  quorate leave --endpoint 10.0.0.3:7401
  quorate leave --endpoint 10.0.0.3:7401 --yes --timeout 2m";

pub(super) const MEMBERS_EXAMPLES: &str = "\
A command runs for the present members first, and then for each change, in order. It gets the view as
JSON on its input, and QUORATE_VIEW, QUORATE_MEMBERS, QUORATE_JOINED and QUORATE_DEPARTED. If it fails,
quorate exits with its code, and the next start repeats that change.

Examples:
  quorate members
  quorate members -o json | jq -r '.view.members[].node_name'
  quorate members --cursor-file /var/lib/proxy/cursor -- ./update-proxy";

pub(super) const QUORUM_EXAMPLES: &str = "\
Exits with 0 when the node has quorum, and with 7 when it does not. The first endpoint that answers
is used: to ask a certain node, give only its endpoint.

With a command, it waits for quorum and runs the command, with QUORATE_EPOCH. When the node loses
quorum or its agent is silent, the command is killed before other nodes go on without this one.

Examples:
  quorate quorum && echo safe
  quorate quorum --wait 1m -- ./writer
  quorate quorum --endpoint 10.0.0.2:7401 -o json | jq .quorum.epoch";

pub(super) const VOTERS_EXAMPLES: &str = "\
Examples:
  quorate voters
  quorate voters -o json | jq -r '.voters[].node_name'
  quorate voters pin n1 n2 n3
  quorate voters auto --most 3";

pub(super) const HISTORY_EXAMPLES: &str = "\
The cluster database keeps this history, also over a restart of all agents. `events` lists what the
answering agent has seen itself. At most 4,096 records are kept.

Examples:
  quorate history --since 12h
  quorate history --since 2026-11-22T22:00:00Z --until 2026-11-23T06:00:00Z
  quorate history --kind grant --last 5 -o json | jq .epoch";

pub(super) const BACKUP_EXAMPLES: &str = "\
An existing file is overwritten only with --force. The backup holds settings, evictions, how voters
are chosen, definitions of services, durable values, epochs and history. It does not hold the
members. The file is verified before it gets its name, and only its owner can read it.

The command fails without quorum, and with a backup that may lack data. So does --verify.

Examples:
  quorate backup quorate-$(date +%F).backup
  quorate backup --verify quorate.backup
  quorate backup - | ssh elsewhere 'cat > quorate.backup'";

pub(super) const RESTORE_EXAMPLES: &str = "\
Members, current voters and running programs stay as they are. Epochs and revisions continue above
any in the backup or given since. Either everything is restored, or nothing. A restore that can do
more harm than going back in time is refused, until a flag accepts that risk.

If all machines were lost: start agents on empty data folders, wait until they have quorum, and
restore with --from-cluster and the uid of the lost cluster, which --dry-run shows.

Examples:
  quorate restore quorate.backup --dry-run
  quorate restore quorate.backup --yes";

pub(super) const FORM_EXAMPLES: &str = "\
Start the agents, and run this at one of them. It forms the cluster as soon as quorum.bootstrap_expect
new nodes have met. Never run it to repair a node that has lost its disk: that node joins by itself.

Examples:
  quorate form
  quorate --at eu form             a cluster of clusters";

pub(super) const FORCE_EXAMPLES: &str = "\
Only for disasters: most voters are lost for good, and nothing else can bring quorum back. Without
--cluster-uid, the command only shows what would happen. Give exactly one endpoint, that of a
remaining voter. Nodes outside its view can come back only with an empty data folder.

Examples:
  quorate force-new-cluster --endpoint 10.0.0.4:7401
  quorate force-new-cluster --endpoint 10.0.0.4:7401 --cluster-uid 0b2a...";

pub(super) const EVENTS_EXAMPLES: &str = "\
Without --since, lists all history that the answering agent keeps. Only views are kept as history:
other events appear only with --follow. If history or events were dropped, the output says so.

Examples:
  quorate events
  quorate events --since 1h
  quorate events --since 2026-11-22T12:00:00Z --kind view
  quorate events --follow --kind name,session --path-prefix services/
  quorate events --follow -o json | jq .kind";
