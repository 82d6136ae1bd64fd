#include <algorithm>
#include <format>
#include <optional>
#include <utility>

#include "agent/lib/gotemplate/lexer.h"
#include "agent/lib/gotemplate/runes.h"
#include "agent/lib/gotemplate/syntax.h"

namespace steppe::gotemplate {
namespace {

using Mark = Token::Kind;

constexpr int kMaxNesting = 100;  // of blocks and parentheses

constexpr std::string_view kKeywords[] = {"block", "break", "continue", "define",   "else",
                                          "end",   "if",    "range",    "template", "with"};

std::string shown(const Token& token) {
  return token.kind == Mark::kEnd ? "the action's end" : quote_text(token.text, Quote::kRaw);
}

// The tokens of one action, to pipelines.
class ActionParser {
 public:
  ActionParser(const std::vector<Token>& tokens, std::vector<std::string>& variables, const IsFunction& known)
      : tokens_(tokens), variables_(variables), known_(known) {}

  const Token& peek(size_t ahead = 0) const { return tokens_[std::min(at_ + ahead, tokens_.size() - 1)]; }
  const Token& take() { return tokens_[std::min(at_++, tokens_.size() - 1)]; }
  // The action's first word where that is a keyword.
  std::string_view keyword() const {
    const std::string_view word = peek().text;
    return peek().kind == Mark::kWord && std::ranges::contains(kKeywords, word) ? word : std::string_view();
  }

  Result<> expect_end(std::string_view after) const {
    if (peek().kind == Mark::kEnd) return {};
    return {Code::kInvalid, std::format("unexpected {} in {}", shown(peek()), after)};
  }

  Result<std::string> name_of_template(std::string_view of) {
    const Token& token = take();
    const bool quoted = token.kind == Mark::kConstant && token.constant.text() != nullptr;
    if (!quoted)
      return Error(Code::kInvalid,
                   std::format("unexpected {} in {}: a template's name is a quoted text", shown(token), of));
    return *token.constant.text();
  }

  // Up to `end`, which stays. Variables that it declares are known from there on.
  Result<std::unique_ptr<Pipeline>> pipeline(std::string_view of, Mark end = Mark::kEnd) {
    auto out = std::make_unique<Pipeline>();
    out->line = peek().line;
    STEPPE_TRY_VOID(bindings(*out, of));
    for (;;) {
      STEPPE_TRY(std::vector<Term> words, command(of));
      const bool first = out->commands.empty();
      if (!first && words[0].kind != Term::Kind::kFunction && words[0].fields.empty()) {
        return Error(Code::kInvalid,
                     std::format("{} takes no argument, so nothing can be piped into it", words[0].text));
      }
      out->commands.push_back(std::move(words));
      if (peek().kind != Mark::kPipe) break;
      take();
    }
    if (peek().kind != end) return Error(Code::kInvalid, std::format("unexpected {} in {}", shown(peek()), of));
    if (out->binds == Pipeline::Binds::kDeclares)
      variables_.insert(variables_.end(), out->variables.begin(), out->variables.end());
    return out;
  }

 private:
  // "$x :=", "$x =", and in range "$i, $x :=".
  Result<> bindings(Pipeline& out, std::string_view of) {
    if (peek().kind != Mark::kVariable) return {};
    const bool pair = of == "range" && peek(1).kind == Mark::kComma && peek(2).kind == Mark::kVariable;
    const Mark mark = peek(pair ? 3 : 1).kind;
    if (mark != Mark::kDeclare && mark != Mark::kAssign) return {};
    out.binds = mark == Mark::kDeclare ? Pipeline::Binds::kDeclares : Pipeline::Binds::kAssigns;
    out.variables.push_back(take().text);
    if (pair) {
      take();
      out.variables.push_back(take().text);
    }
    take();
    if (out.binds == Pipeline::Binds::kDeclares) return {};
    for (const std::string& name : out.variables) STEPPE_TRY_VOID(check_variable(name));
    return {};
  }

  Result<> check_variable(const std::string& name) const {
    return std::ranges::contains(variables_, name)
               ? Result<>()
               : Result<>(Code::kInvalid, std::format("undefined variable {}", name));
  }

  Result<std::vector<Term>> command(std::string_view of) {
    std::vector<Term> words;
    while (peek().kind != Mark::kPipe && peek().kind != Mark::kClose && peek().kind != Mark::kEnd) {
      if (!words.empty() && !peek().after_space)
        return Error(Code::kInvalid, std::format("a space is missing before {}", shown(peek())));
      STEPPE_TRY(Term word, term(of));
      words.push_back(std::move(word));
    }
    if (words.empty()) return Error(Code::kInvalid, std::format("a value is missing in {}", of));
    return words;
  }

  Result<Term> term(std::string_view of) {
    STEPPE_TRY(Term out, term_alone(of));
    while (peek().kind == Mark::kField && !peek().after_space) {
      if (out.kind == Term::Kind::kConstant || out.kind == Term::Kind::kNil)
        return Error(Code::kInvalid, std::format("unexpected .{} after {}", peek().text, out.text));
      out.text += "." + peek().text;
      out.fields.push_back(take().text);
    }
    return out;
  }

  Result<Term> term_alone(std::string_view of) {
    const Token& token = take();
    Term out;
    out.text = token.text;
    switch (token.kind) {
      case Mark::kDot: return out;
      case Mark::kField:
        out.text = "." + token.text;
        out.fields.push_back(token.text);
        return out;
      case Mark::kNil: out.kind = Term::Kind::kNil; return out;
      case Mark::kConstant:
        out.kind = Term::Kind::kConstant;
        out.constant = token.constant;
        return out;
      case Mark::kVariable:
        out.kind = Term::Kind::kVariable;
        out.name = token.text;
        STEPPE_TRY_VOID(check_variable(out.name));
        return out;
      case Mark::kWord:
        if (std::ranges::contains(kKeywords, std::string_view(token.text))) break;
        if (!known_(token.text))
          return Error(Code::kUnsupported,
                       std::format("function {} is not known", quote_text(token.text, Quote::kPlain)));
        out.kind = Term::Kind::kFunction;
        out.name = token.text;
        return out;
      case Mark::kOpen: {
        if (++depth_ > kMaxNesting)
          return Error(Code::kExhausted, std::format("more than {} parentheses in each other", kMaxNesting));
        out.kind = Term::Kind::kPipeline;
        out.text = "(...)";
        STEPPE_TRY(out.pipeline, pipeline("parentheses", Mark::kClose));
        take();
        --depth_;
        return out;
      }
      default: break;
    }
    return Error(Code::kInvalid, std::format("unexpected {} in {}", shown(token), of));
  }

  const std::vector<Token>& tokens_;
  std::vector<std::string>& variables_;
  const IsFunction& known_;
  size_t at_ = 0;
  int depth_ = 0;
};

class TemplateParser {
 public:
  TemplateParser(std::vector<Piece> pieces, const IsFunction& known) : pieces_(std::move(pieces)), known_(known) {}

  Result<Template> run() {
    STEPPE_TRY(Ending end, nodes(out_.root));
    if (end.keyword.empty()) return std::move(out_);
    return at(end.line, {Code::kInvalid, std::format("unexpected {{{{{}}}}}", end.keyword)});
  }

 private:
  // What a list of nodes ends with: "end", "else", or nothing more.
  struct Ending {
    std::string_view keyword;
    size_t line = 0, piece = 0;
  };

  // Names the innermost line only.
  Error at(size_t line, Error error) {
    if (std::exchange(error_has_line_, true)) return error;
    return std::move(error).wrap(std::format("line {}", line));
  }

  Result<Ending> nodes(Nodes& out) {
    for (; next_ < pieces_.size();) {
      const size_t index = next_++;
      const Piece& piece = pieces_[index];
      if (piece.is_text) {
        Node node;
        node.line = piece.line;
        node.text = piece.text;
        out.push_back(std::move(node));
        continue;
      }
      ActionParser action(piece.tokens, variables_, known_);
      const std::string_view keyword = action.keyword();
      if (keyword == "end" || keyword == "else") return Ending{keyword, piece.line, index};
      const Result<> done = statement(keyword, action, piece.line, out);
      if (!done.ok()) return at(piece.line, done.error());
    }
    return Ending{"", pieces_.empty() ? 1 : pieces_.back().line, pieces_.size()};
  }

  Result<> statement(std::string_view keyword, ActionParser& action, size_t line, Nodes& out) {
    if (keyword == "define" || keyword == "block") return define(keyword, action, line, out);
    Node node;
    node.line = line;
    if (!keyword.empty()) action.take();
    if (keyword == "if" || keyword == "with" || keyword == "range") {
      STEPPE_TRY_VOID(control(keyword, action, node));
    } else if (keyword == "template") {
      node.kind = Node::Kind::kTemplate;
      STEPPE_TRY(node.text, action.name_of_template("template"));
      if (action.peek().kind != Mark::kEnd) {
        STEPPE_TRY(node.pipeline, action.pipeline("template"));
      }
    } else if (keyword == "break" || keyword == "continue") {
      if (ranges_ == 0) return {Code::kInvalid, std::format("{{{{{}}}}} outside {{{{range}}}}", keyword)};
      node.kind = keyword == "break" ? Node::Kind::kBreak : Node::Kind::kContinue;
      STEPPE_TRY_VOID(action.expect_end(keyword));
    } else {
      node.kind = Node::Kind::kAction;
      STEPPE_TRY(node.pipeline, action.pipeline("the action"));
    }
    out.push_back(std::move(node));
    return {};
  }

  Result<> control(std::string_view keyword, ActionParser& action, Node& node) {
    if (++depth_ > kMaxNesting)
      return {Code::kExhausted, std::format("more than {} blocks in each other", kMaxNesting)};
    const size_t scope = variables_.size();
    node.kind = keyword == "if" ? Node::Kind::kIf : keyword == "with" ? Node::Kind::kWith : Node::Kind::kRange;
    STEPPE_TRY(node.pipeline, action.pipeline(keyword));
    ranges_ += keyword == "range" ? 1 : 0;
    STEPPE_TRY(Ending end, nodes(node.body));
    ranges_ -= keyword == "range" ? 1 : 0;
    if (end.keyword == "else") {
      STEPPE_TRY(end, otherwise(keyword, end, node));
    }
    if (end.keyword != "end") return {Code::kInvalid, std::format("{{{{{}}}}} has no {{{{end}}}}", keyword)};
    variables_.resize(scope);
    --depth_;
    return {};
  }

  // "else", and "else if" or "else with", which need no end of their own.
  Result<Ending> otherwise(std::string_view keyword, const Ending& found, Node& node) {
    ActionParser action(pieces_[found.piece].tokens, variables_, known_);
    action.take();
    const std::string_view again = action.keyword();
    if (!again.empty() && again == keyword && keyword != "range") {
      action.take();
      Node inner;
      inner.line = found.line;
      STEPPE_TRY_VOID(control(again, action, inner));
      node.otherwise.push_back(std::move(inner));
      return Ending{"end", found.line, found.piece};
    }
    const Result<> alone = action.expect_end("else");
    if (!alone.ok()) return at(found.line, alone.error());
    STEPPE_TRY(Ending end, nodes(node.otherwise));
    if (end.keyword == "else") return at(end.line, {Code::kInvalid, "a second {{else}}"});
    return end;
  }

  Result<> define(std::string_view keyword, ActionParser& action, size_t line, Nodes& out) {
    if (keyword == "define" && depth_ > 0) return {Code::kInvalid, "{{define}} within another block"};
    if (++depth_ > kMaxNesting)
      return {Code::kExhausted, std::format("more than {} blocks in each other", kMaxNesting)};
    action.take();
    STEPPE_TRY(std::string name, action.name_of_template(keyword));
    Node use;
    use.kind = Node::Kind::kTemplate;
    use.line = line;
    use.text = name;
    if (keyword == "block") {
      STEPPE_TRY(use.pipeline, action.pipeline(keyword));
    }
    STEPPE_TRY_VOID(action.expect_end(keyword));
    // It sees no variables of where it stands, nor a loop around it.
    std::vector<std::string> outer = std::exchange(variables_, {"$"});
    const int ranges = std::exchange(ranges_, 0);
    Nodes body;
    STEPPE_TRY(const Ending end, nodes(body));
    if (end.keyword != "end") return {Code::kInvalid, std::format("{{{{{}}}}} has no {{{{end}}}}", keyword)};
    variables_ = std::move(outer);
    ranges_ = ranges;
    --depth_;
    // An empty one does not replace what was there.
    const bool empty = std::ranges::all_of(body, [](const Node& node) {
      return node.kind == Node::Kind::kText && node.text.find_first_not_of(" \t\r\n") == std::string::npos;
    });
    const auto [known, fresh] = out_.defined.try_emplace(name);
    if (!empty && !known->second.empty())
      return {Code::kInvalid, std::format("template {} is defined twice", quote_text(name, Quote::kPlain))};
    if (fresh || !empty) known->second = std::move(body);
    if (keyword == "block") out.push_back(std::move(use));
    return {};
  }

  std::vector<Piece> pieces_;
  const IsFunction& known_;
  Template out_;
  std::vector<std::string> variables_ = {"$"};
  size_t next_ = 0;
  int depth_ = 0, ranges_ = 0;
  bool error_has_line_ = false;
};

}  // namespace

Result<Template> parse(std::string_view text, const Options& options, const IsFunction& known) {
  STEPPE_TRY(std::vector<Piece> pieces, split_template(text, options.left, options.right));
  return TemplateParser(std::move(pieces), known).run();
}

namespace {

void collect(const Nodes& nodes, std::vector<Call>& out);

void collect(const Pipeline& pipeline, std::vector<Call>& out) {
  for (const std::vector<Term>& words : pipeline.commands) {
    for (size_t i = 0; i < words.size(); ++i) {
      if (words[i].pipeline) collect(*words[i].pipeline, out);
      if (words[i].kind != Term::Kind::kFunction) continue;
      const std::string* first = i == 0 && words.size() > 1 ? words[1].constant.text() : nullptr;
      out.push_back({words[i].name, first == nullptr ? "" : *first, pipeline.line});
    }
  }
}

void collect(const Nodes& nodes, std::vector<Call>& out) {
  for (const Node& node : nodes) {
    if (node.pipeline) collect(*node.pipeline, out);
    collect(node.body, out);
    collect(node.otherwise, out);
  }
}

}  // namespace

Result<std::vector<Call>> find_calls(std::string_view text, const Options& options) {
  STEPPE_TRY(const Template parsed, parse(text, options, [](std::string_view) { return true; }));
  std::vector<Call> out;
  collect(parsed.root, out);
  for (const auto& [name, nodes] : parsed.defined) collect(nodes, out);
  std::ranges::stable_sort(out, {}, &Call::line);
  return out;
}

}  // namespace steppe::gotemplate
