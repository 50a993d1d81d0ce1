#pragma once
// Fills a struct with sample values. Every field gets a different value, so swapping two fields in the codec changes
// the bytes. Booleans cannot all differ; each is false in one sample of its own.

#include <concepts>
#include <optional>
#include <string>
#include <vector>

#include "src/node/metadata/state/commands.h"
#include "src/node/metadata/state/outcome.h"

namespace kraken::metadata::state::samples {

/// Specialized by KR_SAMPLE.
template <class T>
struct Sample;

/// Marks a field that a later encoding of the type appended.
template <class T>
struct Later {
  T& field;
};

struct SampleOptions {
  int later_fields = 0;  // how many Later fields to fill
  int false_flag = 0;    // which boolean is false, counting from 1
  bool empty = false;    // leaves strings, names, lists, optionals and enums at their defaults
};

class Sampler {
 public:
  explicit Sampler(SampleOptions options) : options_(options) {}

  int flags_seen() const { return flags_; }
  int later_fields_seen() const { return later_fields_; }

  void fill_each(auto&&... fields) { (fill(fields), ...); }

 private:
  void fill(bool& value) { value = ++flags_ != options_.false_flag; }
  template <std::unsigned_integral T>
  void fill(T& value) {
    value = static_cast<T>(next());
  }
  void fill(Duration& value) { value = Duration(next()); }
  void fill(Digest& value) { value = Digest::from_raw(raw(32)).value(); }
  void fill(StoreId& value) { value = StoreId::from_raw(raw(16)).value(); }
  template <class Tag>
  void fill(Bytes20<Tag>& value) {
    value = Bytes20<Tag>::from_raw(raw(20)).value();
  }
  void fill(std::string& value) { set(value, text("s")); }
  void fill(Repository& value) { set(value, Repository::parse(text("r")).value()); }
  void fill(TagName& value) { set(value, TagName::parse(text("t")).value()); }
  void fill(BlobState& value) { set(value, BlobState::kCondemned); }
  void fill(Origin& value) { set(value, Origin::kAdopted); }
  void fill(TagAction& value) { set(value, TagAction::kRevert); }
  void fill(Leftover& value) { set(value, Leftover::kMember); }
  void fill(Admission& value) { set(value, Admission::kPart); }
  void fill(WalkStage& value) { set(value, WalkStage::kBlobs); }
  void fill(TaskKind& value) { set(value, TaskKind::kReplicateTag); }
  void fill(Expectation::Kind& value) { set(value, Expectation::Kind::kRevision); }
  void fill(Refusal& value) { set(value, Refusal::kTaskClaimed); }
  template <class T>
  void fill(std::optional<T>& value) {
    if (!options_.empty) fill(value.emplace());
  }
  template <class T>
  void fill(std::vector<T>& values) {
    if (options_.empty) return;
    values = std::vector<T>(2);
    for (T& value : values) fill(value);
  }
  template <class T>
  void fill(Later<T>& later) {
    if (++later_fields_ <= options_.later_fields) fill(later.field);
  }
  template <class T>
  void fill(T& value) {
    if constexpr (requires { Sample<T>::kName; })
      Sample<T>::fill(*this, value);
    else
      static_assert(false, "this type has no golden bytes; add a KR_SAMPLE line to metadata_samples.h");
  }

  template <class T>
  void set(T& field, const T& value) const {
    if (!options_.empty) field = value;
  }
  int next() { return ++counter_; }
  std::string raw(std::size_t size) { return std::string(size - 1, static_cast<char>(next())) + '\xff'; }
  std::string text(const char* prefix) { return prefix + std::to_string(next()); }

  SampleOptions options_;
  int counter_ = 0x20;  // above every enum, boolean and list length in a sample
  int flags_ = 0;
  int later_fields_ = 0;
};

#define KR_SAMPLE(Type, ...)                                                                         \
  template <>                                                                                        \
  struct Sample<Type> {                                                                              \
    static constexpr const char* kName = #Type;                                                      \
    static void fill(Sampler& sampler, [[maybe_unused]] Type& s) { sampler.fill_each(__VA_ARGS__); } \
  }

}  // namespace kraken::metadata::state::samples
