#include "agent/lib/gotemplate/render.h"

#include <gtest/gtest.h>

#include <format>

#include "agent/lib/gotemplate/format.h"
#include "agent/lib/gotemplate/runes.h"
#include "init/base/rng.h"
#include "init/base/text.h"

namespace steppe::gotemplate {
namespace {

Value sample() {
  Map texts;
  texts.entries = {{"a", Value("1")}, {"b", Value("2")}};
  texts.zero = Value("");
  Map all;
  all.entries = {{"n", Value(5)},
                 {"nil", Value()},
                 {"f", Value(2.5)},
                 {"s", Value("text")},
                 {"l", Value(List{Value(1), Value("two"), Value(3.0), Value(), Value(true)})},
                 {"m", Value(texts)},
                 {"e", Value(List())},
                 {"big", Value(1234567.0)},
                 {"u", Value(uint64_t{7})}};
  return all;
}

struct Row {
  const char* text;
  const char* result;  // null: an error
};

// What Go 1.26 makes of each, with the same data.
constexpr Row kRows[] = {
    {"plain text", "plain text"},
    {"{{.n}} {{.s}} {{.f}} {{.big}} {{.nil}} {{.missing}} {{.u}}", "5 text 2.5 1.234567e+06 <no value> <no value> 7"},
    {"{{.m.a}}{{.m.zz}}|{{.missing.x}}", "1<no value>|<no value>"},
    {"{{.nil.x}}", nullptr},
    {"{{.l}} {{.m}} {{.e}}", "[1 two 3 <nil> true] map[a:1 b:2] []"},
    {"{{.}}", "map[big:1.234567e+06 e:[] f:2.5 l:[1 two 3 <nil> true] m:map[a:1 b:2] n:5 nil:<nil> s:text u:7]"},
    {"{{range .l}}[{{.}}]{{end}}", "[1][two][3][<no value>][true]"},
    {"{{range $i, $e := .l}}{{$i}}={{$e}},{{end}}", "0=1,1=two,2=3,3=<no value>,4=true,"},
    {"{{range $k, $v := .m}}{{$k}}={{$v}};{{else}}none{{end}}", "a=1;b=2;"},
    {"{{range .e}}x{{else}}none{{end}}", "none"},
    {"{{range 3}}{{.}}{{end}}", "012"},
    {"{{range $i := .n}}{{$i}}{{end}}", "01234"},
    {"{{range $i, $j := 3}}{{$i}}{{end}}", nullptr},
    {"{{range .s}}{{.}}{{end}}", nullptr},
    {"{{range .nil}}{{.}}{{else}}nothing{{end}}", "nothing"},
    {"{{range .l}}{{if eq . \"two\"}}{{break}}{{end}}{{.}}{{end}}", nullptr},
    {"{{range $i, $e := .l}}{{if eq $i 1}}{{continue}}{{end}}{{$e}} {{end}}", "1 3 <no value> true "},
    {"{{break}}", nullptr},
    {"{{if .s}}yes{{end}}{{if .missing}}no{{else}}else{{end}}", "yeselse"},
    {"{{if eq .n 4}}4{{else if eq .n 5}}5{{else}}x{{end}}", "5"},
    {"{{with .m}}{{.a}}{{$.n}}{{end}}", "15"},
    {"{{with .missing}}a{{else with .s}}{{.}}{{else}}b{{end}}", "text"},
    {"{{with $x := .n}}{{$x}}{{end}}{{$x}}", nullptr},
    {"{{$x := 1}}{{$x}}{{$x = 2}}{{$x}}{{if true}}{{$x = 3}}{{$y := 5}}{{end}}{{$x}}", "123"},
    {"{{$x = 3}}", nullptr},
    {"{{define \"t\"}}<{{.}}>{{end}}{{template \"t\" .n}}{{template \"t\"}}{{template \"t\" .m}}",
     "<5><<no value>><map[a:1 b:2]>"},
    {"{{block \"b\" .s}}[{{.}}]{{end}}", "[text]"},
    {"{{template \"zz\"}}", nullptr},
    {"{{- \"a\" -}}  b  {{- \"c\" }} d {{ \"e\" -}}   \n f", "abc d ef"},
    {"  {{- /* comment */ -}}  x", "x"},
    {"{{/* a */}}b", "b"},
    {"{{ /* a */ }}b", nullptr},
    {"{{print 1 2 \"a\" \"b\" 3 4.5 true nil}}", "1 2ab3 4.5 true <nil>"},
    {"{{println \"a\" 1}}", "a 1\n"},
    {"{{printf \"%d %s %v %q %x %5d|%-5d|%05d %+d\" .n .s .l .s .s 42 42 42 42}}",
     "5 text [1 two 3 <nil> true] \"text\" 74657874    42|42   |00042 +42"},
    {"{{printf \"%t %v %.2f %8.3f %e %g %G\" true false 3.14159 2.5 12345.678 1e21 1e-7}}",
     "true false 3.14    2.500 1.234568e+04 1e+21 1E-07"},
    {"{{printf \"%s %d\" 1 \"a\"}}", "%!s(int=1) %!d(string=a)"},
    {"{{printf \"%d\"}}", "%!d(MISSING)"},
    {"{{printf \"%d\" 1 2}}", "1%!(EXTRA int=2)"},
    {"{{printf \"%!\"}}", "%!!(MISSING)"},
    {"{{printf \"%z\" 1}}", "%!z(int=1)"},
    {"{{printf \"%[2]d %[1]d\" 1 2}}", "2 1"},
    {"{{printf \"%*d\" 5 42}}", "   42"},
    {"{{printf \"%v %+v %#v %T\" .m .m .m .m}}",
     "map[a:1 b:2] map[a:1 b:2] map[string]string{\"a\":\"1\", \"b\":\"2\"} map[string]string"},
    {"{{printf \"%#v %#v %#v %#v\" .l .s .n .f}}",
     "[]interface {}{1, \"two\", 3, interface {}(nil), true} \"text\" 5 2.5"},
    {"{{printf \"%T %T %T %T %T %T\" .l .s .n .f .nil .u}}", "[]interface {} string int float64 <nil> uint64"},
    {"{{printf \"%c %U %#U %q\" 65 8364 8364 8364}}", "A U+20AC U+20AC '€' '€'"},
    {"{{printf \"%b %o %O %#x %#o %X\" 5 8 8 255 8 255}}", "101 10 0o10 0xff 010 FF"},
    {"{{printf \"%6.2f|%-8s|%8s|%.2s\" 3.14159 \"ab\" \"cd\" \"efgh\"}}", "  3.14|ab      |      cd|ef"},
    {"{{printf \"%05s|%x|% x|%#x|%# x\" \"ab\" \"hi\" \"hi\" \"hi\" \"hi\"}}", "000ab|6869|68 69|0x6869|0x68 0x69"},
    {"{{len .s}} {{len .l}} {{len .m}}", "4 5 2"},
    {"{{len .n}}", nullptr},
    {"{{index .l 1}} {{index .m \"a\"}} {{index .m \"zz\"}}| {{index .s 0}}", "two 1 | 116"},
    {"{{index .l 9}}", nullptr},
    {"{{index . \"m\" \"b\"}}", "2"},
    {"{{index .nil 1}}", nullptr},
    {"{{slice .s 1 3}} {{slice .l 1 2}} {{slice .s 2}}", "ex [two] xt"},
    {"{{slice .s 3 1}}", nullptr},
    {"{{and 1 0 2}} {{and 1 2}} {{or 0 \"\" 3}} {{or 0 \"\"}}| {{not 0}} {{not .s}}", "0 2 3 | true false"},
    {"{{and}}", nullptr},
    {"{{eq 1 1}} {{eq 1 2 1}} {{ne 1 2}} {{lt 1 2}} {{le 2 2}} {{gt 3 2}} {{ge 1 2}} {{lt \"a\" \"b\"}} {{lt 1.5 2.5}}",
     "true true true true true true false true true"},
    {"{{eq 1 1.0}}", nullptr},
    {"{{eq \"a\" 1}}", nullptr},
    {"{{eq .nil nil}}", "true"},
    {"{{eq .missing 1}}", "false"},
    {"{{eq .m .m}}", nullptr},
    {"{{lt true false}}", nullptr},
    {"{{eq 5 .u}} {{eq .u 7}} {{lt .u 8}}", "false true true"},
    {"{{html \"<a href='x'>&\"</a>\"}}", nullptr},
    {"{{js \"it's <b> \"x\" & = \\\"}}", nullptr},
    {"{{urlquery \"a b&c=d/é~\"}}", "a+b%26c%3Dd%2F%C3%A9~"},
    {"{{\"quoted\" | printf \"%s-%s\" \"x\"}}", "x-quoted"},
    {"{{.s | len | printf \"%03d\"}}", "004"},
    {"{{(index .l 1)}} {{(.m).a}} {{(printf \"%s\" .s) | len}}", "two 1 4"},
    {"{{1 | 2}}", nullptr},
    {"{{.n 1}}", nullptr},
    {"{{nil}}", nullptr},
    {"{{true}} {{false}} {{'a'}} {{'\\n'}} {{0x1F}} {{1e3}} {{1_000}} {{.5}} {{-3}} {{+3}} {{0b11}} {{0o17}} {{017}} "
     "{{1.0}}",
     "true false 97 10 31 1000 1000 0.5 -3 3 3 15 15 1"},
    {"{{99999999999999999999}}", nullptr},
    {"{{`raw \\n \"x\"`}} {{\"tab\\tnl\\n\\x41\\u00e9\\101\"}}", "raw \\n \"x\" tab\tnl\nAéA"},
    {"{{\"unterminated}}", nullptr},
    {"{{.s", nullptr},
    {"{{if .s}}x", nullptr},
    {"{{end}}", nullptr},
    {"{{else}}", nullptr},
    {"{{if}}x{{end}}", nullptr},
    {"{{foo}}", nullptr},
    {"{{.s.x}}", nullptr},
    {"{{.s.}}", nullptr},
    {"{{$}}", "map[big:1.234567e+06 e:[] f:2.5 l:[1 two 3 <nil> true] m:map[a:1 b:2] n:5 nil:<nil> s:text u:7]"},
    {"{{$.n}}", "5"},
    {"{{range $i, $e := .l}}{{end}}{{$i}}", nullptr},
    {"{{range $v := .e}}{{else}}{{len $v}}{{end}}", "0"},
    {"{{html nil \"a\"}} {{js .missing}}", "&lt;no value&gt;a \\u003Cno value\\u003E"},
    {"{{with .n}}{{.}}{{end}}{{with 0}}a{{else}}b{{end}}", "5b"},
    {"{{define \"a\"}}x{{define \"b\"}}{{end}}{{end}}", nullptr},
    {"{{define \"a\"}}1{{end}}{{define \"a\"}}2{{end}}{{template \"a\"}}", nullptr},
    {"{{ .n }}{{.n}}{{  .n  }}", "555"},
    {"{{\"}}\"}}", "}}"},
    {"{{if and .s (eq .n 5)}}both{{end}}", "both"},
    {"{{if or .missing (not .nil)}}either{{end}}", "either"},
    {"{{range $x := .l}}{{$x}}{{end}}", "1two3<no value>true"},
    {"{{$a := .l}}{{range $a}}{{.}}{{end}}", "1two3<no value>true"},
    {"{{len (slice .l 0 2)}}", "2"},
    {"{{call .s}}", nullptr},
    {"{{print}}|{{println}}|", "|\n|"},
    {"{{print \"a\" 1 2 \"b\" 3 nil}}", "a1 2b3 <nil>"},
    {"{{printf \"%v %d %s\" nil nil nil}}", "<nil> %!d(<nil>) %!s(<nil>)"},
    {"{{printf \"%6v|%-6v|%06d|%x\" true \"a\" -42 -42}}", "  true|a     |-00042|-2a"},
    {"{{printf \"%v\" 100000.0}} {{printf \"%v\" 1000000.0}} {{printf \"%v\" 0.00001}} {{printf \"%v\" 123456789.0}} "
     "{{printf \"%v\" 0.1}}",
     "100000 1e+06 1e-05 1.23456789e+08 0.1"},
    {"{{printf \"%.3g %.10g %g %g\" 1234.5678 1234.5678 100000.0 1000000.0}}", "1.23e+03 1234.5678 100000 1e+06"},
    {"{{printf \"%+.2e %#g %#.3x\" 12345.678 1.0 1}}", "+1.23e+04 1.00000 0x001"},
    {"{{printf \"%t\" 1}} {{printf \"%f\" 1}} {{printf \"%d\" 1.5}}", "%!t(int=1) %!f(int=1) %!d(float64=1.5)"},
    {"{{printf \"% d %+d % d\" 5 5 -5}}", " 5 +5 -5"},
    {"{{printf \"%3c|%-3c|%03d|%+03d\" 65 65 7 7}}", "  A|A  |007|+07"},
    {"{{printf \"%.0f %.1f %5.1f%%\" 2.5 0.05 99.5}}", "2 0.1  99.5%"},
    {"{{/* unclosed", nullptr},
    {"{{/* x */ y}}", nullptr},
    {"{{- .n}} {{.n -}} z", "5 5z"},
    {"{{-3}} {{- 3}}", "-33"},
    {"{{.n-}}", nullptr},
    {"{{.l.0}}", nullptr},
    {"{{ template \"x\" }}", nullptr},
    {"{{block \"x\" .}}{{end}}|", "|"},
    {"{{range .l}}{{else}}{{else}}{{end}}", nullptr},
    {"{{if true}}{{else if}}{{end}}", nullptr},
    {"{{.n | print \"x\" | printf \"%s%s\" \"y\"}}", "yx5"},
    {"{{\"a\" \"b\"}}", nullptr},
    {"{{print (1)}} {{print((2))}}", nullptr},
    {"{{print .n.x}}", nullptr},
    {"{{$v := .missing}}{{$v.x}}", "<no value>"},
    {"{{with $y := 5}}{{$y}}{{end}}{{with $y := 6}}{{$y}}{{end}}", "56"},
    {"{{range $k, $v := .m}}{{$k}}{{range $.l}}{{.}}{{end}}{{end}}", "a1two3<no value>trueb1two3<no value>true"},
    {"{{printf \"%v\" (slice .l 0 0)}} {{printf \"%s\" .l}} {{printf \"%q\" .l}} {{printf \"%5d\" .l}}",
     "[] [%!s(int=1) two %!s(float64=3) <nil> %!s(bool=true)] ['\\x01' \"two\" %!q(float64=3) <nil> %!q(bool=true)] [  "
     "  1 %!d(string=  two) %!d(float64=    3) <nil> %!d(bool= true)]"},
    {"{{printf \"%x\" 3.5}} {{printf \"%b\" 1.0}} {{printf \"%08.3f|%+08.3f|%-8.2f|\" 3.14159 3.14159 3.14159}}",
     "0x1.cp+01 4503599627370496p-52 0003.142|+003.142|3.14    |"},
};

TEST(Render, AsGoDoes) {
  const Value data = sample();
  for (const Row& row : kRows) {
    const Result<std::string> out = render(row.text, data, {});
    ASSERT_EQ(out.ok(), row.result != nullptr) << row.text << ": " << (out.ok() ? *out : out.error().message());
    if (out.ok()) EXPECT_EQ(*out, row.result) << row.text;
  }
}

TEST(Render, ErrorsSayWhereAndWhat) {
  const Row rows[] = {
      {"a\nb {{ foo }}", "line 2: function \"foo\" is not known"},
      {"{{ if .s }}\nx", "line 1: {{if}} has no {{end}}"},
      {"\n{{ range .l }}\n{{ index . 9 }}\n{{ end }}", "line 3: index: can't index item of type int"},
      {"{{ .s", "line 1: {{ without }}"},
      {"{{ $x }}", "line 1: undefined variable $x"},
      {"{{ .s.x }}", "line 1: .s.x: can't evaluate field x in type string"},
      {"{{ template \"t\" }}{{ define \"t\" }}\n{{ len 5 }}{{ end }}", "line 2: len: len of type int"},
      {"{{ end }}", "line 1: unexpected {{end}}"},
  };
  for (const Row& row : rows) {
    const Result<std::string> out = render(row.text, sample(), {});
    ASSERT_FALSE(out.ok()) << row.text;
    EXPECT_EQ(out.error().message(), row.result) << row.text;
  }
}

TEST(Render, MissingKeys) {
  const std::string text = "{{ .zz }}|{{ .m.zz }}";
  EXPECT_EQ(*render(text, sample(), {}), "<no value>|<no value>");
  EXPECT_EQ(*render(text, sample(), {}, {.missing_key = Options::MissingKey::kZero}), "<no value>|");
  EXPECT_FALSE(render(text, sample(), {}, {.missing_key = Options::MissingKey::kError}).ok());
}

TEST(Render, StructsHaveTheirFieldsAlone) {
  const Value node(Record{"api.Node", {{"ID", Value("abc")}, {"Meta", Value()}}});
  EXPECT_EQ(*render("{{ .ID }} {{ . }} {{ printf \"%+v\" . }}", node, {}), "abc {abc <nil>} {ID:abc Meta:<nil>}");
  EXPECT_EQ(render("{{ .Name }}", node, {}).error().message(),
            "line 1: .Name: can't evaluate field Name in type api.Node");
  EXPECT_FALSE(render("{{ .Meta.x }}", node, {}).ok());
}

TEST(Render, FunctionsOfTheCallerWin) {
  Functions functions;
  functions["len"] = [](std::span<const Value>) -> Result<Value> { return Value("mine"); };
  functions["fails"] = [](std::span<const Value>) -> Result<Value> { return Error(Code::kInvalid, "why"); };
  EXPECT_EQ(*render("{{ len 1 }}", {}, functions), "mine");
  EXPECT_EQ(render("{{ fails }}", {}, functions).error().message(), "line 1: fails: why");
  EXPECT_EQ(*render("<< print 1 >> {{ x }}", {}, functions, {.left = "<<", .right = ">>"}), "1 {{ x }}");
}

// What would never end, or fill the memory, ends with a word.
TEST(Render, HasLimits) {
  for (const char* text :
       {"{{ define \"t\" }}{{ template \"t\" }}{{ end }}{{ template \"t\" }}", "{{ range 1000000000000 }}{{ end }}",
        "{{ define \"t\" }}{{ range 100000 }}{{ print 1234567890 }}{{ end }}{{ end }}{{ range 100000 }}{{ template "
        "\"t\" }}{{ end }}"}) {
    const Result<std::string> out = render(text, {}, {}, {.max_steps = 20'000});
    ASSERT_FALSE(out.ok()) << text;
    EXPECT_EQ(out.error().code(), Code::kExhausted) << out.error().message();
  }
  std::string deep;
  for (int i = 0; i < 5000; ++i) deep += "{{ if 1 }}";
  EXPECT_EQ(render(deep, {}, {}).error().code(), Code::kExhausted);
  EXPECT_EQ(render("{{ " + std::string(5000, '(') + "1" + std::string(5000, ')') + " }}", {}, {}).error().code(),
            Code::kExhausted);
}

TEST(Calls, AreFoundWithTheirFirstText) {
  const auto calls =
      find_calls("{{ env \"A\" }}\n{{ with secret \"kv/db\" }}{{ .x | toUpper }}{{ end }}{{ if (key .k) }}{{ end }}");
  ASSERT_TRUE(calls.ok()) << calls.error().message();
  std::string seen;
  for (const Call& call : *calls) seen += std::format("{}:{}({}) ", call.line, call.function, call.argument);
  EXPECT_EQ(seen, "1:env(A) 2:secret(kv/db) 2:toUpper() 2:key() ");
}

// ---- Properties ----

std::string any_text(Rng& rng, size_t length) {
  std::string out;
  for (size_t i = 0; i < length; ++i) {
    if (rng.below(4) == 0) append_rune(out, static_cast<uint32_t>(rng.below(0x3000)));
    else out += static_cast<char>(rng.below(128));
  }
  return out;
}

TEST(Properties, WhatIsQuotedIsReadBack) {
  SeededRng rng(1);
  for (int i = 0; i < 2000; ++i) {
    const std::string text = any_text(rng, rng.below(20));
    for (const Quote how : {Quote::kPlain, Quote::kAscii, Quote::kRaw}) {
      const std::string source = "{{ " + quote_text(text, how) + " }}";
      const Result<std::string> out = render(source, {}, {});
      ASSERT_TRUE(out.ok()) << source << out.error().message();
      ASSERT_EQ(*out, text) << source;
    }
  }
}

TEST(Properties, NumbersAreReadBack) {
  SeededRng rng(2);
  for (int i = 0; i < 2000; ++i) {
    const auto whole = static_cast<int64_t>(rng.next() >> rng.below(64));
    ASSERT_EQ(*render(std::format("{{{{ {} }}}}", whole), {}, {}), std::to_string(whole));
    const double real = static_cast<double>(whole) / static_cast<double>(1 + rng.below(1'000'000));
    for (const char verb : {'g', 'e'}) ASSERT_EQ(*parse_double(format_float(real, verb, -1)), real) << real;
  }
}

// Pieces of templates in any order: an answer or an error, and the same again.
TEST(Properties, AnythingEnds) {
  static constexpr const char* kPieces[] = {
      "{{",       "}}",    "{{-",   "-}}",   " ",    "if", "else",    "end",      "range", "with",  "define",
      "template", "block", "break", "\"t\"", "`",    "'",  "$x",      ":=",       "=",     ",",     "|",
      "(",        ")",     ".",     ".l",    ".m.a", "$",  "printf",  "index",    "eq",    "nil",   "true",
      "/*",       "*/",    "1",     "2.5",   "x",    "\n", "\"%5v\"", "\"%[1]\"", "len",   "slice", "and",
      "or",       "not",   "print", "\\",    "\xff", "0x", "1e9"};
  SeededRng rng(3);
  const Value data = sample();
  int good = 0;
  for (int i = 0; i < 20'000; ++i) {
    std::string text = rng.below(2) == 0 ? "{{" : "";
    for (uint64_t n = rng.below(14); n > 0; --n)
      text += std::string(kPieces[rng.below(std::size(kPieces))]) + (rng.below(2) == 0 ? " " : "");
    const Result<std::string> out = render(text, data, {}), again = render(text, data, {});
    ASSERT_EQ(out.ok(), again.ok()) << text;
    if (out.ok()) ASSERT_EQ(*out, *again) << text;
    good += out.ok() ? 1 : 0;
  }
  EXPECT_GT(good, 500) << "most of them are refused for the first slip: nothing is shown";
}

}  // namespace
}  // namespace steppe::gotemplate
