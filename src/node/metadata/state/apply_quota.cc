// What quotas need beyond the repositories' counts: who pays for unreferenced blobs, what a repository may still add at
// its quota, and the release of an index's platforms.

#include "src/node/metadata/state/applier.h"
#include "src/node/metadata/state/upkeep_reads.h"

namespace kraken::metadata::state {

void Applier::charge(const Digest& digest, const Repository& repository, std::uint64_t bytes) {
  discharge(digest);
  put(kGarbage, {digest}, GarbageRow{repository, bytes});
  update_count(kGarbageSums, {repository}, [&](GarbageSumRow& sum) { sum = {sum.blobs + 1, sum.bytes + bytes}; });
}

std::optional<GarbageRow> Applier::discharge(const Digest& digest) {
  auto row = get(kGarbage, {digest});
  if (!row) return row;
  erase(kGarbage, {digest});
  update_count(kGarbageSums, {row->repository},
               [&](GarbageSumRow& sum) { sum = {sum.blobs - 1, sum.bytes - row->bytes}; });
  return row;
}

void Applier::on(const Disown& command) {
  if (has_refs(command.digest)) return refuse(Refusal::kReferenced);
  const std::vector<BlobUser> all = users(command.digest);
  const auto other =
      std::ranges::find_if(all, [&](const BlobUser& user) { return user.repository != command.repository; });
  if (other == all.end()) return refuse(Refusal::kLastHolder);
  erase_if_present(kMembers, {command.digest, command.repository});
  if (const auto row = get(kGarbage, {command.digest}); row && row->repository == command.repository)
    charge(command.digest, other->repository, row->bytes);
}

void Applier::on(const ReleaseUpload& command) {
  const auto charged = get(kGarbage, {command.digest});
  if (!charged || charged->repository != command.repository) return refuse(Refusal::kNoRecord);
  if (!readable(UpkeepReads(rows_, at_.now).is_kept_upload(command.digest))) return refuse(Refusal::kWrongState);
  plan_collection(command.digest, command.hold);
}

void Applier::record_admission(const PutManifest& command, std::uint64_t bytes) {
  if (command.admission == Admission::kUnrecorded) return;
  const AllowanceRow before = get(kAllowances, {command.repository}).value_or(AllowanceRow());
  AllowanceRow row = before;
  const UpkeepReads reads(rows_, at_.now);
  std::erase_if(row.parts, [&](const OpenPart& part) { return !readable(reads.is_open(command.repository, part)); });
  if (command.admission == Admission::kWithin) row.excess_bytes = 0;
  if (command.admission == Admission::kExcess) row.excess_bytes += bytes;
  if (command.admission == Admission::kPart) row.parts.push_back({command.manifest, bytes, at_.now});
  if (row.parts.size() > kOpenPartsMax) row.parts.erase(row.parts.begin());
  if (row != before) update_count(kAllowances, {command.repository}, [&](AllowanceRow& stored) { stored = row; });
}

void Applier::on(const EndAllowance& command) {
  if (!get(kAllowances, {command.repository})) return;
  update_count(kAllowances, {command.repository}, [&](AllowanceRow& row) {
    std::erase_if(row.parts, [&](const OpenPart& part) { return std::ranges::contains(command.parts, part.manifest); });
  });
}

void Applier::release_listed(const DeleteManifest& command, const ManifestRow& index) {
  const Outcome outcome = out_;
  DeleteManifest part = command;
  part.only_untagged = true;
  part.only = {.tags = {}, .is_detached = true};
  std::vector<Digest> left = index.references;
  // An attestation is free only once the platform that is its subject has gone.
  for (int pass = 0; pass < 2; ++pass) {
    std::erase_if(left, [&](const Digest& manifest) {
      out_ = outcome;
      part.manifest = manifest;
      if (!has_manifest(command.repository, manifest)) return true;
      const auto earlier = std::ssize(released_);
      on(part);
      if (!out_.done()) return false;
      released_.insert(released_.begin() + earlier, manifest);
      put(kReleased, {command.repository, manifest}, GoneRow{at_.now});
      return true;
    });
  }
  out_ = outcome;
}

}  // namespace kraken::metadata::state
