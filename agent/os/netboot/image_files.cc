#include "agent/os/netboot/image_files.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/machine/kernel_arguments.h"
#include "init/upgrade/verify/pe.h"

namespace steppe::netboot {
namespace {

constexpr Duration kKeptLoaded = std::chrono::minutes(1);

class LoadedBytes final : public verify::ImageBytes {
 public:
  explicit LoadedBytes(std::shared_ptr<const std::string> bytes) : bytes_(std::move(bytes)) {}
  uint64_t size() const override { return bytes_->size(); }
  Result<> read(uint64_t offset, ByteSpan into) override {
    std::ranges::copy(as_bytes(*bytes_).subspan(offset, into.size()), into.begin());
    return {};
  }

 private:
  std::shared_ptr<const std::string> bytes_;
};

Result<std::string> kernel_arguments_in(std::shared_ptr<const std::string> file) {
  LoadedBytes bytes(std::move(file));
  STEPPE_TRY(const verify::PeImage program, verify::read_pe(bytes));
  const verify::PeSection* section = program.find(".cmdline");
  if (section == nullptr) return Error(Code::kInvalid, "the image has no section .cmdline");
  STEPPE_TRY(const std::string text, verify::read_section(bytes, *section, machine::kMaxCommandLine));
  return to_utf8(steppe::trim(std::string_view(text).substr(0, text.find('\0'))));
}

Result<std::string> part_in(const std::shared_ptr<const std::string>& file, const std::string& part) {
  LoadedBytes bytes(file);
  STEPPE_TRY(const verify::PeImage program, verify::read_pe(bytes));
  const bool is_served = part == ".kpxe" || part == ".linux" || part == ".initrd";
  const verify::PeSection* section = is_served ? program.find(part) : nullptr;
  if (section == nullptr) return Error(Code::kNotFound, "the image has no such part for a BIOS");

  std::string out;
  if (const verify::PeSection* microcode = program.find(".ucode"); microcode != nullptr && part == ".initrd") {
    out.append(*file, microcode->offset, microcode->used);
    out.resize((out.size() + 3) / 4 * 4);  // The kernel looks for the next archive at a multiple of four.
  }
  out.append(*file, section->offset, section->used);
  return out;
}

}  // namespace

io::Task<Result<std::shared_ptr<const std::string>>> ImageFiles::open(schema::NetbootImage image) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await loading_.take());
  if (!loaded_.contains(image.digest())) {
    auto read = [&] { return store_.read(image.digest(), 0, image.size()); };
    endpoint::Outcome<std::string> bytes = co_await io::run_blocking(loop_, read);
    if (!bytes.ok() && bytes.error().code() != Code::kNotFound) co_return Error(bytes.error());
    if (!bytes.ok() || bytes->size() != image.size()) {
      co_return Error(Code::kUnavailable, std::format("this server has no copy of image {}", image.version()));
    }

    auto file = std::make_shared<const std::string>(*std::move(bytes));
    if (kernel_arguments_in(file).value_or("").contains("steppe.netboot_key")) {
      co_return Error(
          Code::kInvalid,
          std::format("image {} has steppe.netboot_key among its arguments, and would give it to whoever asks",
                      image.version()));
    }
    loaded_[image.digest()].bytes = std::move(file);
  }
  Loaded& loaded = loaded_[image.digest()];
  loaded.asked = loop_.now();
  co_return loaded.bytes;
}

io::Task<Result<std::shared_ptr<const std::string>>> ImageFiles::open_part(schema::NetbootImage image,
                                                                           std::string part) {
  STEPPE_CO_TRY(const std::shared_ptr<const std::string> file, co_await open(image));
  auto& parts = loaded_.at(image.digest()).parts;
  if (const auto kept = parts.find(part); kept != parts.end() && !kept->second.expired()) co_return kept->second.lock();

  STEPPE_CO_TRY(std::string bytes, part_in(file, part));
  auto shared = std::make_shared<const std::string>(std::move(bytes));
  parts[part] = shared;
  co_return shared;
}

io::Task<bool> ImageFiles::has(std::string digest) {
  auto find = [&] { return store_.find(digest).ok(); };
  co_return co_await io::run_blocking(loop_, find);
}

io::Task<Result<std::string>> ImageFiles::arguments_of(schema::NetbootImage image) {
  STEPPE_CO_TRY(std::shared_ptr<const std::string> file, co_await open(std::move(image)));
  co_return kernel_arguments_in(std::move(file));
}

void ImageFiles::trim() {
  std::erase_if(loaded_, [now = loop_.now()](const auto& one) {
    return one.second.bytes.use_count() == 1 && now - one.second.asked >= kKeptLoaded;
  });
}

}  // namespace steppe::netboot
