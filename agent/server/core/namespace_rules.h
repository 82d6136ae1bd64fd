#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/state/snapshot.h"

namespace steppe::schema {
class NamespaceView;
}

// What the state says of namespaces. Any thread.
namespace steppe::server {

// "default" exists without a row, until somebody changes it.
std::optional<schema::NamespaceView> find_namespace(const state::Snapshot& snapshot, std::string_view name);
std::vector<schema::NamespaceView> all_namespaces(const state::Snapshot& snapshot);  // by name
std::vector<std::string> namespace_names(const state::Snapshot& snapshot);

// What is wrong with the name or the description of a namespace or a quota.
std::vector<std::string> check_name_and_description(std::string_view name, std::string_view description);
// What is wrong with a namespace as somebody sent it.
std::vector<std::string> check_namespace(const schema::NamespaceView& space);

// A job that names no node pool gets its namespace's.
void take_pool_of_namespace(const state::Snapshot& snapshot, schema::Job* job);
// Whether a job of that namespace may run on the nodes of that pool.
bool namespace_admits_pool(const state::Snapshot& snapshot, std::string_view name, const std::string& pool);
// What its namespace has against a canonical job: there is none, or it forbids a driver, a network mode or the pool.
std::vector<std::string> check_in_namespace(const state::Snapshot& snapshot, const schema::Job& job);

}  // namespace steppe::server
