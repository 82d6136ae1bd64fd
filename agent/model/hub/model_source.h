#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"

namespace steppe::schema {
class Task;
class TaskArtifact;
}  // namespace steppe::schema

// The artifact `hf://OWNER/MODEL[@REVISION][/PATH]`, in the syntax of the library huggingface_hub (decision 0584). Pure.
namespace steppe::hub {

// In model::kJobFeaturesAttribute.
inline constexpr const char* kModelsFeature = "models";

bool is_model(const schema::TaskArtifact& artifact);
bool has_model(const schema::Task& task);

// ${secret.BLOCK.ITEM}
struct TokenReference {
  std::string block, item;
};

// Which files of which repository are wanted, at any revision.
struct Selection {
  std::string repository;  // "OWNER/MODEL"
  std::string path;  // of one file or folder; empty: all
  std::vector<std::string> include, exclude;  // patterns with * and ?, which also match a slash

  bool selects(std::string_view file) const;
  bool operator==(const Selection&) const = default;
};

struct ModelSource {
  Selection selection;
  std::string revision = "main";  // a branch, a tag or a commit
  std::optional<TokenReference> token;

  // kInvalid says what to write instead. No error quotes the option `token`.
  static Result<ModelSource> parse(const schema::TaskArtifact& artifact);
};

// Parses the source, and checks that the servers can find its token among the task's `secret` blocks.
Result<> check_model(const schema::Task& task, const schema::TaskArtifact& artifact);

// Whether the path stays below a folder, and has nothing that a node would interpolate.
bool is_safe_path(std::string_view path);

}  // namespace steppe::hub
