#include "agent/logs/pattern.h"

#include <re2/filtered_re2.h>
#include <re2/re2.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <format>
#include <numeric>

#include "init/base/text.h"

namespace steppe::logs {
namespace {

constexpr size_t kNowhere = std::string_view::npos;
constexpr size_t kMostLiterals = 8, kMostAtoms = 256, kSampleBytes = 4096, kTextsPerSample = 32;
constexpr int kShortestLiteral = 1, kLargestProgram = 5000;
constexpr unsigned char kCaseBit = 0x20;
constexpr size_t kPairsAtOnce = 64;

unsigned char folded(char byte) { return static_cast<unsigned char>(byte) | kCaseBit; }

// Bit i is set if first[i] and second[i] are the two wanted bytes, in either case.
uint64_t pairs_at(const char* first, unsigned char wanted_first, const char* second, unsigned char wanted_second) {
#ifdef __clang__
  using ByteVector = unsigned char __attribute__((ext_vector_type(kPairsAtOnce)));
  using BitVector = bool __attribute__((ext_vector_type(kPairsAtOnce)));
  ByteVector a, b;
  std::memcpy(&a, first, sizeof a);
  std::memcpy(&b, second, sizeof b);
  const auto equal = ((a | kCaseBit) == wanted_first) & ((b | kCaseBit) == wanted_second);
  return __builtin_bit_cast(uint64_t, __builtin_convertvector(equal, BitVector));
#else
  uint64_t bits = 0;
  for (size_t i = 0; i < kPairsAtOnce; ++i) {
    if (folded(first[i]) == wanted_first && folded(second[i]) == wanted_second) bits |= uint64_t{1} << i;
  }
  return bits;
#endif
}

std::string_view line_around(std::string_view text, size_t at) {
  const auto* before = static_cast<const char*>(::memrchr(text.data(), '\n', at));
  const size_t begin = before == nullptr ? 0 : static_cast<size_t>(before - text.data()) + 1;
  return text.substr(begin, std::min(text.find('\n', at), text.size()) - begin);
}

// Adds the line around each place that `find(from)` gives.
template <class Find>
void collect_lines(std::string_view text, std::vector<std::string_view>& out, Find find) {
  for (size_t from = 0; from < text.size();) {
    const size_t at = find(from);
    if (at == kNowhere || (at == text.size() && text.ends_with('\n'))) return;

    out.push_back(line_around(text, at));
    from = static_cast<size_t>(out.back().data() - text.data()) + out.back().size() + 1;
  }
}

// The longest beginning or end that all of `texts` share. Requires at least one.
std::string shared_affix(const std::vector<std::string>& texts) {
  std::string_view prefix = texts[0], suffix = texts[0];
  for (const std::string& text : texts) {
    while (!text.starts_with(prefix)) prefix.remove_suffix(1);
    while (!text.ends_with(suffix)) suffix.remove_prefix(1);
  }
  return std::string(prefix.size() >= suffix.size() ? prefix : suffix);
}

// RE2's condition over the literal "atoms" that a match must hold.
class Atoms {
 public:
  Atoms(const std::string& pattern, const RE2::Options& options) {
    int id = 0;
    if (filter_.Add(pattern, options, &id) == RE2::NoError) filter_.Compile(&atoms_);
  }

  // A few texts of which each match holds one; empty if there are none.
  std::vector<std::string> required() const {
    if (atoms_.empty() || atoms_.size() > kMostAtoms || may_match({})) return {};
    std::vector<std::string> texts = longest_required();
    if (texts.size() <= kMostLiterals) return texts;

    // A class multiplies atoms: "status=5\d" gives ten.
    if (std::string shared = shared_affix(texts); !shared.empty()) return {std::move(shared)};
    for (char byte = '!'; byte <= '~'; ++byte) {
      if (needs(byte)) return {std::string(1, byte)};
    }
    return {};
  }

 private:
  bool may_match(const std::vector<int>& present) const {
    std::vector<int> patterns;
    filter_.AllPotentials(present, &patterns);
    return !patterns.empty();
  }

  std::vector<int> all() const {
    std::vector<int> ids(atoms_.size());
    std::iota(ids.begin(), ids.end(), 0);
    return ids;
  }

  bool needs(char byte) const {
    std::vector<int> others = all();
    std::erase_if(others, [&](int atom) { return atoms_[atom].contains(byte); });
    return !may_match(others);
  }

  // Short atoms are assumed present for as long as the condition still fails. No match can do without the rest.
  std::vector<std::string> longest_required() const {
    std::vector<int> order = all(), present;
    std::ranges::sort(order, {}, [&](int atom) { return atoms_[atom].size(); });

    std::vector<std::string> rest;
    for (const int atom : order) {
      present.push_back(atom);
      if (!may_match(present)) continue;
      present.pop_back();
      rest.push_back(atoms_[atom]);
    }
    return rest;
  }

  re2::FilteredRE2 filter_{kShortestLiteral};
  std::vector<std::string> atoms_;
};

bool is_ascii(std::string_view text) {
  return std::ranges::all_of(text, [](unsigned char byte) { return byte < 0x80; });
}

}  // namespace

Result<Pattern> Pattern::compile(const std::string& text) {
  if (text.size() > kLongest)
    return Error(Code::kInvalid, std::format("the pattern is longer than {} bytes", kLongest));
  Pattern out;
  if (text.empty()) return out;

  RE2::Options options(RE2::Quiet);
  options.set_never_nl(true);
  options.set_never_capture(true);
  if (const RE2 as_written(text, options); !as_written.ok())
    return Error(Code::kInvalid, "the pattern is not a regular expression: " + to_utf8(as_written.error()));

  out.expression_ = std::make_shared<RE2>("(?m)" + text, options);
  if (!out.expression_->ok() || out.expression_->ProgramSize() > kLargestProgram)
    return Error(Code::kInvalid, "the pattern is too complex: use smaller repeat counts");
  out.line_by_line_ = RE2::PartialMatch(text, R"(\\[ACz]|\(\?\w*-)");

  // Atoms are in Unicode's lower case, and the scan knows only ASCII's.
  const std::vector<std::string> literals = Atoms(text, options).required();
  if (!is_ascii(text) || !std::ranges::all_of(literals, is_ascii)) return out;
  for (const std::string& literal : literals) out.literals_.push_back({literal});
  return out;
}

size_t Pattern::Literal::find(std::string_view in, size_t from) const {
  const auto stands_at = [&](size_t at) {
    return std::ranges::equal(in.substr(at, text.size()), text, {}, folded, folded);
  };
  const unsigned char first = folded(text[rarest]), second = folded(text[second_rarest]);

  for (; from + kPairsAtOnce + text.size() <= in.size(); from += kPairsAtOnce) {
    uint64_t places = pairs_at(&in[from + rarest], first, &in[from + second_rarest], second);
    for (; places != 0; places &= places - 1) {
      if (const size_t at = from + std::countr_zero(places); stands_at(at)) return at;
    }
  }

  for (; from + text.size() <= in.size(); ++from) {
    if (stands_at(from)) return from;
  }
  return kNowhere;
}

void Pattern::choose_rare_bytes(std::string_view sample) {
  std::array<uint32_t, 256> counts{};
  for (const char byte : sample) ++counts[folded(byte)];

  for (Literal& literal : literals_) {
    const auto count_at = [&](size_t place) { return counts[folded(literal.text[place])]; };
    literal.rarest = 0;
    literal.second_rarest = literal.text.size() - 1;
    for (size_t place = 1; place < literal.text.size(); ++place) {
      if (count_at(place) < count_at(literal.rarest)) literal.second_rarest = std::exchange(literal.rarest, place);
      else if (count_at(place) <= count_at(literal.second_rarest)) literal.second_rarest = place;
    }
  }
}

std::vector<std::string_view> Pattern::candidates(std::string_view text) const {
  std::vector<std::string_view> lines;
  if (literals_.empty()) {
    collect_lines(text, lines, [&](size_t from) {
      if (line_by_line_) return from;
      re2::StringPiece match;
      const bool found = expression_->Match({text.data(), text.size()}, from, text.size(), RE2::UNANCHORED, &match, 1);
      return found ? static_cast<size_t>(match.data() - text.data()) : kNowhere;
    });
    return lines;
  }

  for (const Literal& literal : literals_)
    collect_lines(text, lines, [&](size_t from) { return literal.find(text, from); });

  const auto place = [](std::string_view line) { return line.data(); };
  std::ranges::sort(lines, {}, place);
  lines.erase(std::ranges::unique(lines, {}, place).begin(), lines.end());
  return lines;
}

std::vector<std::string_view> Pattern::matching_lines(std::string_view text) {
  if (texts_seen_++ % kTextsPerSample == 0) choose_rare_bytes(text.substr(0, kSampleBytes));

  std::vector<std::string_view> lines = candidates(text);
  if (expression_)
    std::erase_if(lines,
                  [&](std::string_view line) { return !RE2::PartialMatch({line.data(), line.size()}, *expression_); });
  return lines;
}

}  // namespace steppe::logs
