#pragma once

#include <cstdint>
#include <string_view>

#include "agent/schema/tenancy.pb.h"

// When each item of a variable got its value. That tells, without the key, which tasks have started before. Pure.
namespace steppe::server {

// Sets the times in `record`, whose modify_time is that of the write that makes `after` of `before`.
void note_item_times(const schema::Variable& before, const schema::Variable& after, schema::VariableRecord& record);

// In Unix nanoseconds, by the leader's clock. Of an item that the variable lacks, it is create_time.
int64_t item_time(const schema::VariableRecord& record, std::string_view item);
int64_t latest_item_time(const schema::VariableRecord& record);

}  // namespace steppe::server
