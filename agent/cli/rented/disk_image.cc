#include "agent/cli/rented/disk_image.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <format>

#include "init/archive/byte_source.h"
#include "init/base/text.h"
#include "init/machine/layout.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/descriptor_io.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/process.h"

namespace steppe::rented {
namespace {

constexpr uint64_t kEspOffset = machine::kAlignMib << 20;
constexpr Bytes kMaxDiskImage = Bytes::gib(16), kMaxEspFile = Bytes::gib(2);

class FileSource final : public archive::ByteSource {
 public:
  explicit FileSource(const kernel::Fd& file) : file_(file) {}
  Result<size_t> read(ByteSpan into) override { return kernel::read_now(file_.get(), into); }

 private:
  const kernel::Fd& file_;
};

class FirstPartition final : public fat::Device {
 public:
  FirstPartition(kernel::Fd file, uint64_t file_bytes) : file_(std::move(file)), file_bytes_(file_bytes) {}

  uint64_t size() const override { return file_bytes_ - std::min(file_bytes_, kEspOffset); }
  Result<> write(uint64_t, ByteView) override { return {Code::kDenied, "the disk image is read-only"}; }
  Result<> sync() override { return {}; }

  Result<> read(uint64_t offset, ByteSpan into) override {
    const ssize_t count = ::pread(file_.get(), into.data(), into.size(), static_cast<off_t>(kEspOffset + offset));
    if (count < 0) return Error::from_errno(errno, "read the disk image");
    if (count != std::ssize(into)) return {Code::kCorrupt, "the disk image is cut short"};
    return {};
  }

 private:
  kernel::Fd file_;
  uint64_t file_bytes_;
};

Result<kernel::Fd> unpack(kernel::Fd file) {
  std::string start(8, '\0');
  if (::pread(file.get(), start.data(), start.size(), 0) < 0) return Error::from_errno(errno, "read");
  const archive::Compression compression = archive::detect_compression(start);
  if (compression == archive::Compression::kNone) return file;

  FileSource packed(file);
  const std::unique_ptr<archive::ByteSource> source = archive::decompress(packed, compression);
  STEPPE_TRY(kernel::Fd memory, kernel::memory_file("disk-image"));
  const std::vector<std::byte> zeros(64 << 10);
  std::vector<std::byte> piece(zeros.size());

  for (off_t size = 0; std::cmp_less_equal(size, kMaxDiskImage.count);) {
    STEPPE_TRY(const size_t count, source->read(piece));
    if (count == 0 && ::ftruncate(memory.get(), size) != 0) return Error::from_errno(errno, "unpack");
    if (count == 0) return memory;

    const bool is_hole = std::memcmp(piece.data(), zeros.data(), count) == 0;
    if (!is_hole && std::cmp_not_equal(::pwrite(memory.get(), piece.data(), count, size), count))
      return Error(Code::kExhausted, "there is not enough memory to unpack it");
    size += static_cast<off_t>(count);
  }
  return Error(Code::kExhausted, "it is too large for a disk image");
}

}  // namespace

Result<DiskImage> DiskImage::open(const std::string& path) {
  STEPPE_TRY(kernel::Fd given, kernel::open_host(path, O_RDONLY));
  STEPPE_TRY(kernel::Fd file, unpack(std::move(given)).wrap(path));
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(file, path));

  auto partition = std::make_unique<FirstPartition>(std::move(file), info.size.count);
  STEPPE_TRY(const fat::Volume volume,
             fat::Volume::open(*partition).wrap(path + " is no disk image, such as a release's .img.xz or .raw"));
  return DiskImage(std::move(partition), volume);
}

Result<std::string> DiskImage::read(std::string_view path) {
  const size_t slash = path.rfind('/');
  STEPPE_TRY(const std::vector<fat::VolumeName> files, volume_.list(path.substr(0, slash)));
  for (const fat::VolumeName& file : files) {
    if (equals_ignoring_case(file.name, path.substr(slash + 1))) return volume_.read(file, kMaxEspFile);
  }
  return Error(Code::kNotFound, std::format("the disk image has no {}", path));
}

Result<std::string> DiskImage::read_os_image() {
  STEPPE_TRY(std::vector<fat::VolumeName> files, volume_.list(machine::kImageDirectory));
  std::erase_if(files, [](const fat::VolumeName& file) { return !file.name.ends_with(".efi"); });
  if (files.size() != 1) return Error(Code::kInvalid, std::format("it has {} OS images instead of one", files.size()));
  return volume_.read(files.front(), kMaxEspFile);
}

// The builder leaves this archive uncompressed. In cpio's format "newc", a header has the file's size in hexadecimal,
// and is followed by the name and the content.
Result<std::string_view> find_root_file_system(std::string_view initrd) {
  constexpr std::string_view kNameAndMagic("root.sqfs\0hsqs", 14);
  constexpr size_t kHeaderBytes = 110, kSizeOffset = 54, kSizeDigits = 8, kNameBytes = 10;

  const size_t name = initrd.find(kNameAndMagic, kHeaderBytes);
  if (name == std::string_view::npos) return Error(Code::kCorrupt, "the image has no root file system");

  const char* digits = initrd.data() + name - kHeaderBytes + kSizeOffset;
  size_t size = 0;
  std::from_chars(digits, digits + kSizeDigits, size, 16);
  const std::string_view root = initrd.substr(name + kNameBytes, size);
  if (size == 0 || root.size() != size) return Error(Code::kCorrupt, "the image's root file system is cut short");
  return root;
}

}  // namespace steppe::rented
