#include "init/machine/host/system_files.h"

#include <openssl/sha.h>

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/machine/network/network_service.h"
#include "init/upgrade/sha256.h"

namespace steppe::host {
namespace {

void put_big_endian(std::string& out, uint64_t value, int bytes) {
  while (bytes-- > 0) out += static_cast<char>(value >> (8 * bytes));
}

void put_counted(std::string& out, std::string_view text, int length_bytes) {
  put_big_endian(out, text.size(), length_bytes);
  out += text;
}

std::vector<std::string> certificates_of(std::string_view bundle) {
  std::vector<std::string> certificates;
  std::string encoded;
  for (const std::string_view line : split(bundle, '\n')) {
    if (line.contains("-----END CERTIFICATE")) certificates.push_back(unbase64(encoded).value_or(""));
    if (line.contains("-----")) encoded.clear();
    else encoded += trim(line);
  }

  std::erase(certificates, "");
  return certificates;
}

}  // namespace

std::string hosts_text(const std::string& host_name, const machine::TextMap& more) {
  std::string text = "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n";
  for (const auto& [name, address] : more) text += std::format("{} {}\n", address, name);
  if (!host_name.empty() && !more.contains(host_name)) text += std::format("127.0.1.1 {}\n", host_name);
  return text;
}

Result<> write_name_files(const kernel::Beneath& run, const std::string& host_name, const machine::TextMap& hosts,
                          std::string_view hardware) {
  const std::string path = std::format("network/{}", network::kResolvDirectory);
  STEPPE_TRY_VOID(run.make_directories(path, 0755));
  STEPPE_TRY(const kernel::Beneath directory, run.sub(path));
  STEPPE_TRY_VOID(directory.write("hosts", as_bytes(hosts_text(host_name, hosts)), 0644));
  STEPPE_TRY_VOID(directory.write("hostname", as_bytes(host_name + "\n"), 0644));

  const std::string id = hex(upgrade::sha256(as_bytes(std::format("machine-id {}", hardware)))).substr(0, 32);
  return directory.write("machine-id", as_bytes(id + "\n"), 0444);
}

Result<> write_config_files(const kernel::Beneath& run, const machine::Files& files) {
  STEPPE_TRY_VOID(run.remove_tree("files"));

  for (const auto& [path, file] : files) {
    const std::string place = "files/" + path.substr(machine::kFilesDirectory.size());
    STEPPE_TRY_VOID(run.make_directories(place.substr(0, place.rfind('/')), 0755));
    STEPPE_TRY_VOID(run.write(place, as_bytes(file.content), file.secret ? 0600 : 0644));
  }
  return {};
}

std::string java_trust_store(std::string_view bundle) {
  constexpr uint32_t kMagic = 0xfeedfeed, kVersion = 2, kTrustedCertificate = 2;
  const std::vector<std::string> certificates = certificates_of(bundle);

  std::string store;
  for (const uint64_t word : {uint64_t{kMagic}, uint64_t{kVersion}, certificates.size()})
    put_big_endian(store, word, 4);
  for (size_t i = 0; i < certificates.size(); ++i) {
    put_big_endian(store, kTrustedCertificate, 4);
    put_counted(store, std::format("authority-{}", i), 2);
    put_big_endian(store, 0, 8);  // when it was added
    put_counted(store, "X.509", 2);
    put_counted(store, certificates[i], 4);
  }

  // The format ends with SHA-1 over the password in UTF-16, a fixed phrase, and all before it.
  std::string summed;
  for (const char c : std::string_view("changeit")) put_big_endian(summed, static_cast<uint64_t>(c), 2);
  summed += "Mighty Aphrodite" + store;
  unsigned char digest[SHA_DIGEST_LENGTH];
  SHA1(reinterpret_cast<const unsigned char*>(summed.data()), summed.size(), digest);
  return store.append(reinterpret_cast<const char*>(digest), sizeof digest);
}

uint64_t reserved_memory_mib(Bytes total) {
  const uint64_t mib = total.count >> 20;
  return std::min({112 + mib / 32, mib / 2, uint64_t{1024}});
}

}  // namespace steppe::host
