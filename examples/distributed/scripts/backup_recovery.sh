#!/usr/bin/env bash
# usage: backup_recovery.sh backup | list | verify | cleanup [DAYS] | restore [PATH] | resume [OPTION...]
#        backup_recovery.sh disaster-recovery [--dry-run] [ID]
# Runs `kraken backup` on the deployed cluster. Paths are those of the nodes.
# disaster-recovery deploys a new cluster on the empty hosts in .env, and restores the newest backup that verifies.
# Exit codes: 1 failed, 2 invalid arguments, 4 unreachable, 5 no backup, 6 damaged.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/lib.sh"

backup() { load_site "$state" && run_kraken backup "$@" --host "$(live_node)"; }

# Prints "ID NODE", newest first. Without shared storage, each node holds the backups that it took.
candidates() {
  for node in "${nodes[@]}"; do
    run_kraken backup ls --host "$node" | awk -v node="$node" -v id="${1:-}" '(id ? $1 == id : $2 == "complete") { print $1, node }' || true
  done | sort -ru -k 1,1
}

disaster_recovery() {
  source "$scripts/rollout.sh"
  # shellcheck disable=SC2119 # no options
  NODE_ID='' prepare
  roll node "${nodes[@]}"
  [ -z "$dry_run" ] || { echo "would verify and restore the newest backup" && return; }
  local id node code=5
  while ((code)) && read -r id node; do
    run_kraken backup verify "$id" --record --host "$node" && code=0 || code=$?
    [[ $code = [06] ]] || exit "$code" # only damage justifies an older backup
  done < <(candidates "${arguments[@]}")
  ((code == 0)) || die "no intact backup was found; check that BACKUP_DIR is mounted on the nodes" "$code"
  run_kraken backup restore "$id" --full --take-over --yes --host "$node"
  publish
  run_kraken canary --push "${registries[0]}" --pull "${registries[@]}"
  run_kraken backup ls --host "$node" | awk -v id="$id" -v script="$0" '$1 > id && ($2 == "partial" || $2 == "damaged") && !seen++ {
    print "The newer backup " $1 " lacks some images. To add its others, run: " script " restore " $1 " --skip-damaged --overwrite" }'
  echo "The cluster serves backup $id. Check your images, then run: $0 resume"
}

case ${1:-} in
  backup) backup create "${@:2}" ;;
  list) backup ls "${@:2}" ;;
  verify | restore | resume) backup "$@" ;;
  cleanup) if [[ ${2:--} = -* ]]; then backup prune --yes "${@:2}"; else backup prune --yes --keep-days "${@:2}"; fi ;;
  disaster-recovery) disaster_recovery "${@:2}" ;;
  *) usage 2 >&2 ;;
esac
