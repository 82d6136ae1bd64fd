#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "init/boot/graphics_cards.h"

// Which of an image's extensions a machine uses. Pure.
namespace steppe::extension {

using Names = std::vector<std::string>;

// NVIDIA's libraries and firmware, and the two flavours of its kernel modules.
inline constexpr std::string_view kNvidia = "nvidia", kNvidiaOpen = "nvidia-open", kNvidiaClosed = "nvidia-closed";

struct Chosen {
  std::optional<Names> listed;  // by the configuration; absent: all of the image's
  Names implied;                // by `listed`; the image need not have them
  Names excluded;               // stronger than both
};
bool is_chosen(const Chosen& chosen, std::string_view name);

// Without a list: all but the drivers of graphics cards that the machine lacks. In a list, `nvidia` implies the flavour
// that the cards need, and a flavour implies `nvidia`. A machine never uses both flavours.
Chosen choose(std::optional<Names> listed, std::span<const boot::GraphicsCard> cards);

// The extensions to list for these cards.
Names drivers_for(std::span<const boot::GraphicsCard> cards);

// As a machine reports it (schema::ExtensionUse): those that it uses, or without a list "!NAME" for each that it does
// not use.
Names reported_names(const Chosen& chosen);

}  // namespace steppe::extension
