// Encodings: what was encoded decodes to itself, and any bytes decode to a value or an error.

#include <gtest/gtest.h>

#include "src/base/hex.h"
#include "src/base/rng.h"
#include "src/node/metadata/state/describe.h"
#include "tests/unit/src/node/metadata/state/world.h"

namespace kraken::metadata::state::test {
namespace {

// Random values of every struct, small so that each field is often empty and often not.
class Some {
 public:
  explicit Some(std::uint64_t seed) : rng_(seed) {}
  std::uint64_t number() { return rng_.chance(0.2) ? rng_.next() : rng_.below(300); }
  bool flag() { return rng_.chance(0.5); }
  Duration time() { return Duration(rng_.below(1'000'000'000'000'000)); }
  std::string text() {
    std::string out(rng_.below(6), ' ');
    for (char& c : out) c = static_cast<char>(rng_.below(256));
    return out;
  }
  Digest digest() { return test::digest(static_cast<int>(rng_.below(5))); }
  PushId push() { return {time(), number()}; }
  Repository repository() { return Repository::parse("r" + std::to_string(rng_.below(5))).value(); }
  TagName tag() { return TagName::parse("t" + std::to_string(rng_.below(5))).value(); }
  StoreId store() { return test::store(static_cast<int>(rng_.below(9))); }
  Holder holder() { return {store(), text(), flag()}; }
  template <class F>
  auto list(F make) {
    std::vector<decltype(make())> out(rng_.below(4));
    for (auto& item : out) item = make();
    return out;
  }
  template <class F>
  auto maybe(F make) {
    std::optional<decltype(make())> out;
    if (flag()) out = make();
    return out;
  }
  std::vector<Digest> digests() {
    return list([this] { return digest(); });
  }
  std::vector<std::string> texts() {
    return list([this] { return text(); });
  }
  std::vector<TagName> tags() {
    return list([this] { return tag(); });
  }
  std::vector<Holder> holders() {
    return list([this] { return holder(); });
  }
  InfoHash infohash() { return InfoHash::from_raw(digest().raw().substr(0, 20)).value(); }
  PeerId peer_id() { return PeerId::from_raw(digest().raw().substr(0, 20)).value(); }
  std::uint16_t port() { return static_cast<std::uint16_t>(rng_.below(65536)); }
  std::uint32_t small() { return static_cast<std::uint32_t>(rng_.below(1000)); }

  BlobRow blob_row() {
    BlobRow row;
    row.state = static_cast<BlobState>(1 + rng_.below(3));
    row.size = number();
    row.generation = number();
    row.holders = holders();
    row.backends = texts();
    row.condemned_at = maybe([this] { return time(); });
    return row;
  }
  std::vector<BlobUser> users() { return list([this] { return BlobUser{repository(), flag()}; }); }
  Provenance provenance() { return flag() ? Provenance{Origin::kReplicated, number()} : Provenance{}; }
  TagRow tag_row() { return {digest(), number(), time(), flag(), provenance()}; }
  ManifestRow manifest_row() {
    return {text(), number(), digests(), maybe([this] { return digest(); }), push(), number(), time(), flag(), provenance()};
  }
  ReferrerRow referrer_row() { return {text(), number(), flag(), text(), text(), flag() ? text() : ""}; }
  MetainfoRow metainfo_row() {
    return {infohash(), number(), number(), list([this] { return small(); })};
  }
  TaskKey task_key() { return {time(), number(), small()}; }
  TaskRow task_row() {
    static constexpr std::array kKinds{
        TaskKind::kCopy,         TaskKind::kVerifyRef,    TaskKind::kWriteBackBlob,   TaskKind::kRemoveRefs,
        TaskKind::kWriteBackTag, TaskKind::kReplicateTag, TaskKind::kDeleteBackendTag};
    TaskRow row;
    row.kind = kKinds[rng_.below(kKinds.size())];
    row.digest = digest();
    row.digests = digests();
    if (flag()) row.repository = repository();
    if (flag()) row.tag = tag();
    row.manifest = digest();
    row.push = push();
    row.target = text();
    row.tag_revision = number();
    row.created = time();
    row.revision = number();
    row.failures = small();
    row.error = text();
    row.claim = maybe([this] { return Claim{text(), time()}; });
    return row;
  }
  CollectionRow collection_row() { return {maybe([this] { return task_key(); }), flag()}; }
  WalkRow walk_row() {
    return {static_cast<WalkStage>(1 + rng_.below(4)), flag() ? repository() : Repository(), maybe([this] { return digest(); })};
  }
  DeletedTagRow deleted_tag_row() { return {digest(), number(), time(), flag()}; }
  PeerRow peer_row() { return {text(), port(), flag(), time()}; }
  MetaInfo metainfo() {
    MetaInfo info;
    info.digest = digest();
    info.length = number();
    info.piece_length = number();
    info.piece_sums = list([this] { return small(); });
    return info;
  }
  PushStamp stamp() { return {number(), text()}; }
  TagVersion version() {
    return {stamp(), list([this] { return stamp(); })};
  }
  TagVersionRow version_row() { return {version(), number(), flag()}; }
  Expectation expectation() { return {static_cast<Expectation::Kind>(rng_.below(4)), number(), digest()}; }
  TagTasks tag_tasks() { return {flag(), texts()}; }
  RefName ref() { return {repository(), digest(), push()}; }
  PeerRecord peer_record() { return {infohash(), peer_id(), text(), port(), flag(), time()}; }

  Command command(std::size_t index) {
    switch (index) {
      case 0:
        return Arrive{digest(), push(), time()};
      case 1:
        return Commit{digest(), push(), number(), holders(), metainfo(), small(), maybe([this] { return text(); }),
                      time()};
      case 2:
        return Renew{digest()};
      case 3:
        return AddRef{digest(), ref()};
      case 4:
        return RemoveRef{digest(), ref()};
      case 5:
        return Verified{digest(), ref()};
      case 6:
        return DeleteBlob{digest()};
      case 7:
        return Enter{digest(), holder(), number()};
      case 8:
        return Leave{digest(), store(), number(), list([this] { return store(); })};
      case 9:
        return Lost{digest(), store(), small()};
      case 10:
        return Suspect{digest(), store()};
      case 11:
        return Backed{digest(), text()};
      case 12:
        return PutManifest{
            repository(), digest(),      push(),     text(), number(), digests(), maybe([this] { return digest(); }),
            tags(),       expectation(), tag_tasks(), tags()};
      case 13:
        return Retag{repository(), tags(), digest(), expectation(), tag_tasks(), flag(), tags()};
      case 14:
        return DeleteManifest{repository(), digest(), flag(), flag(), {maybe([this] { return tags(); }), flag(), time()}};
      case 15:
        return DeleteTag{repository(), tag(), expectation(), flag(), flag() ? time() : Duration::zero()};
      case 16:
        return ClearTombstone{repository(), maybe([this] { return tag(); }), maybe([this] { return digest(); }),
                              number()};
      case 17:
        return Tick{};
      case 18:
        return PeerBatch{list([this] { return peer_record(); })};
      case 19:
        return AddTask{task_row(), time()};
      case 20:
        return ClaimTask{task_key(), number(), text(), time()};
      case 21:
        return FinishTask{task_key(), number()};
      case 22:
        return PostponeTask{task_key(), number(), time(), text()};
      case 23:
        return PutReferrer{std::get<PutManifest>(command(12)), flag(), text(), text()};
      case 24:
        return IndexReferrers{repository()};
      case 25:
        return ArriveIn{{digest(), push(), time()}, repository(), flag()};
      case 26:
        return Mount{digest(), repository()};
      case 27:
        return DeleteIn{digest(), repository(), time(), flag()};
      case 28:
        return Collect{digest(), task_key(), number(), time(), list([this] { return text(); })};
      case 30:
        return Unbacked{digest(), text()};
      case 31:
        return NoteElsewhere{repository(), tag(), maybe([this] { return digest(); })};
      case 32:
        return StampTag{repository(), tag(), number(), stamp()};
      case 33:
        return TakeTag{repository(), tag(), maybe([this] { return digest(); }), version(), stamp(), flag(), tag_tasks(), flag()};
      case 34:
        return DeleteTagTold{std::get<DeleteTag>(command(15)), {stamp(), texts()}};
      case 35:
        return DeleteManifestTold{std::get<DeleteManifest>(command(14)), {stamp(), texts()}};
      case 36:
        return ForgetVersion{repository(), tag(), number()};
      case 37:
        return Unref{digest(), ref(), time()};
      case 38:
        return Enlist{digests(), time(), walk_row()};
      case 39:
        return PutSetting{text(), maybe([this] { return text(); }), maybe([this] { return number(); })};
      case 40:
        return NotePulled{list([this] { return PulledTag{repository(), tag()}; })};
      case 41:
        return Evict{digest(), store(), number(), users(), list([this] { return text(); })};
      case 42:
        return ExpireHistory{text(), std::chrono::hours(1)};
      case 43:
        return PutTombstone{repository(), maybe([this] { return tag(); }), digest(), {Origin::kRestored, number()}, text(), digest()};
      case 44:
        return RaiseRevisions{number()};
      case 45:
        return PrependHistory{repository(), tag(), list([this] { return TagHistoryRow{number(), digest(), number(), {TagAction::kPush, number(), text()}, time(), number(), {}}; })};
      case 46:
        return CountManifests{{{{repository(), digest()}, {}, {number()}}}, number()};
      case 47:
        return NoteManifestsPulled{{{repository(), digest()}}};
      case 48:
        return ForgetCached{repository(), digest(), time()};
      case 49:
        return RemoveLeftovers{Leftover::kAlias, time(), {text()}, flag()};
      case 50:
        return ShortenHold{digest(), time()};
      case 51:
        return Disown{digest(), repository()};
      case 52:
        return EndAllowance{repository(), {digest()}};
      case 53:
        return NoteReferrersCached{repository(), digest()};
      case 54:
        return ReleaseUpload{digest(), repository(), time()};
      case 55:
        return RecordPulls{{{{repository(), digest()}, text(), text(), 1}}, {{{repository(), digest()}, 2}}, time(), 3};
      case 56:
        return PutSettings{list([this] { return std::get<PutSetting>(command(39)); })};
      default:
        return PutAlias{digest(), digest(), maybe([this] { return NamedPush{repository(), tags(), text()}; })};
    }
  }
  Outcome outcome() {
    Outcome out;
    out.refusal = static_cast<Refusal>(rng_.below(23));
    out.detail = text();
    out.index = number();
    out.now = time();
    out.blob = maybe([this] { return blob_row(); });
    out.metainfo_differs = flag();
    out.tag = maybe([this] { return tag_row(); });
    out.task_key = maybe([this] { return task_key(); });
    out.task = maybe([this] { return task_row(); });
    out.removed = small();
    return out;
  }
  Query query(std::size_t index) {
    switch (index) {
      case 0:
        return GetTag{repository(), tag()};
      case 1:
        return ListTags{repository(), text(), small()};
      case 2:
        return ListRepositories{text(), small()};
      case 3:
        return GetManifest{repository(), digest()};
      case 4:
        return GetBlob{digest(), flag()};
      case 5:
        return GetMetainfo{digest()};
      case 6:
        return ListBlobs{maybe([this] { return digest(); }), small()};
      case 7:
        return ListTasks{flag(), maybe([] { return TaskKind::kCopy; }), maybe([this] { return task_key(); }), small()};
      case 8:
        return ListPeers{maybe([this] { return infohash(); }), maybe([this] { return infohash(); }),
                         maybe([this] { return peer_id(); }), small()};
      case 9:
        return GetTime{};
      case 10:
        return ListReferrers{repository(), digest(), maybe([this] { return digest(); }), small()};
      case 11:
        return GetBlobIn{digest(), repository(), flag()};
      case 12:
        return GetAlias{digest()};
      case 14:
        return GetElsewhere{repository(), tag()};
      case 15:
        return ListTombstones{repository(), text(), text()};
      case 16:
        return GetTagVersion{repository(), tag()};
      case 17:
        return ListUntagged{maybe([this] { return NamedManifest{repository(), digest()}; }), small(), flag()};
      case 18:
        return ListUnneeded{flag(), maybe([this] { return digest(); }), small()};
      case 19:
        return GetNeeds{digest()};
      case 20:
        return GetNames{repository(), digest()};
      case 21:
        return GetWalk{};
      case 22:
        return ListIndexes{maybe([this] { return NamedManifest{repository(), digest()}; }), small()};
      case 23:
        return ListDeletedTags{repository(), maybe([this] { return tag(); }), text()};
      case 24:
        return GetMembers{digest()};
      case 25:
        return ListSettings{text(), text()};
      case 26:
        return ListPulled{repository(), text()};
      case 27:
        return GetPurge{digest(), text()};
      case 28:
        return GetBlobUsers{digest(), repository()};
      case 29:
        return ListElsewhere{maybe([this] { return PulledTag{repository(), tag()}; })};
      case 30:
        return ListDeletedReferrers{repository(), digest(), number(), maybe([this] { return digest(); })};
      case 31:
        return GetTagHistory{repository(), tag()};
      case 32:
        return GetUsage{repository()};
      case 33:
        return ListManifests{flag(), NamedManifest{repository(), digest()}};
      case 34:
        return ListLeftovers{Leftover::kMark, time(), text()};
      case 35:
        return ListUsages{text(), repository()};
      case 36:
        return SeekManifest{{repository(), digest()}};
      case 37:
        return ListGarbage{text(), repository()};
      case 38:
        return GetShares{repository(), {digest()}};
      case 39:
        return GetReferrersCached{repository(), digest()};
      case 40:
        return ListKeptUploads{digest()};
      case 41:
        return ListHostPulls{digest(), repository(), text()};
      case 42:
        return GetLastPulls{repository(), {digest()}};
      default:
        return GetPushedTag{repository(), tag()};
    }
  }
  Answer answer(std::size_t index) {
    const AnswerBase base{time()};
    switch (index) {
      case 0:
        return TagAnswer{base, maybe([this] { return tag_row(); })};
      case 1:
        return TagsAnswer{base, flag(), list([this] { return NamedTag{tag(), tag_row()}; }), flag()};
      case 2:
        return RepositoriesAnswer{base, list([this] { return repository(); }), flag()};
      case 3:
        return ManifestAnswer{base, maybe([this] { return manifest_row(); })};
      case 4:
        return BlobAnswer{base, maybe([this] { return blob_row(); }), maybe([this] { return metainfo_row(); }),
                          list([this] { return NamedMark{push(), MarkRow{time()}}; }), flag()};
      case 5:
        return MetainfoAnswer{base, maybe([this] { return metainfo_row(); })};
      case 6:
        return BlobsAnswer{base, list([this] { return NamedBlob{digest(), blob_row()}; }), flag()};
      case 7:
        return TasksAnswer{base, list([this] { return Task{task_key(), task_row()}; }), flag(),
                           maybe([this] { return time(); })};
      case 8:
        return PeersAnswer{base, list([this] { return NamedPeer{infohash(), peer_id(), peer_row()}; }), flag()};
      case 9:
        return TimeAnswer{base};
      case 10:
        return ErrorAnswer{base, 3, text()};
      case 11:
        return ReferrersAnswer{base, list([this] { return NamedReferrer{digest(), referrer_row()}; }), flag(), flag()};
      case 12:
        return AliasAnswer{base, maybe([this] { return AliasRow{digest()}; })};
      case 14:
        return ElsewhereAnswer{base, maybe([this] { return ElsewhereRow{digest()}; })};
      case 15:
        return TagVersionAnswer{{base, maybe([this] { return tag_row(); })}, maybe([this] { return version_row(); })};
      case 16:
        return UntaggedAnswer{base, list([this] { return UntaggedManifest{{repository(), digest()}, time(), number(), flag()}; }),
                              maybe([this] { return NamedManifest{repository(), digest()}; })};
      case 17:
        return UnneededAnswer{base, list([this] { return UnneededBlob{digest(), BlobState::kLive, number(), maybe([this] { return task_key(); }), number(), maybe([this] { return time(); })}; }),
                              maybe([this] { return digest(); })};
      case 18:
        return NeedsAnswer{base, maybe([this] { return blob_row(); }), list([this] { return ref(); }), list([this] { return NamedMark{push(), MarkRow{time()}}; }),
                           list([this] { return repository(); }), maybe([this] { return collection_row(); })};
      case 19:
        return NamesAnswer{base, tags(), digests()};
      case 20:
        return WalkAnswer{base, maybe([this] { return walk_row(); })};
      case 21:
        return IndexesAnswer{base, list([this] { return NamedManifest{repository(), digest()}; }),
                             maybe([this] { return NamedManifest{repository(), digest()}; })};
      case 22:
        return DeletedTagsAnswer{base, list([this] { return DeletedTag{tag(), deleted_tag_row()}; }), flag()};
      case 23:
        return MembersAnswer{base, list([this] { return repository(); })};
      case 24:
        return SettingsAnswer{base, list([this] { return NamedSetting{text(), {text(), number()}}; }), flag()};
      case 25:
        return PulledAnswer{base, list([this] { return TagPulled{tag(), {time()}}; }), flag()};
      case 26:
        return PurgeAnswer{base, maybe([this] { return PurgeRow{task_key()}; })};
      case 27:
        return BlobUsersAnswer{base, users()};
      case 28:
        return ElsewhereTagsAnswer{base, list([this] { return PulledTag{repository(), tag()}; })};
      case 29:
        return DeletedReferrersAnswer{base, digests(), maybe([this] { return digest(); })};
      case 30:
        return TagHistoryAnswer{{base, tag_row()}, {{number(), digest(), number(), {TagAction::kSet, number(), text()}, {}, number(), {}}}};
      case 31:
        return UsageAnswer{base, {number(), number(), number()}, UpkeepRow{time(), number()}};
      case 32:
        return ManifestsAnswer{base, {{{repository(), digest()}, {}, time(), tags()}}, {}};
      case 33:
        return LeftoversAnswer{base, {{text(), text()}}, text()};
      case 34:
        return UsagesAnswer{base, {{repository(), {1, 2, 3}}}};
      case 35:
        return GarbageAnswer{base, {{repository(), {1, 2}}}};
      case 36:
        return SharesAnswer{base, {{1, 2, flag()}}, 3, 4};
      case 37:
        return ReferrersCachedAnswer{base, flag()};
      case 38:
        return KeptUploadsAnswer{base, {{digest(), repository()}}, digest()};
      case 39:
        return HostPullsAnswer{base, {{{repository(), digest()}, text(), text(), 1}}, 2};
      case 40:
        return LastPullsAnswer{base, {1, 2}};
      default:
        return PushedTagAnswer{{base, maybe([this] { return tag_row(); })}, text()};
    }
  }

 private:
  Rng rng_;
};

// Cuts at every byte and flips of every byte: a value or an error, never more bytes than there are.
template <class Decode>
void expect_total(const std::string& bytes, Decode decode) {
  for (std::size_t size = 0; size < bytes.size(); ++size) EXPECT_FALSE(decode(std::string_view(bytes).substr(0, size)));
  EXPECT_FALSE(decode(bytes + '\0'));
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    for (const int flip : {0x01, 0x80, 0xff}) {
      std::string damaged = bytes;
      damaged[at] = static_cast<char>(damaged[at] ^ flip);
      static_cast<void>(decode(damaged));
    }
  }
}

template <class T>
void expect_row(const T& table, const typename T::Row& row) {
  const std::string bytes = table.encode(row);
  const auto decoded = table.decode(bytes);
  ASSERT_TRUE(decoded) << decoded.error().to_string();
  EXPECT_EQ(*decoded, row);
  expect_total(bytes, [&](std::string_view damaged) {
    static_cast<void>(describe(table.kFamily, damaged, damaged));
    const auto read = table.decode(damaged);
    // The index of tags has rows without a value.
    if constexpr (requires { read->has_value(); }) return read && read->has_value();
    return read.has_value();
  });
}

TEST(Codec, RowsComeBackAndDamageIsAnError) {
  for (std::uint64_t seed = 0; seed < 30; ++seed) {
    Some some(seed);
    expect_row(kBlobs, some.blob_row());
    expect_row(kMarks, MarkRow{some.time()});
    expect_row(kMembers, MemberRow{some.time()});
    expect_row(kCollections, some.collection_row());
    expect_row(kWalk, some.walk_row());
    expect_row(kDeletedTags, some.deleted_tag_row());
    expect_row(kTagPulls, PulledRow{some.time()});
    expect_row(kSettings, SettingRow{some.text(), some.number()});
    expect_row(kTags, some.tag_row());
    expect_row(kManifests, some.manifest_row());
    expect_row(kReferrers, some.referrer_row());
    expect_row(kReferrersIndexed, ReferrersIndexed{some.maybe([&] { return some.digest(); })});
    expect_row(kTagsByManifest, PushedAs{some.text()});
    expect_row(kTagVersions, some.version_row());
    expect_row(kMetainfos, some.metainfo_row());
    expect_row(kAliases, AliasRow{some.digest()});
    expect_row(kElsewhere, ElsewhereRow{some.digest()});
    expect_row(kRefs, RefRow{some.maybe([&] { return some.task_key(); })});
    expect_row(kTasks, some.task_row());
    expect_row(kPeers, some.peer_row());
  }
}

TEST(Codec, CommandsComeBackAndDamageIsAnError) {
  for (std::uint64_t seed = 0; seed < 10; ++seed) {
    for (std::size_t i = 0; i < std::variant_size_v<Command>; ++i) {
      const Command command = Some(seed * 100 + i).command(i);
      ASSERT_EQ(command.index(), i);
      const std::string bytes = encode(command);
      const auto decoded = decode_command(bytes);
      ASSERT_TRUE(decoded) << name(command) << " " << decoded.error().to_string();
      EXPECT_TRUE(*decoded == command) << name(command);
      EXPECT_NE(describe_command(bytes).find(name(command)), std::string::npos);
      expect_total(bytes, [](std::string_view damaged) {
        static_cast<void>(describe_command(damaged));
        return decode_command(damaged).has_value();
      });
    }
  }
}

TEST(Codec, DamagedCommandsDoNotCrashApply) {
  for (std::uint64_t seed = 0; seed < 5; ++seed) {
    for (std::size_t i = 0; i < std::variant_size_v<Command>; ++i) {
      const std::string bytes = encode(Some(seed * 100 + i).command(i));
      World world;
      world.push_blob(digest(1), {1, 2});
      world.apply_bytes(bytes);
      for (std::size_t at = 0; at < bytes.size(); at += 3) {
        std::string damaged = bytes;
        damaged[at] = static_cast<char>(damaged[at] ^ 0xff);
        world.apply_bytes(damaged);
      }
    }
  }
}

TEST(Codec, OutcomesQueriesAndAnswersComeBackAndDamageIsAnError) {
  for (std::uint64_t seed = 0; seed < 10; ++seed) {
    const Outcome outcome = Some(seed).outcome();
    EXPECT_EQ(decode_outcome(encode(outcome)).value(), outcome);
    expect_total(encode(outcome), [](std::string_view damaged) { return decode_outcome(damaged).has_value(); });
    for (std::size_t i = 0; i < std::variant_size_v<Query>; ++i) {
      const Query query = Some(seed * 100 + i).query(i);
      ASSERT_EQ(query.index(), i);
      EXPECT_TRUE(decode_query(encode(query)).value() == query);
      expect_total(encode(query), [](std::string_view damaged) {
        World world;
        static_cast<void>(world.machine.query(world.shard, damaged, world.rows, 1s));
        return decode_query(damaged).has_value();
      });
    }
    for (std::size_t i = 0; i < std::variant_size_v<Answer>; ++i) {
      const Answer answer = Some(seed * 100 + i).answer(i);
      ASSERT_EQ(answer.index(), i);
      EXPECT_TRUE(decode_answer(encode(answer)).value() == answer);
      expect_total(encode(answer), [](std::string_view damaged) { return decode_answer(damaged).has_value(); });
    }
  }
}

TEST(Codec, ACountThatCannotBeReservesNothing) {
  // A blob row whose list of holders claims 2^32 - 1 items.
  const std::string bytes = from_hex(
                                "01"
                                "02"
                                "0000000000000008"
                                "0000000000000001"
                                "ffffffff")
                                .value();
  const auto row = kBlobs.decode(bytes);
  ASSERT_FALSE(row);
  EXPECT_EQ(row.error().code, Code::kCorrupt);
}

TEST(Codec, AVersionOfTheFutureIsUnsupported) {
  std::string row = kTags.encode(TagRow{});
  row[0] = 2;
  EXPECT_EQ(kTags.decode(row).error().code, Code::kUnsupported);
  std::string command = encode(Command(Tick{}));
  command[0] = 2;
  EXPECT_EQ(decode_command(command).error().code, Code::kUnsupported);
}

// What a replica does not know stops it; what is malformed otherwise has an outcome that every release gives.
TEST(Codec, CommandsOfTheFutureAreToldFromMalformedOnes) {
  const std::string tick = encode(Command(Tick()));
  for (const std::string& known : {std::string(), std::string("\1"), tick, tick + "x", encode(Command(Renew())), std::string("\1\3short")})
    EXPECT_EQ(unknown_command(known), "");
  EXPECT_EQ(unknown_command("\1\x63 and whatever it needs"), "a command of type 99");
  for (const char retired : {'\4', '\10', '\11'}) EXPECT_NE(unknown_command(std::string{'\1', retired}), "");
  EXPECT_EQ(unknown_command("\2" + tick.substr(1)), "a command of version 2, known is 1");
  EXPECT_EQ(unknown_command("\6" + encode(Command(Retag())).substr(1)), "a command of version 6, known is 5");
}

TEST(Codec, RowsAndCommandsHaveTheseBytes) {
  const Digest of = Digest::parse("sha256:" + std::string(62, 'a') + "01").value();
  const std::string of_hex = std::string(62, 'a') + "01";
  EXPECT_EQ(to_hex(kTags.encode(TagRow{of, 12, 3s, false})), "01" + of_hex +
                                                           "000000000000000c"
                                                           "00000000b2d05e00"
                                                           "00");
  BlobRow blob;
  blob.state = BlobState::kLive;
  blob.size = 8;
  blob.generation = 5;
  blob.holders = {{store(1), "o1", false}};
  EXPECT_EQ(to_hex(kBlobs.encode(blob)),
            "01"
            "02"
            "0000000000000008"
            "0000000000000005"
            "00000001"
            "00000000000000000000000000000001"
            "00000002"
            "6f31"
            "00"
            "00000000"
            "00");
  EXPECT_EQ(to_hex(encode(Command(Tick{}))), "0140");
  EXPECT_EQ(to_hex(encode(Command(Renew{of}))), "0103" + of_hex);
}

TEST(Describe, ShowsKeysAndValuesAsLines) {
  World world;
  world.push_blob(digest(1), {1, 2});
  world.push_blob(digest(2), {1});
  world.push_manifest(digest(2), {digest(1)});
  world.apply(PeerBatch{{Some(1).peer_record()}});
  int lines = 0;
  for (std::size_t i = 0; i < kv::kFamilies; ++i) {
    for (const auto& [key, value] : world.rows.rows(kv::family_at(i))) {
      const Described line = describe(kv::family_at(i), key, value);
      EXPECT_EQ(line.key.find("key="), std::string::npos) << line.key;
      EXPECT_EQ(line.value.find("unreadable"), std::string::npos) << line.value;
      ++lines;
    }
  }
  EXPECT_GT(lines, 10);
  const std::string key = kTags.key(world.shard, {repository(), tag()});
  const Described line = describe(kv::Family::kTag, key, kTags.encode(TagRow{digest(2), 12, 3s, false}));
  EXPECT_EQ(line.key, "tag shard=1 library/app:v1");
  EXPECT_EQ(line.value, "digest=" + digest(2).str() + " revision=12 time=3.000s");
}

}  // namespace
}  // namespace kraken::metadata::state::test
