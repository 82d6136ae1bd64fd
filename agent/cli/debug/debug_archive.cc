#include "agent/cli/debug/debug_archive.h"

#include <format>

#include "agent/cli/debug/redaction.h"
#include "agent/fetch/copy/tar_writer.h"
#include "agent/http/server.h"
#include "init/base/version.h"

namespace steppe::cli {
namespace {

// A cluster that needs a report may not answer.
constexpr Duration kCaptureLimit = std::chrono::seconds(20);

io::Task<Result<>> append_piece(std::string& body, std::string_view piece) {
  body += piece;
  co_return Result<>();
}

}  // namespace

io::Task<Result<>> DebugArchive::capture(std::string name, std::string path, http::Query query) {
  std::string body;
  const auto sink = [&body](std::string_view piece) { return append_piece(body, piece); };
  const Result<> got = co_await context_.stream(std::move(path), std::move(query), sink,
                                                io::Deadline::in(context_.loop(), kCaptureLimit));

  // The health of unhealthy servers comes with the status 429.
  const std::string why = got.ok() ? "" : got.error().message();
  if (got.ok()) answers_[name] = std::move(body);
  else if (why.contains(": 429 ({")) answers_[name] = why.substr(why.find('{'));
  else failures_[name] = why;
  co_return got;
}

std::string_view DebugArchive::answer(const std::string& name) const {
  const auto found = answers_.find(name);
  return found == answers_.end() ? std::string_view("null") : found->second;
}

std::string DebugArchive::pack(const std::string& folder) const {
  Redaction redaction;
  for (const auto& [name, body] : answers_) redaction.learn(body);

  std::string tar;
  const auto add = [&](const std::string& name, const std::string& content) {
    archive::TarEntry entry;
    entry.name = std::format("{}/{}", folder, name);
    entry.mode = 0600;
    entry.size = content.size();
    entry.modified_s = context_.now_ns() / 1'000'000'000;
    tar.append(copy::tar_header(entry)).append(content).append(copy::tar_padding(content.size()));
  };

  std::string summary = std::format("Written by steppe {}\n", program_version());
  for (const auto& [name, why] : failures_)
    summary += std::format("{} was not read: {}\n", name, redaction.of_text(why));
  add("summary.txt", summary);

  for (const auto& [name, body] : answers_) add(name + ".json", redaction.of_json(body));
  return http::gzip(tar + copy::tar_end());
}

}  // namespace steppe::cli
