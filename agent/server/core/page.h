#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "agent/endpoint/failure.h"
#include "agent/lib/filter/filter.h"
#include "agent/state/views.h"
#include "init/base/ids.h"

namespace steppe::schema {
class QueryMeta;
class QueryOptions;
}  // namespace steppe::schema

namespace steppe::server {

// A page of a list: its items come in list order, their keys are compared as text, and the request's filter sees them whole.
class Page {
 public:
  static constexpr size_t kMaxPerPage = 100'000;

  // `row` is the type of message that a filter speaks of. `to_key` turns the request's token into the form of key that take()
  // compares. 400 for a bad filter or page size.
  static endpoint::Outcome<Page> open(const schema::QueryOptions& options, const google::protobuf::Descriptor& row,
                                      const std::function<std::string(std::string_view)>& to_key = {});

  // Whether the item with `key` belongs to this page. `decode()` gives its message and is called only for a filter. Once the
  // page is full the next item's token is the page's and all further ones are refused: stop when done().
  template <class Decode>
  bool take(std::string_view key, std::string_view token, Decode decode) {
    return reaches(key) && (!filter_ || admits(decode())) && count(token);
  }
  template <class Decode>
  bool take(std::string_view key, Decode decode) {
    return take(key, key, std::move(decode));
  }
  // Every item belongs to it: nobody need make keys for take().
  bool takes_all() const { return !filter_ && per_page_ == 0 && from_.empty(); }
  bool done() const { return done_; }
  bool reverse() const { return reverse_; }
  // Whether the filter looks at this field: decode() may leave out others that are costly.
  bool shows(std::string_view field) const { return filter_ && filter_->uses(field); }

  // After the last item: the next page's token, or 400 for a filter that could not be run to the end.
  endpoint::Outcome<> finish(schema::QueryMeta* meta) const;

 private:
  bool reaches(std::string_view key) const;
  bool admits(const google::protobuf::Message& message);
  bool count(std::string_view token);

  std::optional<filter::Filter> filter_;
  std::optional<Error> error_;
  size_t per_page_ = 0;  // 0: all
  size_t taken_ = 0;
  std::string from_;
  std::string next_token_;
  bool reverse_ = false;
  bool done_ = false;
  bool started_ = false;
};

// Lists of jobs: "<namespace>.<id>" is the token, for namespaces hold no dot.
std::string job_token(const state::JobView& job);
std::string key_of_job_token(std::string_view token);

// Lists by age: "<create index>.<id>" is the token, the same with leading zeros the key.
std::string age_key(uint64_t create_index, const Uuid& id);
std::string age_token(uint64_t create_index, const Uuid& id);
std::string age_key_of_token(std::string_view token);

}  // namespace steppe::server
