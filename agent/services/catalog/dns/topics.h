#pragma once

#include <set>
#include <string>
#include <string_view>

#include "init/base/concat.h"
#include "init/base/text.h"

// A topic names a part of the catalogue that an edge node follows. Its text is on the wire and on disk.
namespace steppe::topic {

using Set = std::set<std::string, std::less<>>;

inline constexpr size_t kMostTopics = 200, kLongestTopic = 270;

inline constexpr const char* kEverything = "*";
inline constexpr const char* kNodes = "nodes";
inline constexpr const char* kMesh = "mesh";  // has all services that take Connect's mutual TLS
inline constexpr const char* kIntentions = "intentions";
inline constexpr std::string_view kServicePrefix = "service/", kNodePrefix = "node/", kNamespacePrefix = "namespace/";

// Has the service's instances and their sidecars.
inline std::string service(std::string_view name) { return concat({kServicePrefix, lower(name)}); }
// Has the node without its services.
inline std::string node(std::string_view name) { return concat({kNodePrefix, lower(name)}); }
inline std::string services_in(std::string_view space) { return concat({kNamespacePrefix, space}); }

inline bool is_valid(std::string_view topic) {
  return !topic.empty() && topic.size() <= kLongestTopic && !topic.contains('\n') && is_utf8(topic);
}

// Nothing in the catalogue belongs to an invalid topic, so nobody has to wait for one.
inline bool covers(const Set& topics, std::string_view topic) {
  return topics.contains(kEverything) || topics.contains(topic) || !is_valid(topic);
}

}  // namespace steppe::topic
