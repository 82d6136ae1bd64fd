#include "agent/lib/sockaddr/sockaddr.h"

#include <net/if.h>

#include <algorithm>
#include <format>
#include <memory>

#include "agent/lib/gotemplate/render.h"
#include "agent/lib/sockaddr/selection.h"
#include "init/base/text.h"

namespace steppe::sockaddr {
namespace {

using gotemplate::Value;
using Arguments = std::span<const Value>;

constexpr uint64_t kMostSteps = 20'000;

// An address as a template sees it: `.Name`, `.SockAddr`, `.Attr "netmask"`.
class AddressObject final : public gotemplate::Object {
 public:
  explicit AddressObject(Address address) : address(std::move(address)) {}

  Result<Value> call(std::string_view name, Arguments arguments) override {
    const auto shown = [this](std::string_view which) -> Result<Value> {
      STEPPE_TRY(std::string text, attribute(address, which));
      return Value(std::move(text));
    };
    if (name == "Attr" && arguments.size() == 1 && arguments[0].text() != nullptr) return shown(*arguments[0].text());
    if (name == "Name" || name == "Flags" || name == "Type") return shown(name);
    if (name == "SockAddr") return shown("string");
    if (name == "String") return Value(text());
    if (name == "Index") return Value(int64_t{address.interface.index});
    if (name == "MTU") return Value(int64_t{address.interface.mtu});
    if (name == "HardwareAddr") return Value(address.interface.hardware);
    if (name == "Interface") return Value(std::shared_ptr<Object>(std::make_shared<AddressObject>(address)));
    return Error(Code::kInvalid, std::format("can't evaluate field {} in type sockaddr.IfAddr", name));
  }

  std::string text() const override {
    const device::Interface& one = address.interface;
    return std::format("{} {{{} {} {} {} {}}}", address.text(), one.index, one.mtu, one.name, one.hardware,
                       attribute(address, "flags").value());
  }

  const Address address;
};

Value value_of(const Addresses& addresses) {
  gotemplate::List list;
  for (const Address& one : addresses)
    list.emplace_back(std::shared_ptr<gotemplate::Object>(std::make_shared<AddressObject>(one)));
  return list;
}

// A list of addresses, or a single one.
Result<Addresses> addresses_in(const Value& value) {
  Addresses out;
  for (const Value& item : value.list() != nullptr ? *value.list() : gotemplate::List{value}) {
    const auto* one = item.object() == nullptr ? nullptr : dynamic_cast<const AddressObject*>(item.object()->get());
    if (one == nullptr)
      return Error(Code::kInvalid, "its last argument must be interfaces, as GetAllInterfaces gives them");
    out.push_back(one->address);
  }
  return out;
}

Result<std::vector<std::string>> texts_in(Arguments arguments, size_t count) {
  if (arguments.size() != count)
    return Error(Code::kInvalid, std::format("it takes {} texts, and got {} arguments", count, arguments.size()));
  std::vector<std::string> texts;
  for (const Value& one : arguments) {
    if (one.text() == nullptr) return Error(Code::kInvalid, "it takes texts in quotes");
    texts.push_back(*one.text());
  }
  return texts;
}

Addresses those(Addresses addresses, const Predicate& wanted) {
  std::erase_if(addresses, std::not_fn(wanted));
  return addresses;
}

bool is_up(const Address& one) { return (one.flags() & IFF_UP) != 0; }

// The functions over one machine. They refer to this object.
class Library {
 public:
  enum class Mode : uint8_t { kMachine, kExample };
  Library(Addresses all, Mode mode) : all_(std::move(all)), mode_(mode) {
    add_sources();
    add_filters();
    add_windows();
    add_texts();
  }
  Library(const Library&) = delete;
  Library& operator=(const Library&) = delete;

  Result<Rendered> render(std::string_view text) {
    const gotemplate::Options options{.missing_key = gotemplate::Options::MissingKey::kError, .max_steps = kMostSteps};
    STEPPE_TRY(std::string out, gotemplate::render(text, value_of(all_), functions_, options));
    return Rendered{std::move(out), found_nothing_};
  }

 private:
  using Words = std::vector<std::string>;

  // NAME "word"...
  void add_source(const std::string& name, size_t words, std::function<Result<Value>(const Words&)> body) {
    functions_[name] = [words, body = std::move(body)](Arguments arguments) -> Result<Value> {
      STEPPE_TRY(const Words given, texts_in(arguments, words));
      return body(given);
    };
  }

  // ... | NAME "word"...
  void add_step(const std::string& name, size_t words, std::function<Result<Value>(const Words&, Addresses)> body) {
    functions_[name] = [words, body = std::move(body)](Arguments arguments) -> Result<Value> {
      if (arguments.empty()) return Error(Code::kInvalid, "it needs interfaces, as GetAllInterfaces gives them");
      STEPPE_TRY(Addresses addresses, addresses_in(arguments.back()));
      STEPPE_TRY(const Words given, texts_in(arguments.first(arguments.size() - 1), words));
      return body(given, std::move(addresses));
    };
  }

  // The attribute `name` of the first `most` addresses.
  Result<Value> joined(Addresses addresses, size_t most, std::string_view name = "address",
                       std::string_view glue = " ") {
    if (addresses.empty() && mode_ == Mode::kExample) addresses = {name == "uint128" ? all_.back() : all_.front()};
    found_nothing_ = found_nothing_ || addresses.empty();
    Words parts;
    for (const Address& one : std::span(addresses).first(std::min(most, addresses.size()))) {
      STEPPE_TRY(parts.emplace_back(), attribute(one, name));
    }
    return Value(join(parts, glue));
  }

  Addresses usable(bool wants_private) const {
    const auto fits = [&](const Address& one) {
      return is_up(one) && is_forwardable(one) && is_private(one) == wants_private;
    };
    return sorted_by("default,type,size", those(all_, fits)).value();
  }

  // `pattern` is a regular expression, but an interface of exactly that name comes first: "eth1" must not give eth10.
  Result<Addresses> of_interface(const std::string& pattern) const {
    STEPPE_TRY(const Predicate named, selector("name", pattern));
    Addresses found = sorted_by("type,size", those(all_, named)).value();
    std::ranges::stable_sort(
        found, {}, [&](const Address& one) { return std::tuple(one.interface.name != pattern, !is_up(one)); });
    return found;
  }

  void add_sources() {
    add_source("GetAllInterfaces", 0, [this](const Words&) { return value_of(all_); });
    add_source("GetDefaultInterfaces", 0, [this](const Words&) {
      return value_of(those(all_, [](const Address& one) { return one.interface.default_route; }));
    });
    for (const bool inside : {true, false}) {
      const std::string get = inside ? "GetPrivate" : "GetPublic";
      add_source(get + "Interfaces", 0, [this, inside](const Words&) { return value_of(usable(inside)); });
      add_source(get + "IP", 0, [this, inside](const Words&) { return joined(usable(inside), 1); });
      add_source(get + "IPs", 0, [this, inside](const Words&) {
        const auto fits = [&](const Address& one) { return is_forwardable(one) && is_private(one) == inside; };
        return joined(sorted_by("type,size", those(all_, fits)).value(), SIZE_MAX);
      });
    }
    add_source("GetInterfaceIP", 1, [this](const Words& words) -> Result<Value> {
      STEPPE_TRY(const Addresses named, of_interface(words[0]));
      // The blocks for documentation are not forwardable, and yet in use in laboratories.
      const Predicate documented = selector("rfc", "5737|3849").value();
      const Addresses forwardable = those(named, is_forwardable);
      return joined(forwardable.empty() ? those(named, documented) : forwardable, 1);
    });
    add_source("GetInterfaceIPs", 1, [this](const Words& words) -> Result<Value> {
      STEPPE_TRY(Addresses named, of_interface(words[0]));
      return joined(std::move(named), SIZE_MAX);
    });
  }

  void add_filters() {
    for (const bool include : {true, false}) {
      add_step(include ? "include" : "exclude", 2, [include](const Words& words, Addresses all) -> Result<Value> {
        STEPPE_TRY(const Predicate test, selector(words[0], words[1]));
        return value_of(those(std::move(all), [&](const Address& one) { return test(one) == include; }));
      });
    }
    add_step("sort", 1, [](const Words& words, Addresses all) -> Result<Value> {
      STEPPE_TRY(const Addresses ordered, sorted_by(words[0], std::move(all)));
      return value_of(ordered);
    });
    add_step("unique", 1, [](const Words& words, Addresses all) -> Result<Value> {
      const bool by_name = lower(words[0]) == "name";
      if (!by_name && lower(words[0]) != "address") return Error(Code::kInvalid, R"(it takes "address" or "name")");
      const auto key = [&](const Address& one) { return by_name ? one.interface.name : one.text(); };
      all.erase(std::ranges::unique(all, {}, key).begin(), all.end());
      return value_of(all);
    });
    add_step("math", 2, [this](const Words& words, Addresses all) -> Result<Value> {
      STEPPE_TRY_VOID(calculate({.prefix = {.address = {.size = 16}}}, words[0], words[1]));  // also wrong for none
      for (Address& one : all) {
        Result<Address> changed = calculate(one, words[0], words[1]);
        if (!changed.ok() && mode_ == Mode::kMachine) return std::move(changed).error();
        if (changed.ok()) one = *std::move(changed);
      }
      return value_of(all);
    });
  }

  // `limit N`, and `offset N`, which counts from the end when it is negative.
  void add_windows() {
    for (const bool limit : {true, false}) {
      functions_[limit ? "limit" : "offset"] = [this, limit](Arguments arguments) -> Result<Value> {
        const int64_t* number = arguments.size() == 2 ? arguments[0].integer() : nullptr;
        if (number == nullptr || (limit && *number < 0))
          return Error(Code::kInvalid, "it takes a number, and interfaces");
        STEPPE_TRY(const Addresses all, addresses_in(arguments[1]));
        const auto size = static_cast<int64_t>(all.size());
        if (limit) return value_of({all.begin(), all.begin() + std::min(*number, size)});
        if (*number >= -size && *number <= size)
          return value_of({all.begin() + (*number < 0 ? size + *number : *number), all.end()});
        if (mode_ == Mode::kExample) return value_of({});
        return Error(Code::kNotFound, std::format("this machine has only {} such addresses", size));
      };
    }
  }

  void add_texts() {
    add_step("attr", 1, [this](const Words& words, Addresses all) { return joined(std::move(all), 1, words[0]); });
    add_step("join", 2, [this](const Words& words, Addresses all) {
      return joined(std::move(all), SIZE_MAX, words[0], words[1]);
    });
  }

  const Addresses all_;
  const Mode mode_;
  gotemplate::Functions functions_;
  bool found_nothing_ = false;
};

}  // namespace

Result<Rendered> render(std::string_view text, const std::vector<device::Interface>& machine) {
  return Library(addresses_of(machine), Library::Mode::kMachine).render(text);
}

Result<std::string> render_example(std::string_view text) {
  const device::Interface example{.name = "eth0",
                                  .up = true,
                                  .addresses = {{.text = "10.0.0.5", .prefix = 24}, {.text = "fd00::5", .prefix = 64}},
                                  .default_route = true};
  STEPPE_TRY(Rendered out, Library(addresses_of({example}), Library::Mode::kExample).render(text));
  return std::move(out.text);
}

}  // namespace steppe::sockaddr
