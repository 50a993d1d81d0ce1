#pragma once
// A write of a tag that carries If-Match or If-None-Match, over a store that compares and swaps revisions.

#include <functional>
#include <optional>
#include <utility>

#include "src/registry/oci/registry.h"

namespace kraken::registry {

/// Where a tag stands; nullopt: it does not exist.
using Stands = std::optional<TagValue>;

/// `read` says where the tag stands, asked only if there is a condition; `write` changes it, where `still` is given
/// only if it still stands there. Who loses to a change that left the condition true tries again. Outcome: PutOutcome
/// or RemoveOutcome.
template <class Outcome>
net::Task<Outcome> write_if(Precondition precondition, std::function<net::Task<Stands>()> read,
                            std::function<net::Task<Outcome>(const Stands* still)> write) {
  constexpr int kTriesMax = 16;
  if (!precondition.any()) co_return co_await write(nullptr);
  KR_CO_TRY(Stands stands, co_await read());
  for (int tries = 0; tries < kTriesMax; ++tries) {
    if (!precondition.holds(stands)) co_return Outcome::lost_to(std::move(stands));
    KR_CO_TRY(Outcome outcome, co_await write(&stands));
    if (!outcome.lost()) co_return outcome;
    stands = std::move(outcome.winner);
  }
  co_return fail(Code::kOverloaded, "the tag changed {} times during this conditional write", kTriesMax);
}

}  // namespace kraken::registry
