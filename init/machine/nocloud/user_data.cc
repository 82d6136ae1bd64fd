#include "init/machine/nocloud/user_data.h"

#include <zlib.h>

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/machine/nocloud/iso9660.h"

namespace steppe::nocloud {
namespace {
constexpr std::string_view kName = "user-data";
constexpr std::string_view kGzip = "\x1f\x8b";  // RFC 1952 2.3.1

Result<std::string> unpacked(std::string packed, Bytes most) {
  constexpr int kWithGzipHead = 16;
  z_stream stream = {};
  if (::inflateInit2(&stream, kWithGzipHead + MAX_WBITS) != Z_OK) return Error(Code::kExhausted, "unpack the user data");
  std::string out(most.count + 1, '\0');
  stream.next_in = reinterpret_cast<Bytef*>(packed.data());
  stream.avail_in = static_cast<uInt>(packed.size());
  stream.next_out = reinterpret_cast<Bytef*>(out.data());
  stream.avail_out = static_cast<uInt>(out.size());
  const int ended = ::inflate(&stream, Z_FINISH);
  out.resize(out.size() - stream.avail_out);
  ::inflateEnd(&stream);
  if (out.size() > most.count) return Error(Code::kExhausted, std::format("the user data has more than {} bytes once it is unpacked", most.count));
  if (ended != Z_STREAM_END) return Error(Code::kCorrupt, "the user data is packed by gzip, and damaged");
  return out;
}

}  // namespace

Result<std::string> read_volume_file(fat::Device& volume, std::string_view name, Bytes most) {
  Result<std::string> of_disc = read_iso_file(volume, name, most);
  if (of_disc.ok() || of_disc.error().code() != Code::kNotFound) return of_disc;
  Result<fat::Volume> files = fat::Volume::open(volume);
  if (!files.ok()) return of_disc;
  STEPPE_TRY(const std::vector<fat::VolumeName> names, files->list(""));
  const auto found = std::ranges::find_if(names, [&](const fat::VolumeName& each) { return !each.directory && equals_ignoring_case(each.name, name); });
  if (found == names.end()) return Error(Code::kNotFound, "no file " + std::string(name));
  return files->read(*found, most);
}

Result<std::string> read_user_data(fat::Device& volume, Bytes most) {
  STEPPE_TRY(std::string text, read_volume_file(volume, kName, most));
  return text.starts_with(kGzip) ? unpacked(std::move(text), most) : Result<std::string>(std::move(text));
}

}  // namespace steppe::nocloud
