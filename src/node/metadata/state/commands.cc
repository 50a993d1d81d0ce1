#include "src/node/metadata/state/commands.h"

#include <algorithm>

#include "src/node/metadata/state/codec.h"

namespace kraken::metadata::state {
namespace {

constexpr const auto& kTypes = codec::kTypes<Command>;

// Released binaries give these numbers another meaning.
static_assert(std::ranges::none_of(kTypes, [](const codec::Type& one) { return one.type == 4 || one.type == 8 || one.type == 9; }),
              "the command types 4, 8 and 9 are retired; choose another number");

}  // namespace

std::string_view name(const Command& command) { return kTypes[command.index()].name; }

std::string encode(const Command& command) { return codec::encode_variant(command); }

Result<Command> decode_command(std::string_view bytes) {
  return codec::decode_variant<Command>(bytes, "command");
}

std::string unknown_command(std::string_view bytes) {
  if (bytes.size() < 2) return {};
  const auto version = static_cast<std::uint8_t>(bytes[0]);
  const auto number = static_cast<std::uint8_t>(bytes[1]);
  const auto type = std::ranges::find(kTypes, number, &codec::Type::type);
  if (type == kTypes.end()) return fmt::format("a command of type {}", number);
  const std::uint8_t known = type->newest_version;
  if (version < codec::kVersion || version > known) return fmt::format("a command of version {}, known is {}", version, known);
  return {};
}

ShardKey shard_key(const Command& command) {
  return std::visit([](const auto& c) { return c.shard_key(); }, command);
}

const Repository* repository_of(const Command& command) {
  return std::visit(
      [](const auto& c) -> const Repository* {
        if constexpr (requires { c.pushed; })
          return c.pushed ? &c.pushed->repository : nullptr;
        else if constexpr (requires { c.repository; })
          return &c.repository;
        else
          return nullptr;
      },
      command);
}

}  // namespace kraken::metadata::state
