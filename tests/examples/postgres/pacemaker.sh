# shellcheck shell=bash
# Corosync and Pacemaker with their default times, a fence agent, and the resource agents and limits of services.toml.
export HAS_FENCING=true

start_agent() {
  if [ -e "$R/writes" ]; then
    # Pacemaker leaves the return of a former primary to the operator.
    on "$1" env OCF_RESKEY_bindir="$BIN" OCF_RESKEY_pgdata="$DATA" QUORATE_PROMOTED_NODES="$(primary)" /usr/lib/quorate/pg-rewind &>>"$R/$1.log"
  fi
  on "$1" bash -c "mkdir -p /run/lock; corosync -f -c $R/corosync.conf &
    until corosync-cfgtool -s; do sleep .2; done; PCMK_logfile=$R/$1.disk/var/log/pacemaker/log pacemakerd" &>>"$R/$1.log" &
}

set_up() {
  local node
  create_database
  own_folder /var/lib/corosync root
  for folder in /var/lib/pacemaker{,/cib,/pengine,/cores,/blackbox} /var/log/pacemaker; do own_folder "$folder" hacluster; done
  # Pacemaker looks for fence agents only in /usr/sbin.
  mkdir "$R/sbin"
  printf '#!/bin/sh\nexec %s\n' "$R/fence_pdu" | install /dev/stdin "$R/sbin/fence_pdu"
  mount -t overlay -o "lowerdir=$R/sbin:/usr/sbin" none /usr/sbin
  cp "$EXAMPLE/corosync.conf" "$R"
  for node in n1 n2 n3; do power $node on; done
  await says '^3$' on n1 sh -c "crm_mon -1 --output-as=xml | grep -c ' online=\"true\"'"
  sed "s,/usr/lib/postgresql/15/bin,$BIN," "$EXAMPLE/cib.xml" >"$R/cib.xml"
  await on n1 cibadmin --modify --scope configuration --xml-file "$R/cib.xml"
}

# Waits for the scores, and forgets failures, which would keep the role from a node.
is_settled() {
  local node at
  at=$(primary)
  for node in n1 n2 n3; do
    (($(on "$at" crm_attribute -q -N $node -l forever -n master-pg -G) > 1)) || return
  done
  if says '<failure ' on "$at" crm_mon -1 --output-as=xml; then
    on "$at" crm_resource --cleanup
    return 1
  fi
  on "$at" crm_resource --clear --resource pg-clone && on "$at" crm_resource --wait
}
switch_over() { on "$1" crm_resource --move --promoted --resource pg-clone --node "$2" &>>"$R/trace"; }
