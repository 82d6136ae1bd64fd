#include "agent/server/core/page.h"

#include <algorithm>
#include <format>

#include "agent/lib/filter/expression.h"
#include "agent/schema/rpc.pb.h"
#include "agent/state/job_key.h"

namespace steppe::server {

using endpoint::Outcome;

Outcome<Page> Page::open(const schema::QueryOptions& options, const google::protobuf::Descriptor& row,
                         const std::function<std::string(std::string_view)>& to_key) {
  if (options.per_page() < 0) return endpoint::bad_request("per_page must not be negative");
  Page page;
  if (!options.filter().empty()) {
    Result<filter::Filter> made = filter::Filter::make(options.filter(), row);
    if (!made.ok()) {
      // By the words before the colon Nomad's commands tell a filter that cannot be read from one that does not suit.
      const bool unread = !filter::parse(options.filter()).ok();
      const std::string_view what =
          unread ? "failed to create result paginator: failed to read filter expression" : "failed to read result page";
      return endpoint::bad_request(std::format("{}: {}", what, made.error().message()));
    }
    page.filter_ = std::move(*made);
  }
  page.per_page_ = std::min<size_t>(static_cast<size_t>(options.per_page()), kMaxPerPage);
  page.from_ = to_key && !options.next_token().empty() ? to_key(options.next_token()) : options.next_token();
  page.reverse_ = options.reverse();
  return page;
}

bool Page::reaches(std::string_view key) const {
  if (done_) return false;
  return started_ || from_.empty() || (reverse_ ? key <= from_ : key >= from_);
}

bool Page::admits(const google::protobuf::Message& message) {
  Result<bool> found = filter_->matches(message);
  if (found.ok()) return *found;
  error_ = std::move(found).error();
  done_ = true;
  return false;
}

bool Page::count(std::string_view token) {
  started_ = true;
  if (per_page_ != 0 && taken_ == per_page_) {
    next_token_ = token;
    done_ = true;
    return false;
  }
  ++taken_;
  return true;
}

Outcome<> Page::finish(schema::QueryMeta* meta) const {
  if (error_) return endpoint::bad_request(std::format("failed to read result page: {}", error_->message()));
  meta->set_next_token(next_token_);
  return {};
}

std::string job_token(const state::JobView& job) { return std::string(job.ns()) + "." + std::string(job.id()); }
std::string key_of_job_token(std::string_view token) {
  const size_t dot = std::min(token.find('.'), token.size());
  return state::job_key(token.substr(0, dot), dot == token.size() ? "" : token.substr(dot + 1));
}

std::string age_key(uint64_t create_index, const Uuid& id) { return std::format("{:020}.{}", create_index, id.text()); }
std::string age_token(uint64_t create_index, const Uuid& id) { return std::format("{}.{}", create_index, id.text()); }
std::string age_key_of_token(std::string_view token) {
  const size_t dot = std::min(token.find('.'), token.size());
  return std::format("{:0>20}{}", token.substr(0, dot), token.substr(dot));
}

}  // namespace steppe::server
