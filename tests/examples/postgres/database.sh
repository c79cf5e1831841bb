# shellcheck shell=bash
# PostgreSQL on the machines of the lab, and the checks of what client.py has written. $EXAMPLE is this folder.

BIN=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
DATA=/var/lib/postgresql/ha

as_postgres() { setpriv --reuid postgres --regid postgres --init-groups env -C / "$@"; }
# sql NODE STATEMENT
sql() { timeout 5 "$BIN/psql" -XqAt -h "$R/$1.disk/run/postgresql" -U postgres -c "$2"; }
# signal_postgres NODE SIGNAL: to the server's processes on that machine.
signal_postgres() { on "$1" pkill "-$2" -x postgres || true; }

prepare_machines() {
  name_machines
  own_folder /var/lib/postgresql postgres
  own_folder /run/postgresql postgres
  install_role_scripts
}

# Creates the database on n1, and copies it. pgsqlms first promotes the copy that was last shut down as a primary.
create_database() {
  local node first=$R/n1.disk$DATA
  as_postgres "$BIN/initdb" --no-sync --no-locale -A trust "$first" >/dev/null
  # pg_rewind copies the files of the data folder, so the settings of one node are outside.
  cat "$EXAMPLE/postgresql.conf" - >>"$first/postgresql.conf" <<<"include '../node.conf'"
  printf '%s all all trust\n' 'host all' 'host replication' >>"$first/pg_hba.conf"
  for node in n1 n2 n3; do
    # The address ends before the demotion, so replicas would miss the last records if they connected through it.
    echo "primary_conninfo = 'host=$(others $node | paste -sd,) target_session_attrs=primary application_name=$node tcp_user_timeout=1000'
      max_connections = 300" >"$R/$node.disk/var/lib/postgresql/node.conf"
  done
  for node in n2 n3; do
    cp -a "$first" "$R/$node.disk$DATA"
    as_postgres touch "$R/$node.disk$DATA/standby.signal"
    as_postgres "$BIN/pg_ctl" start -s -D "$R/$node.disk$DATA" -l /dev/null \
      -o "-h '' -k $R/$node.disk/run/postgresql -c primary_conninfo="
    as_postgres "$BIN/pg_ctl" stop -s -D "$R/$node.disk$DATA"
  done
}

# Prints the node that has accepted the last write.
primary() { tac "$R/writes" | awk '$1 == "direct" { print $2; exit }' || true; }
primary_is() { [ "$(primary)" = "$1" ]; }
# has_written TIME: succeeds if a write that was sent after this time is confirmed, both through the address and directly.
has_written() {
  tail -n 100 "$R/writes" | awk -v since="$1" '$5 > since { seen[$1] = 1 } END { exit !(seen["address"] && seen["direct"]) }'
}
# Succeeds if both replicas get the primary's log up to its present end.
has_two_replicas() {
  local node end
  node=$(primary) && end=$(sql "$node" 'select pg_current_wal_flush_lsn()') || return
  says '^2$' sql "$node" "select count(*) from pg_stat_replication where state = 'streaming' and flush_lsn >= '$end'"
}
# lags NODE: succeeds if the other replica has several rows more.
lags() { (($(sql "$(primary)" 'select count(*) from rows') > $(sql "$1" 'select count(*) from rows') + 150)); }

# longest_pause TIME: prints the longest time between two confirmed writes through the address since then, in seconds.
longest_pause() {
  awk -v last="$1" '$1 == "address" && $6 > last { if ($6 - last > most) most = $6 - last; last = $6 }
    END { printf "%.1f", most }' "$R/writes"
}

# Prints the number of confirmed rows that the primary lacks.
lost_rows() {
  awk '$1 != "local" { print $4 }' "$R/writes" | sort >"$R/confirmed"
  await fetch_rows
  sort "$R/rows" | comm -23 "$R/confirmed" - | wc -l
}
fetch_rows() { sql "$(primary)" 'select id from rows' >"$R/rows"; }

# overlaps KIND TIME: prints how often two nodes have accepted such writes in the same period since then. The period of a
# node and a timeline lasts from its first confirmation until its last confirmed write was sent.
overlaps() {
  awk -v kind="$1" -v since="$2" '
    $1 == kind && $6 > since { key = $2 $3; node[key] = $2; end[key] = $5; if (!(key in begin)) begin[key] = $6 }
    END {
      for (a in node) for (b in node) count += node[a] < node[b] && begin[a] < end[b] && begin[b] < end[a]
      print count + 0
    }' "$R/writes"
}
