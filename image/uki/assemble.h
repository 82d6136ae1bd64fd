#pragma once

#include <string>
#include <utility>
#include <vector>

#include "init/base/bytes.h"
#include "init/base/result.h"

namespace steppe::uki {

// What becomes a section of the unified kernel image (UAPI.5), in this order. The stub looks them up by name and leaves
// those that it does not know, `.steppe` among them, alone; all are covered by the file's signature.
struct Part {
  std::string name;  // at most 8 bytes
  std::string content;
};

// Appends the parts to the stub (an unsigned EFI program) as read-only sections. `.linux` comes last whatever its
// place, as in memory it takes what the kernel's own header says (SizeOfImage), which systemd's stub needs to start it
// in place; a kernel without the NX flag takes it from the whole. A part that the stub has already (`.sbat`) is
// replaced where it stands, if it fits there. Nothing of the build host, no time and no chance gets in: same stub and
// parts, same bytes.
Result<std::string> assemble(ByteView stub, std::vector<Part> parts);

// The section `.pad`: as many zeros as the kernel takes more in memory than in its file. With them the image's file is
// no smaller than the loaded kernel and the initrd together.
//
// Firmware reads the file into a buffer, loads the image below it, and frees the buffer. The stub then loads the kernel
// into that gap, and the kernel looks for room for its own copy of the initrd. On a small machine only the rest of the
// gap is sure to be free, as the kernel has unpacked itself at a random address in the other free range.
Result<Part> padding_for(std::string_view kernel);

// The lines of the stub's `.sbat` with those of ours behind them.
std::string merge_sbat(ByteView stub, std::string_view lines);

}  // namespace steppe::uki
