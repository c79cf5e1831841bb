# shellcheck shell=bash
# Quorate with the resource agents pgsqlms and IPaddr2.

set_up() {
  create_database
  start_cluster
  define_services &>"$R/trace"
}
services() { sed "s,/usr/lib/postgresql/15/bin,$BIN," "$EXAMPLE/services.toml"; }
define_services() { services | apply; }

is_settled() { is '[.recovery.replicas[] | select((.score // 0 | tonumber) > 1 and (.out_of_sync | not))] | length == 3' recovery; }
switch_over() { q service switchover pg --to "$2" >>"$R/trace"; }
