# Runs named phases and reports their wall and CPU time. Sourced after lib.sh.

# start_phases DIRECTORY: empties the directory, keeps the records in it, and prints them when the script exits, followed by $summary.
start_phases() {
  phase_dir=$1 summary=
  rm -rf "$phase_dir"
  mkdir -p "$phase_dir"
  trap report_phases EXIT
}

# phase NAME COMMAND...: runs the command with PHASE set. A failure is recorded for stop_if_failed, so that later phases still run.
phase() {
  local PHASE=$1 TIMEFORMAT="$1 %0R %0U %0S"
  say "==> $PHASE"
  # Not `command || ...`, which would turn off `set -e` inside a function.
  set +e
  { time { (set -e && "${@:2}") 2>&3 3>&-; }; } 3>&2 2>>"$phase_dir/times"
  [ $? -eq 0 ] || echo "$PHASE" >>"$phase_dir/failed"
  set -e
}

stop_if_failed() { [ ! -e "$phase_dir/failed" ] || exit 1; }

# overlap WAITING COMPUTING: runs two functions at once. The second gets the CPU time that the first leaves, and its output is printed last.
overlap() {
  local log=$phase_dir/$2.log
  {
    (renice -n 19 "$BASHPID" && "$2") >"$log" 2>&1 | "$1"
  } </dev/null # a pipeline, unlike `&`, lets Ctrl-C reach both
  cat "$log"
}

report_phases() {
  say ""
  say "$(sed -n '/^model name/{s/.*: //p;q}' /proc/cpuinfo), $(nproc) cores"
  awk -v wall="$SECONDS" '
    function row(name, wall, cpu) { printf "%-18s %8s %8s\n", name, wall, cpu }
    BEGIN { row("phase", "wall (s)", "CPU (s)") }
    { row($1, $2, $3 + $4); cpu += $3 + $4 }
    END { row("total", wall, cpu) }' "$phase_dir/times" >&2
  [ -z "$summary" ] || printf '\n%s\n' "$summary"
  [ ! -e "$phase_dir/failed" ] || say "Failed: $(paste -sd ' ' "$phase_dir/failed")"
}
