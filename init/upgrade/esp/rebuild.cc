#include "init/upgrade/esp/rebuild.h"

#include <format>

#include "init/machine/layout.h"
#include "init/upgrade/esp/card_slots.h"
#include "init/upgrade/esp/kept_extensions.h"

namespace steppe::esp {

Result<> rebuild(const Places& places, const delta::Paths& paths, Bytes size) {
  const auto apply_to = [&](const std::string& base) {
    return delta::apply({.base = base, .target = paths.target, .delta = paths.delta}, size);
  };

  STEPPE_TRY(const std::vector<KeptExtension> extensions, list_extensions(places, {}));
  for (const KeptExtension& one : extensions) {
    if (one.digest == paths.base && !one.file.empty()) return apply_to(one.file);
  }

  std::vector<std::string> problems;
  STEPPE_TRY(MachineSlots slots, MachineSlots::open(places, problems));
  if (booted_side(places)) {
    STEPPE_TRY(const auto card, CardSlots::open(places, slots, CardSlots::Access::kRead));
    STEPPE_TRY(const upgrade::tryboot::Facts facts, card->survey());
    for (const upgrade::tryboot::Side& side : facts.sides) {
      if (hex(side.digest) == paths.base)
        return apply_to(std::format("{}/{}", card->path_of(side.partition), upgrade::tryboot::kImage));
    }
  } else {
    STEPPE_TRY(const upgrade::Facts facts, slots.survey());
    for (const upgrade::SlotFile& file : facts.files) {
      if (hex(file.digest) == paths.base)
        return apply_to(std::format("{}/{}/{}", places.efi, machine::kImageDirectory, file.name));
    }
  }
  return {Code::kNotFound, "this machine has no image or extension with the digest " + paths.base};
}

}  // namespace steppe::esp
