#include "drivers/oci/loader_cache.h"

#include <algorithm>
#include <format>
#include <vector>

#include "init/base/bytes.h"

namespace steppe::oci {
namespace {

// A header: the magic, the number of entries at 20, the size of the strings at 24. Then entries: flags, the offsets of
// name and path from the header, four unused bytes, and eight of hardware capabilities. Before glibc 2.32 an older table
// comes first, which no loader needs.
constexpr std::string_view kCacheMagic = "glibc-ld.so.cache1.1";
constexpr size_t kCacheHeader = 48, kCacheEntry = 24, kMostCacheEntries = 20'000, kLongestCacheText = 512;

#if defined(__aarch64__)
constexpr uint32_t kOwnLibraryFlags = 0x0a03;
#else
constexpr uint32_t kOwnLibraryFlags = 0x0303;
#endif

struct CachedLibrary {
  uint32_t flags = 0;
  std::string_view name, path;
  std::string order = {};
};

// The loader searches by halves. To it a run of digits is a number, and ranks above every other character.
std::string order_of(std::string_view name) {
  std::string key;
  while (!name.empty()) {
    const size_t digits = std::min(name.find_first_not_of("0123456789"), name.size());
    key += digits == 0 ? std::string(1, name[0]) : std::format("\x7f{:0>10}", name.substr(0, digits));
    name.remove_prefix(std::max<size_t>(digits, 1));
  }
  return key;
}

std::string write_cache(const std::vector<CachedLibrary>& entries) {
  const size_t strings = kCacheHeader + entries.size() * kCacheEntry;
  std::string out(kCacheMagic);
  out.resize(strings);

  for (size_t i = 0; i < entries.size(); ++i) {
    size_t field = kCacheHeader + i * kCacheEntry;
    store_le(&out[field], entries[i].flags);
    for (const std::string_view text : {entries[i].name, entries[i].path}) {
      field += 4;
      store_le(&out[field], static_cast<uint32_t>(out.size()));
      out.append(text).push_back('\0');
    }
  }

  store_le(&out[20], static_cast<uint32_t>(entries.size()));
  store_le(&out[24], static_cast<uint32_t>(out.size() - strings));
  return out;
}

}  // namespace

std::string add_to_loader_cache(std::string_view cache, const std::map<std::string, std::string>& libraries) {
  cache.remove_prefix(std::min(cache.find(kCacheMagic), cache.size()));
  if (cache.size() < kCacheHeader) return "";
  const size_t count = load_le<uint32_t>(&cache[20]);
  if (count > kMostCacheEntries || kCacheHeader + count * kCacheEntry > cache.size()) return "";

  const auto text_at = [&](size_t field) {
    const std::string_view rest =
        cache.substr(std::min<size_t>(load_le<uint32_t>(&cache[field]), cache.size()), kLongestCacheText);
    return rest.substr(0, rest.find('\0'));
  };
  std::vector<CachedLibrary> entries;
  for (size_t at = kCacheHeader; at < kCacheHeader + count * kCacheEntry; at += kCacheEntry) {
    const CachedLibrary entry{load_le<uint32_t>(&cache[at]), text_at(at + 4), text_at(at + 8)};
    const bool replaced = entry.flags == kOwnLibraryFlags && libraries.contains(std::string(entry.name));
    if (!replaced && load_le<uint64_t>(&cache[at + 16]) == 0) entries.push_back(entry);
  }
  for (const auto& [name, path] : libraries) entries.push_back({kOwnLibraryFlags, name, path});

  for (CachedLibrary& entry : entries) entry.order = order_of(entry.name);
  std::ranges::stable_sort(entries, std::greater(), &CachedLibrary::order);
  return write_cache(entries);
}

}  // namespace steppe::oci
