#pragma once

#include <map>
#include <span>
#include <string>

#include "agent/client/docker_socket/filters.h"
#include "drivers/api/driver.h"

// The JSON answers of the Docker Engine API, each with a line break at its end. Pure.
namespace steppe::client::docker {

inline constexpr const char* kApiVersion = "1.45";

struct NodeFacts {
  std::string id, name, kernel, operating_system, architecture;
  uint64_t processors = 1, memory_bytes = 0;
};

struct Sample {
  MonoTime taken;
  drivers::TaskStats stats;
  std::string interfaces;  // the text of the container's /proc/net/dev
};

std::string error_document(std::string_view message);
std::string version_document(const NodeFacts& node);
std::string info_document(const NodeFacts& node, std::span<const ContainerRef> containers, WallTime now);
std::string networks_document(std::span<const ContainerRef> containers, const Filters& filters);
std::string list_document(std::span<const ContainerRef> containers, WallTime now);
std::string inspect_document(const Container& container);
std::string event_document(const Event& event);
std::string stats_document(const Container& container, const NodeFacts& node, const Sample& now, const Sample& before);

// RFC 3339 with nine digits of fraction, which log shippers cut off by its length.
std::string timestamp_text(WallTime time);

}  // namespace steppe::client::docker
