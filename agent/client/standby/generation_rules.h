#pragma once

#include <string>
#include <vector>

#include "agent/schema/standby.pb.h"
#include "init/base/clock.h"

// Decides which earlier copies a node keeps. A generation is a whole moment, kept for the sake of some of its volumes:
//
//   in the next copy, the volume                              the generation stays
//   is empty, or has lost over half its bytes and 16 KiB      for a week
//   is left out                                               until a week after the volume is copied again
//
// A volume keeps its newest generation, and its largest if the newest has shrunk from that. So a deletion that spans
// several refreshes does not push out the full one, and a queue does not pile them up. Pure.
namespace steppe::client {

inline constexpr Duration kGenerationLifetime = std::chrono::days(7);
using Generations = std::vector<schema::Generation>;  // the oldest first

// Returns nullptr if the moment has none with that directory.
const schema::MomentVolume* volume_in(const schema::MomentManifest& moment, const std::string& directory);
bool has_expired(const schema::Generation& generation, WallTime now);

// Why a copy stops being the complete one. One that is given up for an older state is kept for all its volumes.
enum class Succession : uint8_t { kRefreshed, kGivenUp };
// Either moment may be empty.
Generations generations_after(Generations kept, const schema::MomentManifest& previous,
                              const schema::MomentManifest& next, Succession why, WallTime now);

}  // namespace steppe::client
