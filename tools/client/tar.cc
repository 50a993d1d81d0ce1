#include "tools/client/tar.h"

#include <archive.h>
#include <archive_entry.h>
#include <zlib.h>

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <memory>
#include <vector>

namespace kraken::client {
namespace {

using TarHandle = std::unique_ptr<archive, decltype(&archive_free)>;

Result<> check_tar(archive* handle, la_ssize_t status) {
  if (status >= ARCHIVE_OK) return {};
  const char* const message = archive_error_string(handle);
  const std::string_view cause = message != nullptr ? message : "it is truncated or corrupt";
  // libarchive uses these numbers for faults in the archive. Others are those of a system call.
  if (const int number = archive_errno(handle); number > 0 && number != EILSEQ && number != EINVAL)
    return fail_errno(number, cause);
  return fail(Code::kInvalidArgument, "{}", cause);
}

/// This is the file that libarchive reads. libarchive's own gzip filter ignores the checksum, so a flipped bit could
/// become part of a pushed layer. zlib verifies it, and passes on unchanged any file that is not in the gzip format.
struct TarSource {
  std::unique_ptr<gzFile_s, decltype(&gzclose)> file;
  std::vector<char> buffer = std::vector<char>(std::size_t{1} << 20);
  int status = Z_OK;

  static la_ssize_t read(archive* reader, void* source, const void** bytes) {
    auto& self = *static_cast<TarSource*>(source);
    const int count = gzread(self.file.get(), self.buffer.data(), static_cast<unsigned>(self.buffer.size()));
    *bytes = self.buffer.data();
    gzerror(self.file.get(), &self.status);
    if (self.status == Z_OK) return count;
    archive_set_error(reader, EIO, "the file cannot be read");
    return ARCHIVE_FATAL;
  }
};

/// Returns where a member belongs. As with the `tar` program, an absolute name counts from the directory.
Result<std::filesystem::path> tar_member_path(const std::filesystem::path& directory, const char* name) {
  const auto relative = std::filesystem::path(name != nullptr ? name : "").relative_path();
  if (std::ranges::contains(relative, "..")) return fail(Code::kInvalidArgument, "the name {} contains \"..\"", name);
  return (directory / relative).lexically_normal();
}

Result<> unpack_tar_member(archive* reader, archive_entry* member, archive* disk,
                           const std::filesystem::path& directory) {
  KR_TRY(const auto path, tar_member_path(directory, archive_entry_pathname(member)));
  const bool is_directory = S_ISDIR(archive_entry_mode(member)) && archive_entry_hardlink(member) == nullptr;
  if (path == directory / "") {
    // libarchive would otherwise replace the directory itself, for example with a link to another one.
    if (is_directory) return {};
    return fail(Code::kInvalidArgument, "its member \".\" is not a directory");
  }
  archive_entry_copy_pathname(member, path.c_str());
  if (const char* const original = archive_entry_hardlink(member)) {
    KR_TRY(const auto original_path, tar_member_path(directory, original));
    if (original_path == path) return {};  // how GNU tar stores a file that it was given twice
    archive_entry_copy_hardlink(member, original_path.c_str());
    // If a hard link comes with data, libarchive sets its permissions, and follows a symbolic link to do so.
    archive_entry_set_size(member, 0);
  }
  // The archive's own permissions could keep us from reading the files, or from removing them afterwards.
  archive_entry_set_perm(member, is_directory ? 0700 : 0600);
  return check_tar(reader, archive_read_extract2(reader, member, disk));
}

/// Reads from a second handle, which decompresses. With a single one, libarchive would stop at the end-of-archive
/// marker, and never reach the checksum at the end of a compressed file.
struct DecompressedTar {
  const TarHandle handle{archive_read_new(), archive_free};
  Result<> result = {};

  Result<> open(TarSource& source) {
    // archive_read_support_filter_all would add filters that start programs. Each of these returns a warning, which we
    // take for an error, if libarchive was built so that it needs a program.
    for (const auto support :
         {archive_read_support_filter_zstd, archive_read_support_filter_xz, archive_read_support_filter_bzip2,
          archive_read_support_filter_lzip, archive_read_support_filter_lzma, archive_read_support_filter_compress,
          archive_read_support_format_raw})
      KR_CHECK(check_tar(handle.get(), support(handle.get())));
    KR_CHECK(check_tar(handle.get(), archive_read_open(handle.get(), &source, nullptr, TarSource::read, nullptr)));
    archive_entry* whole = nullptr;
    return check_tar(handle.get(), archive_read_next_header(handle.get(), &whole));
  }

  static la_ssize_t read(archive*, void* decompressed, const void** bytes) {
    auto& self = *static_cast<DecompressedTar*>(decompressed);
    std::size_t count = 0;
    la_int64_t offset = 0;
    if (self.result)
      self.result = check_tar(self.handle.get(), archive_read_data_block(self.handle.get(), bytes, &count, &offset));
    return self.result ? static_cast<la_ssize_t>(count) : ARCHIVE_FATAL;
  }
};

Result<> unpack_tar_members(DecompressedTar& tar, const std::filesystem::path& directory) {
  const TarHandle reader(archive_read_new(), archive_free);
  KR_CHECK(check_tar(reader.get(), archive_read_support_format_tar(reader.get())));
  KR_CHECK(check_tar(reader.get(), archive_read_open(reader.get(), &tar, nullptr, DecompressedTar::read, nullptr)));

  const TarHandle disk(archive_write_disk_new(), archive_free);
  archive_write_disk_set_options(disk.get(), ARCHIVE_EXTRACT_SECURE_SYMLINKS);
  for (;;) {
    archive_entry* member = nullptr;
    const int status = archive_read_next_header(reader.get(), &member);
    if (status == ARCHIVE_EOF) break;
    // libarchive warns that the C locale cannot express a name that is not ASCII. It then keeps the name's bytes, which
    // is what we want.
    if (status != ARCHIVE_WARN || archive_errno(reader.get()) != EILSEQ) KR_CHECK(check_tar(reader.get(), status));
    KR_CHECK(unpack_tar_member(reader.get(), member, disk.get(), directory));
  }
  // libarchive accepts a file that was cut between two members. In that case, nothing follows the last member.
  if (archive_filter_bytes(reader.get(), 0) == archive_read_header_position(reader.get()))
    return fail(Code::kInvalidArgument, "it is truncated");
  return check_tar(disk.get(), archive_write_close(disk.get()));
}

Result<> unpack_tar_source(TarSource& source, const std::filesystem::path& directory) {
  DecompressedTar tar;
  KR_CHECK(tar.open(source));
  Result<> unpacked = unpack_tar_members(tar, directory);
  const void* rest = nullptr;
  while (unpacked && DecompressedTar::read(nullptr, &tar, &rest) > 0) continue;
  return tar.result ? unpacked : tar.result;
}

}  // namespace

Result<> unpack_tar(const std::filesystem::path& tar, const std::filesystem::path& directory) {
  // libarchive refuses to write through any symbolic link, including one that leads to the directory.
  std::error_code error;
  const std::filesystem::path resolved = std::filesystem::canonical(directory, error);
  if (error) return fail_errno(error.value(), "open " + directory.string());
  TarSource source{.file = {gzopen(tar.c_str(), "rbe"), gzclose}};
  if (!source.file) return fail_errno(errno, "open");
  Result<> unpacked = unpack_tar_source(source, resolved);
  // libarchive replaces the message of a failed read with a guess of its own.
  if (source.status == Z_OK) return unpacked;
  return fail(source.status == Z_ERRNO ? Code::kIo : Code::kInvalidArgument, "{}", gzerror(source.file.get(), nullptr));
}

Result<std::string> pack_tar(const std::map<std::string, std::string>& files) {
  std::string tar;
  const auto append = [](archive*, void* out, const void* bytes, std::size_t count) {
    static_cast<std::string*>(out)->append(static_cast<const char*>(bytes), count);
    return static_cast<la_ssize_t>(count);
  };
  const TarHandle writer(archive_write_new(), archive_free);
  // GNU's format stores names of any length as they are, whereas pax would convert them from the locale.
  KR_CHECK(check_tar(writer.get(), archive_write_set_format_gnutar(writer.get())));
  KR_CHECK(check_tar(writer.get(), archive_write_open(writer.get(), &tar, nullptr, append, nullptr)));
  for (const auto& [name, content] : files) {
    const std::unique_ptr<archive_entry, decltype(&archive_entry_free)> member(archive_entry_new(), archive_entry_free);
    archive_entry_copy_pathname(member.get(), name.c_str());
    archive_entry_set_mode(member.get(), S_IFREG | 0600);
    archive_entry_set_size(member.get(), std::ssize(content));
    archive_entry_set_mtime(member.get(), std::time(nullptr), 0);
    KR_CHECK(check_tar(writer.get(), archive_write_header(writer.get(), member.get())));
    KR_CHECK(check_tar(writer.get(), archive_write_data(writer.get(), content.data(), content.size())));
  }
  KR_CHECK(check_tar(writer.get(), archive_write_close(writer.get())));
  return tar;
}

}  // namespace kraken::client
