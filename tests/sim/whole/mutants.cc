#include "tests/sim/whole/mutants.h"

#include "tests/sim/hooks.h"

namespace kraken::sim::whole {

const std::vector<NamedMutant>& all_mutants() {
  static const std::vector<NamedMutant> all = [] {
    std::vector<NamedMutant> list;
    const auto add = [&](std::string_view layer, std::initializer_list<std::string_view> names) {
      uint8_t number = 1;
      for (std::string_view name : names) {  // NAME or NAME:FOCUS
        const size_t colon = name.find(':');
        list.push_back({layer, name.substr(0, colon), number++, colon == std::string_view::npos ? "" : name.substr(colon + 1)});
      }
      return number;
    };
    const auto raft = add("raft", {"vote_before_sync", "ack_before_sync", "leader_counts_unsynced", "commit_to_last_index", "beat_commit_unclamped",
                                   "commit_old_term", "read_before_noop", "read_without_quorum", "read_seq_reuse", "clear_vote", "vote_twice",
                                   "vote_ignores_log", "pre_vote_ignores_log", "truncate_always", "keep_after_conflict", "conf_at_apply",
                                   "majority_of_new_only"});
    list.push_back({"raft", "joint_left_early", static_cast<uint8_t>(raft::Mutant::kJointLeftEarly), {}});
    const auto group = add("group", {"session_executes_twice", "session_unknown_executes", "session_older_boot:hold", "session_forgets_low",
                                     "session_not_stored", "applied_not_in_batch", "time_not_stored", "entry_unbound:rot", "entry_unchecked:rot",
                                     "frame_unchecked", "truncate_one:partition", "vote_not_stored", "fork_accepted:restore", "install_keeps_log", "two_moves_at_once",
                                     "promoted_too_early", "replica_id_reused:membership", "adopted_by_one:membership", "adopted_unsettled",
                                     "snapshot_misses_family", "snapshot_uncommitted_conf", "install_in_two_steps:ambush", "compact_above_applied",
                                     "stale_boot_accepted:restore", "wiped_keeps_id:wipe", "tombstone_ignored", "destroyed_uncommitted:ambush", "read_before_applied",
                                     "gated_early", "persisted_early", "sync_error_ignored", "retry_new_stamp", "hard_state_apart:ambush",
                                     "read_at_follower", "gone_uncommitted:ambush", "satisfied_early", "compact_above_stored", "relay_misaddressed:relay",
                                     "held_without_limit:burst", "fenced_serves:diverge", "fence_not_stored:diverge", "skips_newer_entry:old_binary",
                                     "repair_skips_journal:corrupt_all", "pledge_not_stored", "forms_before_sync",
                                     "fenced_withholds_rows:corrupt_all", "fenced_never_leads:halt", "lost_sync_reported_once:lose_syncs",
                                     "compacts_during_install:ambush", "handshake_before_sync", "idle_reads_never_expire:stall_read",
                                     "request_ids_reused", "unreadable_ring_ignored:bad_rows", "resumes_destroyed:old_binary"});
    const auto state = add("state", {"cas_ignores_revision", "cas_ignores_absence", "refused_writes", "delete_keeps_tag", "claim_ignores_claim",
                                     "task_ignores_revision", "metainfo_overwritten", "not_deterministic", "collects_needed", "collects_marked",
                                     "collects_at_once", "arrival_forgotten", "last_ref_forgotten", "unref_takes_others", "ref_leaves_condemned",
                                     "keeps_first_tag", "walk_waits_for_nobody", "undelete_moves_tags", "run_takes_early", "mark_ends_task",
                                     "condemned_forgotten", "import_replaces", "evict_ignores_users"});
    const auto backing = add("backing", {"there_is_proof", "unanswered_is_backed", "leaves_unasked", "tag_first", "tag_read_once", "written_once",
                                         "tombstone_goes", "failure_ends"});
    static_assert(static_cast<int>(raft::Mutant::kCount) == 18 && static_cast<int>(group::Mutant::kCount) == 55 &&
                  static_cast<int>(metadata::state::Mutant::kCount) == 24 && static_cast<int>(blobs::Mutant::kCount) == 9);
    static_cast<void>(raft + group + state + backing);
    return list;
  }();
  return all;
}

void activate(const NamedMutant* m) {
  raft::active_mutant = raft::Mutant::kNone;
  group::active_mutant = group::Mutant::kNone;
  metadata::state::active_mutant = metadata::state::Mutant::kNone;
  blobs::active_mutant = blobs::Mutant::kNone;
  if (m == nullptr) return;
  require_mutants();
  if (m->layer == "raft") raft::active_mutant = static_cast<raft::Mutant>(m->number);
  if (m->layer == "group") group::active_mutant = static_cast<group::Mutant>(m->number);
  // Bugs that the core would stop by itself, so that it must have one, too.
  if (group::active_mutant == group::Mutant::kTwoMovesAtOnce) raft::active_mutant = raft::Mutant::kChangesOverlap;
  if (group::active_mutant == group::Mutant::kReplicaIdReused) raft::active_mutant = raft::Mutant::kIdsUnchecked;
  if (m->layer == "state") metadata::state::active_mutant = static_cast<metadata::state::Mutant>(m->number);
  if (m->layer == "backing") blobs::active_mutant = static_cast<blobs::Mutant>(m->number);
}

const NamedMutant* find_mutant(std::string_view name) {
  for (const NamedMutant& m : all_mutants())
    if (m.name == name) return &m;
  return nullptr;
}

}  // namespace kraken::sim::whole
