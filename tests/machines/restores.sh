# shellcheck shell=bash
# Fencing and maintenance beside restores and lost files.

test_restore_keeps_devices_and_maintenance() {
  start_cluster
  pdu old | q fence apply - --yes
  q backup "$R/backup"
  pdu new | q fence apply - --yes
  q maintenance on --node n3 --reason repair
  q restore "$R/backup" --yes
  await says 'fencing.new' q fence show
  await says repair q -o json service list
}

test_runner_is_found_without_its_facts() {
  start_cluster
  apply <<<"services.db = { $(daemon db), fencing = 'required', placement.preferred = ['n3'] }"
  q maintenance on --reason test
  signal_agent n3 TERM
  await test -e "$R/n3.exit"
  await has_members 2
  rm "$R/n3/services/db.0/facts.json"
  start_agent n3
  await has_members 3
  await q maintenance off --wait=60s
  await runs_on db n3
  traced '^n3 db starts$'
}
