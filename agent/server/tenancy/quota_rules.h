#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/scheduler/quota.h"
#include "agent/state/snapshot.h"
#include "init/base/result.h"

namespace steppe::schema {
class QuotaSpec;
class QuotaUsage;
}  // namespace steppe::schema

// What the state says of quotas. Usage is not stored: it is counted from allocs and variables when it is needed. Any
// thread.
namespace steppe::server {

std::optional<schema::QuotaSpec> find_quota(const state::Snapshot& snapshot, std::string_view name);
std::string quota_name_of(const state::Snapshot& snapshot, std::string_view space);  // "": it has none
std::vector<std::string> namespaces_under(const state::Snapshot& snapshot, std::string_view quota);

// What is wrong with a quota as somebody sent it.
std::vector<std::string> check_quota(const schema::QuotaSpec& quota);

// What jobs of a namespace are placed under; nothing when no limit holds in this region.
std::optional<scheduler::Quota> quota_for(const state::Snapshot& snapshot, std::string_view space,
                                          std::string_view region);
schema::QuotaUsage usage_of_quota(const state::Snapshot& snapshot, const schema::QuotaSpec& quota,
                                  std::string_view region);
// kExhausted when the variables of a namespace may not grow by so many stored bytes.
Result<> check_room_for_variables(const state::Snapshot& snapshot, std::string_view space, std::string_view region,
                                  int64_t more_bytes);

// The same for pushed images and uploaded artifacts.
Result<> check_room_for_content(const state::Snapshot& snapshot, std::string_view space, std::string_view region,
                                int64_t more_bytes);
int64_t content_bytes_under_quota(const state::Snapshot& snapshot, std::string_view quota);

}  // namespace steppe::server
