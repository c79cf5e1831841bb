# shellcheck shell=bash
# Patroni and etcd with their default times, and strict synchronous replication. A callback moves the address with IPaddr2.

start_agent() {
  local address=10.0.0.${1#n}
  on "$1" etcd --name "$1" --data-dir "$R/$1" --listen-peer-urls "http://$address:2380" \
    --initial-advertise-peer-urls "http://$address:2380" \
    --initial-cluster n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380 \
    --listen-client-urls "http://$address:2379" --advertise-client-urls "http://$address:2379" &>>"$R/$1.etcd.log" &
  on "$1" mkfifo -m 666 /run/roles
  on "$1" bash -c "$(declare -f follow_roles); follow_roles" &>>"$R/$1.log" &
  on "$1" setpriv --reuid postgres --regid postgres --init-groups env -C / HOME=/var/lib/postgresql patroni "$R/$1.yml" &>>"$R/$1.log" &
}

# Runs as root on each machine, and reads the arguments of Patroni's callbacks.
follow_roles() {
  local event role action
  export OCF_RESKEY_ip=10.0.0.100 OCF_RESKEY_cidr_netmask=24 OCF_RESKEY_nic=eth0 OCF_RESOURCE_INSTANCE=vip
  while read -r event role _; do
    if [[ $event != on_stop && $role =~ ^(master|primary)$ ]]; then action=start; else action=stop; fi
    "$OCF_ROOT/resource.d/heartbeat/IPaddr2" $action </dev/null
  done <>/run/roles
}

set_up() {
  local node
  install /dev/stdin "$R/callback" <<<$'#!/bin/sh\necho "$@" >/run/roles'
  for node in n1 n2 n3; do
    cat >"$R/$node.yml" <<END
scope: pg
name: $node
restapi: { listen: "$node:8008", connect_address: "$node:8008" }
etcd3: { hosts: ["10.0.0.1:2379", "10.0.0.2:2379", "10.0.0.3:2379"] }
watchdog: { mode: "off" }
bootstrap:
  initdb: [no-sync, no-locale]
  dcs:
    synchronous_mode: true
    synchronous_mode_strict: true
    postgresql:
      use_pg_rewind: true
      parameters: { max_connections: 300, wal_keep_size: 1GB, wal_receiver_status_interval: 1s, wal_retrieve_retry_interval: 100ms }
postgresql:
  listen: "0.0.0.0:5432"
  connect_address: "$node:5432"
  bin_dir: $BIN
  data_dir: $DATA
  authentication: { superuser: { username: postgres }, replication: { username: replicator } }
  pg_hba: [local all all trust, host all all all trust, host replication all all trust]
  callbacks: { on_start: $R/callback, on_stop: $R/callback, on_role_change: $R/callback }
END
    power $node on
  done
}

cluster() { curl -sf --max-time 5 "http://$(primary):8008/cluster"; }
is_settled() { cluster | jq -en 'input.members | map(.role) | sort == ["leader", "replica", "sync_standby"]'; }
# Patroni switches over only to its synchronous replica.
successor() {
  local role
  if [ "$STEP" = switchover ]; then role=sync_standby; else role=replica; fi
  cluster | jq -r ".members[] | select(.role == \"$role\").name"
}
switch_over() { curl -sf "http://$1:8008/switchover" -d "{\"leader\": \"$1\", \"candidate\": \"$2\"}" >>"$R/trace"; }
