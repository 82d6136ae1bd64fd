#include "agent/fetch/copy/unpack.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <format>

#include "agent/fetch/copy/packer.h"
#include "init/archive/entries.h"
#include "init/sys/kernel/descriptor_io.h"

namespace steppe::copy {
namespace {

using archive::TarEntry;
using kernel::FileType;

constexpr archive::Limits kLimits{.bytes = Bytes::gib(1024), .files = 1'000'000};

class DescriptorSource final : public archive::ByteSource {
 public:
  explicit DescriptorSource(int fd) : fd_(fd) {}
  Result<size_t> read(ByteSpan into) override { return kernel::read_now(fd_, into); }

 private:
  int fd_;
};

class PlaceSink final : public archive::TarSink {
 public:
  explicit PlaceSink(const Place& place) : tree_(place.directory), top_(place.name) {}

  Result<> begin(const TarEntry& entry) override {
    if (!(entry.name + "/").starts_with(std::string(Packer::kTop) + "/"))
      return {Code::kDenied, std::format("the archive's entry {} is not below {}", entry.name, Packer::kTop)};
    path_ = top_ + entry.name.substr(Packer::kTop.size());
    if (path_.starts_with("./")) path_.erase(0, 2);

    // A link at the top would be followed by the next copy to the same destination.
    if (entry.type == '2' && entry.name != Packer::kTop) return make_link(entry);
    if (entry.type == '5') return make_directory(entry);
    if (entry.type == '0') return make_file(entry);
    return {Code::kInvalid, path_ + " is neither a file nor a directory"};
  }

  Result<> data(ByteView bytes) override { return kernel::write_all(file_, path_, bytes); }

  Result<> end(const TarEntry& entry) override {
    if (!file_) return {};

    // Both fail for a writable file of another user, whose content has been copied all the same.
    const timespec times[] = {{0, UTIME_OMIT}, {entry.modified_s, 0}};
    (void)::fchmod(file_.get(), entry.mode & 0777);
    (void)::futimens(file_.get(), times);
    return file_.close();
  }

 private:
  // Whether the path exists. An error if it is of another type.
  Result<bool> exists_as(FileType type, std::string_view what) const {
    const Result<kernel::FileInfo> there = tree_.stat(path_);
    if (!there.ok() || there->type == type) return there.ok();
    return {Code::kExists, std::format("{}/{} exists and is not a {}", tree_.name(), path_, what)};
  }

  Result<> make_directory(const TarEntry& entry) {
    STEPPE_TRY(const bool exists, exists_as(FileType::kDirectory, "directory"));
    return exists ? Result<>() : tree_.make_directories(path_, (entry.mode & 0777) | 0700);
  }

  Result<> make_link(const TarEntry& entry) {
    STEPPE_TRY(const bool exists, exists_as(FileType::kSymlink, "link"));
    if (exists) STEPPE_TRY_VOID(tree_.remove_tree(path_));
    return tree_.symlink(entry.link, path_);
  }

  // In place, because a file of a container may be a mount point.
  Result<> make_file(const TarEntry& entry) {
    STEPPE_TRY_VOID(exists_as(FileType::kFile, "file"));
    STEPPE_TRY(file_, tree_.open(path_, O_WRONLY | O_CREAT | O_TRUNC | O_NONBLOCK, entry.mode & 0777));
    return {};
  }

  const kernel::Beneath& tree_;
  const std::string& top_;
  std::string path_;
  kernel::Fd file_;
};

}  // namespace

Result<> unpack(int input, const Place& destination) {
  DescriptorSource source(input);
  PlaceSink sink(destination);
  return archive::read_tar(source, sink, kLimits);
}

}  // namespace steppe::copy
