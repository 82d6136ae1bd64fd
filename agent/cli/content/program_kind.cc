#include "agent/cli/content/program_kind.h"

#include <elf.h>

#include <cstddef>

#include "init/base/bytes.h"

namespace steppe::cli {

Result<std::string> architecture_of(std::string_view head) {
  // The magic numbers of Mach-O, alone and as a universal binary.
  if (head.starts_with("\xcf\xfa\xed\xfe") || head.starts_with("\xca\xfe\xba\xbe"))
    return {Code::kInvalid, "it is a program for macOS: build it for Linux"};
  // A portable executable that Linux runs as a shell script begins with "MZqFpD".
  if (head.starts_with("MZ") && !head.starts_with("MZqFpD"))
    return {Code::kInvalid, "it is a program for Windows: build it for Linux"};
  if (!head.starts_with(ELFMAG) || head.size() < sizeof(Elf64_Ehdr) || head[EI_CLASS] != ELFCLASS64)
    return std::string();

  switch (load_le<uint16_t>(head.data() + offsetof(Elf64_Ehdr, e_machine))) {
    case EM_X86_64: return std::string("amd64");
    case EM_AARCH64: return std::string("arm64");
    case EM_RISCV: return std::string("riscv64");
    case EM_PPC64: return std::string("ppc64le");
    default: return std::string();
  }
}

}  // namespace steppe::cli
