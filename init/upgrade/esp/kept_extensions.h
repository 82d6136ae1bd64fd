#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "init/upgrade/esp/machine_slots.h"
#include "init/upgrade/slots.h"

namespace steppe::esp {

// The extensions of a machine. What is sent to it lies in the first of Places::extensions, as DIGEST.ext, where a start looks for what its
// image names; those in the others came with an image. All of this blocks, and is called while the slots are locked (Places::lock).

// An extension's file, or an extension that an image on this machine names and that has none.
struct KeptExtension {
  std::string name, version;
  std::string digest;                  // hexadecimal; "" for a file that no image here names, under a name that does not tell it
  std::string kernel;                  // the release that its modules are for; "" without any
  uint64_t size = 0;                   // bytes
  std::string file;                    // its path; "" without one
  std::string state;                   // extension::condition_name() as the running image has it; else "here", "damaged", "missing" or "unused"
  std::vector<std::string> needed_by;  // "running", and names of slots whose image can still be started
};
// `facts`: of the slots, empty on a machine without any.
Result<std::vector<KeptExtension>> list_extensions(const Places& places, const upgrade::Facts& facts);

// Whether the file is one, by how it begins.
Result<bool> is_extension(const std::string& path);

// Takes the file over: written, read back past the caches, and judged (verify::check_whole_extension) before it has a name that a start looks
// for. kExhausted unless kSpareBytes stay free. One that is here already is fine.
inline constexpr uint64_t kSpareBytes = 32 << 20;
Result<upgrade::Plan> keep_extension(const Places& places, const std::string& path);

// By name, or by the first 8 digits of its digest or more. kUnavailable for one that an image here needs; kNotFound, with what there is.
Result<upgrade::Plan> remove_extension(const Places& places, const upgrade::Facts& facts, std::string_view which);

}  // namespace steppe::esp
