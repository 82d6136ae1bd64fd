#include "agent/fetch/copy/tar_writer.h"

#include <algorithm>
#include <format>

namespace steppe::copy {
namespace {

constexpr size_t kTarBlock = 512, kTarNameField = 100;

// Octal, or GNU's base 256 for what does not fit.
std::string number_field(uint64_t value, size_t width) {
  std::string out = std::format("{:0{}o}", value, width - 1) + '\0';
  if (out.size() == width) return out;

  out.assign(width, '\0');
  for (size_t i = width; i-- > 1; value >>= 8) out[i] = static_cast<char>(value);
  out[0] = '\x80';
  return out;
}

// "LENGTH key=value\n", where the length counts its own digits.
std::string pax_record(std::string_view key, std::string_view value) {
  const std::string rest = std::format(" {}={}\n", key, value);
  const size_t guess = rest.size() + std::to_string(rest.size()).size();
  return std::to_string(rest.size() + std::to_string(guess).size()) + rest;
}

char tar_type(kernel::FileType type) {
  if (type == kernel::FileType::kDirectory) return '5';
  if (type == kernel::FileType::kSymlink) return '2';
  return type == kernel::FileType::kFifo ? '6' : '0';
}

std::string tar_block(const archive::TarEntry& header) {
  std::string out(kTarBlock, '\0');
  const auto put = [&](size_t at, std::string_view text) { out.replace(at, text.size(), text); };
  put(0, header.name.substr(0, kTarNameField));
  put(100, number_field(header.mode, 8) + number_field(header.uid, 8) + number_field(header.gid, 8));
  put(124, number_field(header.size, 12) + number_field(static_cast<uint64_t>(header.modified_s), 12));
  put(148, std::string(8, ' ') + header.type + header.link.substr(0, kTarNameField));
  put(257, std::string("ustar") + '\0' + "00");

  uint64_t checksum = 0;
  for (const char byte : out) checksum += static_cast<unsigned char>(byte);
  put(148, number_field(checksum, 7));
  return out;
}

std::string header_with(std::string records, const archive::TarEntry& entry) {
  records += pax_record("mtime", std::format("{}.{:09}", entry.modified_s, entry.modified_fraction_ns));
  if (entry.name.size() >= kTarNameField) records += pax_record("path", entry.name);
  if (entry.link.size() >= kTarNameField) records += pax_record("linkpath", entry.link);
  for (const auto& [name, value] : entry.attributes) records += pax_record("SCHILY.xattr." + name, value);

  return tar_block({.type = 'x', .name = "PaxHeader", .size = records.size()}) + records + tar_padding(records.size()) +
         tar_block(entry);
}

}  // namespace

std::string tar_header(const archive::TarEntry& entry) { return header_with("", entry); }

// A reader that does not know the format unpacks the stored bytes under another name.
std::string sparse_tar_header(archive::TarEntry entry, uint64_t size_with_holes) {
  std::string records = pax_record("GNU.sparse.major", "1") + pax_record("GNU.sparse.minor", "0") +
                        pax_record("GNU.sparse.name", entry.name) +
                        pax_record("GNU.sparse.realsize", std::to_string(size_with_holes));
  entry.name = ("GNUSparseFile.0/" + entry.name.substr(entry.name.rfind('/') + 1)).substr(0, kTarNameField - 1);
  return header_with(std::move(records), entry);
}

std::string tar_padding(uint64_t size) { return std::string((kTarBlock - size % kTarBlock) % kTarBlock, '\0'); }

std::string tar_end() { return std::string(2 * kTarBlock, '\0'); }

archive::TarEntry tar_entry(std::string name, const kernel::FileInfo& info) {
  const int64_t modified_ns = std::max<int64_t>(0, info.modified_ns);
  return {.type = tar_type(info.type),
          .name = std::move(name),
          .size = info.type == kernel::FileType::kFile ? info.size.count : 0,
          .mode = info.mode,
          .uid = info.uid,
          .gid = info.gid,
          .modified_s = modified_ns / std::nano::den,
          .modified_fraction_ns = static_cast<uint32_t>(modified_ns % std::nano::den)};
}

}  // namespace steppe::copy
