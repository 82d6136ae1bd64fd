#include "agent/client/node_home.h"

#include <openssl/sha.h>

#include <algorithm>
#include <array>

#include "agent/schema/nodes.pb.h"
#include "init/base/bytes.h"
#include "init/base/text.h"
#include "init/io/posix_disk.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client {
namespace {

constexpr const char* kHomeFile = "home";

// What makers leave in place of a number.
bool tells_machines_apart(std::string_view serial) {
  constexpr std::string_view kFillers[] = {"default string",
                                           "to be filled",
                                           "not specified",
                                           "not applicable",
                                           "not settable",
                                           "not present",
                                           "serial number",
                                           "none",
                                           "n/a",
                                           "123456789",
                                           "03000200-0400-0500-0006-000700080009"};
  const auto filled = [&](std::string_view filler) { return serial.contains(filler); };
  return serial.size() >= 4 && serial.find_first_not_of("0f-. ") != std::string_view::npos &&
         std::ranges::none_of(kFillers, filled);
}

io::Task<Result<schema::NodeHome>> read_home(io::Directory& files) {
  STEPPE_CO_TRY(const std::string bytes, co_await io::read_file(files, kHomeFile, Bytes::kib(8)));
  schema::NodeHome home;
  if (!home.ParseFromString(bytes) || home.directory().empty()) co_return Error(Code::kCorrupt, kHomeFile);
  co_return home;
}

}  // namespace

std::string hardware_digest(const std::string& root) {
  for (const char* path : {"/sys/class/dmi/id/product_uuid", "/sys/class/dmi/id/product_serial",
                           "/sys/class/dmi/id/board_serial", "/sys/firmware/devicetree/base/serial-number"}) {
    std::string text = kernel::read_host_file(root + path).value_or("");
    std::erase(text, '\0');
    const std::string serial = lower(trim(text));
    if (!tells_machines_apart(serial)) continue;
    std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
    SHA256(reinterpret_cast<const unsigned char*>(serial.data()), serial.size(), digest.data());
    return hex(std::as_bytes(std::span(digest)));
  }
  return "";
}

std::string serial_number(const std::string& root) {
  for (const char* path : {"/sys/class/dmi/id/product_serial", "/sys/class/dmi/id/board_serial",
                           "/sys/firmware/devicetree/base/serial-number"}) {
    std::string text = kernel::read_host_file(root + path).value_or("");
    std::erase(text, '\0');
    if (tells_machines_apart(lower(trim(text)))) return to_utf8(trim(text));
  }
  return "";
}

io::Task<bool> away_from_home(io::Loop& loop, Home here) {
  const auto files = io::open_posix_directory(loop, here.directory, io::DiskCalls::kOnPool);
  if (!files.ok()) co_return false;
  const Result<schema::NodeHome> home = co_await read_home(**files);
  if (!home.ok()) co_return false;
  const bool other_hardware = !here.hardware.empty() && !home->hardware().empty() && here.hardware != home->hardware();
  co_return home->refused() || other_hardware || home->directory() != here.directory;
}

io::Task<Result<>> keep_home(io::Loop& loop, Home here) {
  STEPPE_CO_TRY(const std::unique_ptr<io::Directory> files,
                io::open_posix_directory(loop, here.directory, io::DiskCalls::kOnPool));
  const schema::NodeHome before = (co_await read_home(*files)).value_or(schema::NodeHome());
  schema::NodeHome home = before;
  if (!here.hardware.empty()) home.set_hardware(here.hardware);
  home.set_directory(here.directory);
  home.set_refused(here.refused);
  if (home.SerializeAsString() == before.SerializeAsString()) co_return Result<>();
  co_return co_await io::replace_file(*files, kHomeFile, home.SerializeAsString());
}

}  // namespace steppe::client
