#pragma once

#include <string>
#include <vector>

#include "agent/endpoint/denial.h"
#include "agent/schema/folders.pb.h"

// Who may compare and who may write each object of a folder. An entry of the record has the rights of its object, so
// nobody can make a folder prune what they could not remove themselves. Pure.
namespace steppe::folders {

bool may_see(const endpoint::Identity& who, const schema::FolderKey& key);

// Is empty if `who` may write the object, and its entry.
std::vector<endpoint::Lack> lacks_to_write(const endpoint::Identity& who, const schema::FolderKey& key);
// The same with the object's volumes and variables.
std::vector<endpoint::Lack> lacks_to_apply(const endpoint::Identity& who, const schema::FolderObject& object);

// The sorted lines of a policy that applies the objects and prunes the record's.
std::vector<std::string> policy_for(const schema::FolderRequest& request,
                                    const std::vector<schema::FolderEntry>& record);

}  // namespace steppe::folders
