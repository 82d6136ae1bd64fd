#include "agent/fetch/partial_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <format>

#include "init/base/text.h"
#include "init/sys/bulk/pacer.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::client {
namespace {

// A mark has this line, the length and the version. It fits one sector, so a power cut does not tear it.
constexpr std::string_view kMarkHead = "steppe partial download 1";
constexpr size_t kLongestSourceVersion = 400, kLargestMark = 512;
constexpr Bytes kFastPeriod = Bytes::mib(16), kMaxUnsaved = Bytes::mib(256);

}  // namespace

PartialFile::PartialFile(const Clock& clock, kernel::Fd data, kernel::Fd mark)
    : clock_(&clock), data_(std::move(data)), mark_(std::move(mark)), period_began_(clock.now()) {}

Result<PartialFile> PartialFile::open(const Clock& clock, kernel::Fd data, kernel::Fd mark) {
  PartialFile file(clock, std::move(data), std::move(mark));
  if (file.mark_) file.read_mark();

  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(file.data_, "the download"));
  STEPPE_TRY_VOID(info.size.count < file.size_ ? file.start_over("") : file.cut_to_size());
  return file;
}

Result<PartialFile> PartialFile::inherited(const Clock& clock) {
  if (::fcntl(kPartialMarkFd, F_GETFD) < 0) return Error(Code::kNotFound, "this download is not kept");
  return open(clock, kernel::Fd(kPartialDataFd), kernel::Fd(kPartialMarkFd));
}

void PartialFile::read_mark() {
  std::string text(kLargestMark, '\0');
  text.resize(kernel::read_at(mark_, 0, std::as_writable_bytes(std::span(text))).value_or(0));

  const std::vector<std::string_view> lines = split(text, '\n');
  if (lines.size() < 4 || lines[0] != kMarkHead || lines[2].empty()) return;
  size_ = saved_ = parse_uint(lines[1]).value_or(0);
  version_ = lines[2];
}

Result<> PartialFile::cut_to_size() {
  const auto size = static_cast<off_t>(size_);
  if (::ftruncate(data_.get(), size) == 0 && ::lseek(data_.get(), size, SEEK_SET) == size) return {};
  return Error::from_errno(errno, "truncate the download");
}

// The old mark must be gone from the disk before other bytes take the place of those that it vouches for.
Result<> PartialFile::start_over(std::string version) {
  if (saved_ > 0 && (::ftruncate(mark_.get(), 0) != 0 || ::fsync(mark_.get()) != 0))
    return Error::from_errno(errno, "drop the partial download");

  size_ = saved_ = 0;
  version_ = std::move(version);
  if (version_.size() > kLongestSourceVersion || version_.find_first_of("\r\n") != std::string::npos) version_.clear();
  return cut_to_size();
}

Result<> PartialFile::append(ByteView bytes) {
  // A slow download is synced in each period. The first period of a fast one may be dropped before it is written.
  const auto write = fast_ ? bulk::write : kernel::write_all;
  STEPPE_TRY_VOID(untimed([&] { return write(data_, "the download", bytes); }));
  size_ += bytes.size();
  period_bytes_ += bytes.size();
  if (period_bytes_ < kFastPeriod.count && clock_->now() - period_began_ < kSavePeriod) return {};

  fast_ = std::exchange(period_bytes_, 0) >= kFastPeriod.count;
  const Result<> saved = fast_ && size_ - saved_ < kMaxUnsaved.count ? Result<>() : save();
  period_began_ = clock_->now();
  return saved;
}

Result<> PartialFile::untimed(const std::function<Result<>()>& work) {
  const MonoTime began = clock_->now();
  Result<> done = work();
  period_began_ = period_began_ + (clock_->now() - began);
  return done;
}

Result<> PartialFile::drop_unsaved() {
  size_ = saved_;
  return cut_to_size();
}

Result<> PartialFile::save() {
  if (!mark_ || version_.empty() || size_ == saved_) return {};

  const std::string text = std::format("{}\n{}\n{}\n", kMarkHead, size_, version_);
  STEPPE_TRY_VOID(bulk::write_out(data_, "the download", saved_, size_ - saved_));
  saved_ = size_;
  if (::fdatasync(data_.get()) != 0 || ::pwrite(mark_.get(), text.data(), text.size(), 0) != std::ssize(text) ||
      ::fsync(mark_.get()) != 0)
    return Error::from_errno(errno, "save the partial download");
  return {};
}

Result<> PartialFile::replay(const std::function<Result<>(ByteView)>& take) const {
  std::vector<std::byte> piece(64 << 10);
  for (uint64_t at = 0; at < size_;) {
    STEPPE_TRY(const size_t count, kernel::read_at(data_, at, piece));
    if (count == 0) return {Code::kCorrupt, "the partial download has shrunk"};

    STEPPE_TRY_VOID(take({piece.data(), count}));
    at += count;
  }
  return {};
}

}  // namespace steppe::client
