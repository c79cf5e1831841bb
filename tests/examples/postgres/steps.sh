# shellcheck shell=bash
# The faults, which are the same for all systems. The file of a system defines set_up, is_settled and switch_over.

# Each step gets the primary's node. Its function `step_NAME` causes the fault, and `end_NAME` removes it.
step_switchover() {
  local to
  to=$(successor "$1")
  switch_over "$1" "$to"
  await primary_is "$to"
}
successor() { others "$1" | sed -n 1p; }

step_killed_postgres() { signal_postgres "$1" KILL; }
step_frozen_postgres() { signal_postgres "$1" STOP; }
end_frozen_postgres() { ! is_on "$1" || signal_postgres "$1" CONT; }
step_lost_machine() { lose "$1"; }
step_cut_off_machine() { cable "$1" down; }
step_frozen_machine() { cable "$1" down && signal_all "$1" STOP; }
end_frozen_machine() { signal_all "$1" CONT; }

# One replica gets no data for some seconds. Then the primary's machine is lost.
step_lagging_replica() {
  local replica
  replica=$(successor "$1")
  on "$replica" nft 'table ip lag {
    chain i { type filter hook input priority 0; tcp sport 5432 drop; }
    chain o { type filter hook output priority 0; tcp dport 5432 drop; }
  }'
  await lags "$replica"
  await has_written "$EPOCHREALTIME"
  BEGIN=$EPOCHREALTIME
  lose "$1"
  on "$replica" nft delete table ip lag
}

# The same, but the other two machines lose their power too, and boot again.
step_power_failure() {
  local node
  step_lagging_replica "$1"
  for node in $(others "$1"); do power "$node" off; done
  for node in $(others "$1"); do power "$node" on; done
}

await_health() {
  await has_written "$EPOCHREALTIME"
  await has_two_replicas
  await is_settled
  await has_written "$EPOCHREALTIME"
}

# report STEP NODE: prints a line of results for the time since $BEGIN, and notes a broken guarantee.
report() {
  local lost direct unconfirmed
  lost=$(lost_rows) direct=$(overlaps direct "$STEP_BEGIN") unconfirmed=$(overlaps local "$STEP_BEGIN")
  row "$1" "$2 -> $(primary)" "$(longest_pause "$BEGIN") s" "$lost" "$direct" "$unconfirmed"
  # A machine that wakes up runs PostgreSQL until its agent has killed it. Only the replicas can refuse those writes.
  [ "$STEP" != frozen_machine ] || [ -n "${HAS_FENCING-}" ] || unconfirmed=0
  ((lost + direct + unconfirmed == 0)) || touch "$R/broken"
}
row() { printf '%-18s %-9s %10s %10s %12s %11s\n' "$@"; }

# run_steps STEP...
run_steps() {
  local old new
  prepare_machines
  set_up
  await timeout 5 "$BIN/psql" -h 10.0.0.100 -U postgres -c 'create table if not exists rows (id bigint)'
  python3 "$EXAMPLE/client.py" "$R" >>"$R/writes" &
  await_health
  row step primary 'no writes' 'lost rows' 'two confirm' 'two accept'
  for STEP; do
    echo "$STEP" >>"$R/steps"
    old=$(primary) BEGIN=$EPOCHREALTIME STEP_BEGIN=$EPOCHREALTIME
    "step_$STEP" "$old"
    await has_written "$EPOCHREALTIME"
    report "${STEP//_/ }" "$old"

    new=$(primary) BEGIN=$EPOCHREALTIME
    ! declare -F "end_$STEP" >/dev/null || "end_$STEP" "$old"
    cable "$old" up
    is_on "$old" || power "$old" on
    await_health
    report "  $old is back" "$new"
  done
  echo "$(wc -l <"$R/confirmed") rows were confirmed."
  [ ! -e "$R/broken" ] || fail 'a confirmed row was lost, or two nodes accepted writes'
}
