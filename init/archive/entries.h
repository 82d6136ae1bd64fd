#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "init/archive/byte_source.h"

// Reads the entries of tar and zip archives. It judges only their names and the limits, and writes nothing.
namespace steppe::archive {

inline constexpr size_t kMaxNameLength = 4096;

// A sparse file with at most so many extents is always read.
inline constexpr size_t kMaxSparseExtents = 1 << 18;

struct Limits {
  Bytes bytes = Bytes::gib(100);  // of all files together, unpacked and with their holes
  uint64_t files = 4096;  // entries of every kind
};

struct TarEntry {
  // As in a tar header: '0' file, '1' hard link, '2' symbolic link, '3' and '4' device, '5' directory, '6' FIFO. Any
  // other kind is '?'.
  char type = '0';
  std::string name;  // cleaned; "" is the archive's top
  std::string link;
  uint64_t size = 0, offset = 0;  // of a file's content
  uint32_t mode = 0, uid = 0, gid = 0;
  int64_t modified_s = 0;
  std::map<std::string, std::string> attributes;  // extended ones, among them the ACLs
  uint32_t device_major = 0, device_minor = 0;
  uint32_t modified_fraction_ns = 0;
  std::optional<Error> acl_fault = {};  // why an ACL is missing from `attributes`
};

class TarSink {
 public:
  virtual ~TarSink() = default;
  virtual Result<> begin(const TarEntry& entry) = 0;
  virtual Result<> data(ByteView bytes) = 0;
  // So many zeros of a sparse file. They go to data() unless the sink can make a hole.
  virtual Result<> hole(uint64_t size);
  virtual Result<> end(const TarEntry& entry) = 0;
};

enum class Dialect : uint8_t {
  kStrict,  // reads no owners, and refuses any ".." in a name
  kDocker,  // as Docker does, takes an empty archive, a last file without padding, and "a/../b" for "b"
  kWhole,  // reads names as kDocker does, but needs the end marker, and only zeros behind it
};

// kDenied for a name that leads out, kCorrupt for a cut or damaged archive, kExhausted above the limit of entries, and
// kInvalid above that of bytes. Many writers leave the end marker out, so only kWhole notices a cut between two entries.
Result<> read_tar(ByteSource& from, TarSink& to, const Limits& limits, Dialect dialect = Dialect::kDocker);

// As a tar archive in Dialect::kStrict. Directories have the mode 0755. kUnsupported for an encrypted entry.
Result<> read_zip(RandomSource& from, TarSink& to, const Limits& limits);

// "a/./b//c/" -> "a/b/c"; kDenied for an absolute name or one with "..".
Result<std::string> clean_entry_name(std::string_view name);

// The same of a name in an archive, where "/a" is "a", as for tar.
Result<std::string> name_in_archive(std::string_view name);

// A name for a message: shortened, and without control characters.
std::string shown_name(std::string_view name);

}  // namespace steppe::archive
