#pragma once

#include <string>
#include <string_view>

#include "agent/schema/job.pb.h"
#include "agent/schema/tenancy.pb.h"

// The servers keep, beside a service's variable, a checksum of each value that the project's files last gave. By it,
// `compose up` tells a new value in the files from one that somebody has since replaced in the cluster. Pure.
namespace steppe::model {

using GivenValues = google::protobuf::RepeatedPtrField<schema::GivenValue>;

schema::GivenValue given_value(std::string_view name, std::string_view value, std::string_view item);

// Returns PASSWORD for PASSWORD__2, and an empty text for an item without such a number.
std::string_view unnumbered_name(std::string_view item);

// For a project's variable that was stored without checksums: the files are taken to have given what it holds. The task
// that reads the variable tells whether PASSWORD__2 is a version of PASSWORD, or a name in the files.
GivenValues assume_given(const schema::Variable& stored, const schema::Task& reader);

// Returns what to keep when `sent` replaces `before`.
GivenValues given_after_write(const schema::Variable& before, const schema::Variable& sent);

}  // namespace steppe::model
