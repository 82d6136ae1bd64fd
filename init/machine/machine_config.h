#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"
#include "init/hcl/diagnostic.h"
#include "init/machine/hardware_config.h"
#include "init/machine/host_config.h"
#include "init/machine/network/settings.h"

namespace steppe::machine {

inline constexpr int64_t kConfigVersion = 1;
inline constexpr size_t kMaxConfigBytes = 1u << 20;  // of one document
inline constexpr size_t kMaxItems = 64;              // of any list

// The parts of the document. Each comes whole from one source.
enum class Section : uint8_t { kIdentity, kNetwork, kJoin, kTime, kDisks, kKeys, kCa, kProxy, kSecurity, kAgent, kKernel, kFiles, kExtensions, kConsole, kBoot, kHardware };
inline constexpr Section kSections[] = {Section::kIdentity, Section::kNetwork, Section::kJoin,     Section::kTime, Section::kDisks, Section::kKeys,
                                        Section::kCa,       Section::kProxy,   Section::kSecurity, Section::kAgent, Section::kKernel, Section::kFiles, Section::kExtensions,
                                        Section::kConsole,  Section::kBoot,    Section::kHardware};
std::string_view section_name(Section section);  // "identity", as the block is called

struct Identity {
  std::string hostname;    // RFC 1123 label or name; "": "steppe-" and the smallest address of its network cards, 02005e100001
  std::string region, datacenter, node_class, node_pool;  // "": the agent's defaults
  std::map<std::string, std::string, std::less<>> meta;   // at most kMaxItems
  bool operator==(const Identity&) const = default;
};
struct Join {
  std::vector<std::string> servers;  // "host", "host:port", "_service._tcp.domain", "provider=…"
  std::string key;                   // that the cluster's servers share: 32 bytes in base64
  bool discard = false;              // a machine that ran alone joins although it has jobs, which end
  int64_t server_target = 0;         // servers that the cluster keeps; 0: the agent's default
  std::string rack;                  // servers are spread over racks
  std::string token;                 // a join token (join_token.h), or the introduction of a machine that never is a server
  bool operator==(const Join&) const = default;
};
struct Time {
  std::vector<std::string> servers;  // NTP; empty: those of DHCP, else the image's
  bool operator==(const Time&) const = default;
};
// A disk is named by what stays: a path under /dev/disk/by-*, a serial number, or a smallest size; all that is given must match.
struct DiskChoice {
  std::string by_path, serial;
  uint64_t min_bytes = 0;
  bool wipe = false;       // what is there may be destroyed
  bool operator==(const DiskChoice&) const = default;
};
struct Disks {
  std::optional<DiskChoice> system;  // absent: the disk that the machine booted from
  std::optional<DiskChoice> data;    // absent: the system disk
  std::string data_filesystem = {};  // of a new data partition: "ext4" or "xfs"; empty: by the size of its disk
  bool operator==(const Disks&) const = default;
};
struct Keys {
  std::vector<std::string> trusted;  // certificates, PEM, whose images this machine takes
  std::vector<std::string> refused;  // SHA-256 of images, 64 hex digits
  bool operator==(const Keys&) const = default;
};
struct Ca {
  std::vector<std::string> certificates;  // PEM, trusted beside the image's
  bool operator==(const Ca&) const = default;
};
struct Proxy {
  std::string http, https;
  std::vector<std::string> except;
  bool operator==(const Proxy&) const = default;
};
struct Console {
  bool rescue = false;  // allows the console's commands token, recover and reset
  bool operator==(const Console&) const = default;
};
struct Security {
  uint64_t version = 0;  // images below it are not taken
  bool operator==(const Security&) const = default;
};

// A machine's configuration: ONE HCL document. `agent { … }` is kept as text; the agent reads and checks it.
struct MachineConfig {
  Identity identity;
  network::Settings network;
  Join join;
  Time time;
  Disks disks;
  Keys keys;
  Ca ca;
  Proxy proxy;
  std::vector<std::string> extensions;  // those of the image that are used, if the block is given
  Security security;
  std::string agent;           // what stands between the braces
  uint32_t agent_line = 0;     // where that begins, for messages; 0 without one
  KernelSettings kernel;
  Files files;
  Console console;
  BootSettings boot;
  HardwareSettings hardware;
  std::set<Section> given;     // the blocks that the document has
};

// Whether others reach the API of a machine with this configuration: by its agent block, or by a join token.
bool opens_api(const MachineConfig& config);

// The sections in which two configurations differ; a block that says what is so without it differs, too. Pure.
std::set<Section> changed_sections(const MachineConfig& before, const MachineConfig& after);

// Reads a document. Strict: unknown and repeated names, wrong types and values out of range are errors, each with file, line,
// column, excerpt and what was expected; reading goes on so that all are found. `version = 1` is required. Only constants: no
// variables, no functions. The result is not to be used when diagnostics has errors. Pure; bounded by kMaxConfigBytes.
MachineConfig read_machine_config(std::string name, std::string text, hcl::Diagnostics& diagnostics);

// The same for `steppe machine validate`: the findings as text, empty when the document is fit. The agent block goes to `agent`
// (which returns its findings, or ""), padded with newlines so that its places are those of the document.
using AgentCheck = Result<> (*)(const std::string& file, const std::string& text);
Result<MachineConfig> validate_machine_config(std::string name, std::string text, AgentCheck agent);

// Checks that other sources need, too. The error says what was expected.
Result<> check_hostname(std::string_view text);
Result<> check_word(std::string_view text);        // at most 128 bytes without spaces
Result<> check_datacenter(std::string_view text);  // a word that is no pattern
Result<> check_server(std::string_view text);  // "host", "host:port", "[v6]:port"
// The same, a name of SRV records, or a provider. A provider's keys are the agent's to check.
Result<> check_join_server(std::string_view text);
Result<> check_join_key(std::string_view text);
// "https://…", or "http://…#sha256=HEX": what is fetched without TLS must be known beforehand.
Result<> check_url(std::string_view text);
Result<> check_proxy_url(std::string_view text);

// As a string of HCL: quotes, backslashes, line ends and template openings escaped.
std::string hcl_text(std::string_view text);

}  // namespace steppe::machine
