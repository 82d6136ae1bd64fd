#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "agent/os/profiles/document.h"
#include "agent/os/rollout/profile_rows.h"

// Leads from stamps (agent/schema/rollout.proto) to versions, and from those to their settings.
namespace steppe::profiles {

using rollout::Layer;
using Layers = std::vector<Layer>;  // the strongest first

std::string text_id(const std::string& name, int64_t version);

// These return null if there is none.
const schema::Profile* find_profile(const std::vector<schema::Profile>& profiles, std::string_view name);
const schema::ProfileVersion* find_version(const schema::Profile& profile, int64_t version);

std::string stamp_of(const Layers& layers);
// kNotFound if one of its versions is not stored any more.
Result<Layers> layers_of(const std::vector<schema::Profile>& profiles, std::string_view stamp);

// Reads each document once, when it is first needed.
class Library {
 public:
  using Open = std::function<Result<std::string>(const std::string& text_id)>;
  explicit Library(Open open) : open_(std::move(open)) {}

  Result<std::string> text(const Layer& layer) const;
  // The library owns the result.
  Result<const Content*> content(const Layer& layer);
  void add(const std::string& id, Content content) { read_[id] = std::move(content); }
  // Returns the document that a machine with these profiles gets.
  Result<std::string> merged(const Layers& layers);

 private:
  Open open_;
  std::map<std::string, Content> read_;
};

}  // namespace steppe::profiles
