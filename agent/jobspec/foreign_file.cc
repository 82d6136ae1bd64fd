#include "agent/jobspec/foreign_file.h"

#include <algorithm>

#include "init/base/text.h"

namespace steppe::jobspec {

std::string advice_on_foreign_file(std::string_view text) {
  const std::vector<std::string_view> lines = split(text, '\n');
  const auto has_line = [&](std::string_view start) {
    return std::ranges::any_of(lines, [&](std::string_view line) { return line.starts_with(start); });
  };

  // A job's templates may have any of the texts below.
  if (std::ranges::any_of(lines, [](std::string_view line) { return trim(line).starts_with("job \""); })) return "";

  if (has_line("apiVersion:") && has_line("kind:")) {
    return "This is a Kubernetes manifest, not a job file. Steppe does not read those: run the program's Compose file "
           "with `steppe compose up`, or start a job file with `steppe job init`.";
  }
  if (has_line("services:") || has_line("include:")) {
    return "This is a Compose file, not a job file. Run it with `steppe compose up -f FILE`, or print it as a job file "
           "with `steppe compose convert -f FILE`.";
  }
  if (has_line("FROM ")) {
    return "This is a Dockerfile, not a job file. Name its folder in a Compose file's `build` and run `steppe compose "
           "up`, or build it and run `steppe container image push IMAGE`.";
  }

  const auto is_key = [](std::string_view line) {
    const size_t end = line.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_-");
    return end != 0 && end != std::string_view::npos && line[end] == ':';
  };
  if (text.contains('{') || std::ranges::none_of(lines, is_key)) return "";
  return "This is YAML, and a job file is HCL: `steppe job init` writes one. A Compose file lists its containers below "
         "`services:`, and runs with `steppe compose up`.";
}

}  // namespace steppe::jobspec
