#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/compose/pasted_file.h"
#include "agent/compose/variable_plan.h"

namespace steppe::schema {
class Job;
}

// The variables of a project's services are the source of its secrets. The kept .env follows them, and an edit changes
// only the secrets that the user has changed in it (decision 0596). Pure.
namespace steppe::compose {

// By the path of a service's variable, and by the name that a translation gives an item.
using ServiceSecrets = std::map<std::string, Items>;

// Returns the values that the job reads of the `stored` variables, with PASSWORD__2 as PASSWORD.
ServiceSecrets secrets_read_by(const schema::Job& job, const ServiceSecrets& stored);

// Puts the current values into `source.env`. Returns a note for each that no entry can give: two services that share an
// entry may have different values, or the change is in a part of the text that is in the Compose file.
std::vector<std::string> show_current_secrets(PastedFile& source, const TranslateOptions& options,
                                              const ServiceSecrets& current);

struct SecretChanges {
  std::vector<std::string> notes;
  std::vector<std::string> losses;  // values that were set directly, and that the edit replaces
};

// Gives `edited` the current value of each secret that is as in `opened`. That is empty for a file that is no edit.
SecretChanges keep_current_secrets(const ServiceSecrets& opened, const ServiceSecrets& current, ServiceSecrets& edited);

}  // namespace steppe::compose
