#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace steppe::schema {
class Job;
}

// Folders of one name, such as "deploy", give unrelated projects one job (decision 0417). Pure.
namespace steppe::compose {

// Where a version of a project comes from. The first lines of its stored file say so. They are comments, which make no
// new version when another checkout runs `up`.
struct Origin {
  std::string folder;  // empty if it is not known, as after `job run` or the web UI
  bool is_named_by_folder = false;

  static Origin of_folder(std::string_view path, bool is_named_by_folder);
  static Origin of_source(std::string_view source);
  std::string comment() const;
};

using ServiceImages = std::map<std::string, std::string>;  // by task; without those of one-off containers

ServiceImages images_of(const schema::Job& job);

// How a project's files differ from the job of their name.
struct Likeness {
  enum class Folder : uint8_t { kUnknown, kSame, kOther };

  Folder folder = Folder::kUnknown;
  std::string job_folder = {};
  bool is_named_by_folder = false;
  std::vector<std::string> shared = {}, only_in_job = {}, only_in_file = {};  // services
  std::vector<std::string> with_other_image = {};  // those of `shared` whose images differ by more than their tags
  bool has_other_addresses = false;  // Both have HTTPS names or published ports, and none is the same.
};

// Leaves `has_other_addresses` unset.
Likeness likeness_of(const Origin& of_file, const ServiceImages& in_file, const Origin& of_job, const schema::Job& job);

enum class ProjectChange : uint8_t {
  kReplace,
  kReplaceStopped,  // The job does not run, and has data.
  kStop,
  kDeleteVolumes,
};

// Returns a clause that says why the job may be another project's, or "".
std::string namesake_doubt(const Likeness& likeness, ProjectChange change);

// The text of the harm `replace-project`.
std::string namesake_harm_text(std::string_view project, std::string_view doubt);

}  // namespace steppe::compose
