#include "agent/jobspec/template_library/library.h"

#include <gtest/gtest.h>

#include "agent/lib/gotemplate/format.h"
#include "agent/lib/gotemplate/providers.h"
#include "agent/lib/gotemplate/render.h"

namespace steppe::gotemplate {
namespace {

struct LibraryRow {
  const char* text;
  const char* result;  // null: an error
};

// What consul-template 0.42 makes of each.
constexpr LibraryRow kLibraryRows[] = {
    {R"x({{ base64Decode "aGVs\r\nbG8=\n" }} {{ sprig_b64dec "aGk=\n" }})x", "hello hi"},
    {R"x({{ mergeMapWithOverride (sprig_dict "a" true "b" 1 "c" "x") (sprig_dict "a" false "b" 0 "c" "") | toJSON }})x",
     R"({"a":false,"b":0,"c":""})"},
    {R"x({{ $d := sprig_dict "a" 1 }}{{ $_ := sprig_set $d "b" 2 }}{{ range $k, $v := $d }}{{ $_ := sprig_unset $d "a" }}{{ end }}{{ $d }})x",
     "map[b:2]"},
    {R"x({{ $d := sprig_dict }}{{ sprig_set $d "self" (sprig_list $d) }})x", nullptr},
    {R"x({{ $d := sprig_dict "a" (sprig_dict "x" 1) }}{{ $e := sprig_deepCopy $d }}{{ $_ := sprig_merge $d (sprig_dict "a" (sprig_dict "x" 2 "y" 3)) }}{{ $d }} {{ $e }} {{ sprig_mustMergeOverwrite $e $d (sprig_dict "a" 0) }})x",
     "map[a:map[x:1 y:3]] map[a:map[x:1]] map[a:0]"},
    {R"x({{ sprig_pluck "a" (sprig_dict "a" 1) (sprig_dict "b" 2) }} {{ sprig_slice (sprig_list 1 2 3) 1 }} {{ sprig_chunk 2 (sprig_list 1 2 3) }})x",
     "[1] [2 3] [[1 2] [3]]"},
    {R"x({{ sprig_slice (sprig_list 1) 2 }})x", nullptr},
    {R"x({{ sprig_regexFind "[0-9]+" "a12b3" }} {{ sprig_regexFindAll "[0-9]" "a12b3" -1 }} {{ sprig_regexSplit "z+" "pizza" -1 }} {{ sprig_regexSplit "," "a,b,c" 2 }})x",
     "12 [1 2 3] [pi a] [a b,c]"},
    {R"x({{ sprig_regexReplaceAllLiteral "a(x*)b" "-ab-" "${1}" }} {{ sprig_regexQuoteMeta "1.2" }} {{ (sprig_splitn "$" 2 "a$b$c")._1 }})x",
     R"(-${1}- 1\.2 b$c)"},
    {R"x({{ sprig_snakecase "HTTPServer" }} {{ sprig_kebabcase "FirstName" }} {{ sprig_camelcase "http_server" }} {{ sprig_swapcase "aB" }} {{ sprig_untitle "A Bc" }} {{ sprig_initials "a bc" }})x",
     "http_server first-name HttpServer Ab a bc ab"},
    {R"x({{ sprig_wrap 5 "aa bb cc" }} {{ sprig_b32enc "hi" }} {{ sprig_b32dec "NBUQ====" }})x",
     "aa bb\ncc NBUQ==== hi"},
    {R"x({{ sprig_addf 0.1 0.2 }} {{ sprig_mulf "1.5" 2 }} {{ sprig_divf 10 4 }} {{ sprig_seq 3 }}|{{ sprig_seq 0 2 5 }}|{{ sprig_toDecimal "0777" }} {{ sprig_duration "95" }})x",
     "0.3 3 2.5 1 2 3|0 2 4|511 1m35s"},
    {R"x({{ sprig_divf 1 0 }})x", nullptr},
    {R"x({{ sprig_int "1.0" }} {{ sprig_int "0x10" }} {{ sprig_join "," "a" }} {{ sprig_round 1.26 1 0.7 }} {{ sprig_fromJson "{" }})x",
     "1 16 a 1.2 <no value>"},
    {R"x({{ sprig_mustFromJson "{" }})x", nullptr},
    {R"x({{ $u := sprig_urlParse "http://me:pw@db:80/a?b=1#c" }}{{ $u.hostname }} {{ $u.userinfo }} {{ sprig_urlJoin $u }})x",
     "db me:pw http://me:pw@db:80/a?b=1#c"},
    {R"x({{ range sprig_list "^1.2" "~1.2.0" ">= 1.2, <2 || 3" "1.1 - 1.3" "1.x" ">1.3" "!=1.3.4" }}{{ sprig_semverCompare . "v1.3.4" }} {{ end }}{{ sprig_semverCompare ">1" "2.0.0-rc1" }} {{ (sprig_semver "1.2.3-a").Minor }})x",
     "true false true true true false false false 2"},
    {R"x({{ sprig_date "2006.01.02 15:04:05.000" 86400 }} {{ sprig_date "02.01.2006" (sprig_dateModify "-24h" 86400) }})x",
     "1970.01.02 00:00:00.000 01.01.1970"},
    {R"x({{ range $k, $v := byPort (sprig_list (sprig_dict "Port" 80)) }}{{ $k }}{{ end }} {{ range $k, $v := byMeta "a,n|int" (sprig_list (sprig_dict "ServiceMeta" (sprig_dict "n" "7"))) }}{{ $k }}{{ end }})x",
     "80 _no_a__00007"},
    {"{{ \"a,b,,c\" | split \",\" }}{{ split \",\" \"\" }}", "[a b  c][]"},
    {"{{ range split \" \" \" a b c \" }}[{{.}}]{{end}}", "[a][b][c]"},
    {"{{ splitToMap \",\" \":\" \"a:1,b:2,c\" }} {{ (splitToMap \",\" \":\" \"a:1\").a }}", "map[a:1 b:2] 1"},
    {"{{ \"Hello World\" | toLower }} {{ \"hello wOrld x-y\" | toUpper }} {{ \"hello wOrld x-y it's\" | toTitle }}",
     "hello world HELLO WORLD X-Y Hello WOrld X-Y It's"},
    {"{{ trimSpace \"  a b \" }}|{{ trim \"xy\" \"xyaxy\" }}|{{ trimPrefix \"a\" \"abc\" }}|{{ trimSuffix \"c\" "
     "\"abc\" }}",
     "a b|a|bc|ab"},
    {"{{ replaceAll \"a\" \"b\" \"banana\" }} {{ replaceAll \"\" \"-\" \"ab\" }}", "bbnbnb -a-b-"},
    {"{{ regexReplaceAll \"a(b+)\" \"<$1>\" \"xabbyab\" }} {{ regexReplaceAll \"x*\" \"-\" \"abc\" }} {{ "
     "regexReplaceAll \"(?P<n>b)\" \"${n}${n}$$\" \"abc\" }}",
     "x<bb>y<b> -a-b-c- abb$c"},
    {"{{ regexReplaceAll \"a\" \"$1x\" \"abc\" }} {{ regexReplaceAll \"(a)\" \"$1x\" \"abc\" }} {{ regexReplaceAll "
     "\"(a)\" \"${1}x\" \"abc\" }}",
     "bc bc axbc"},
    {"{{ regexMatch \"^a.c$\" \"abc\" }} {{ regexMatch \"[\" \"abc\" }}", nullptr},
    {"{{ indent 4 \"a\nb\n\nc\" }}", nullptr},
    {"{{ join \"-\" (split \",\" \"a,b\") }}", "a-b"},
    {"{{ base64Encode \"hello?>\" }} {{ base64URLEncode \"hello?>\" }} {{ base64Decode \"aGk=\" }} {{ base64URLDecode "
     "\"aGVsbG8_Pg==\" }}",
     "aGVsbG8/Pg== aGVsbG8_Pg== hi hello?>"},
    {"{{ sha256Hex \"a\" }} {{ md5sum \"a\" }} {{ hmacSHA256Hex \"message\" \"key\" }}",
     "ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb 0cc175b9c0f1b6a831c399e269772661 "
     "6e9ef29b75fffc5b7abae527d58fdadb2fe42e7219011976917343065f58ed4a"},
    {"{{ add 1 2 }} {{ subtract 3 10 }} {{ multiply 3 4 }} {{ divide 2 9 }} {{ modulo 4 9 }} {{ add 1.5 2 }} {{ divide "
     "2.0 9 }}",
     "3 7 12 4 1 3.5 4.5"},
    {"{{ 10 | subtract 3 }} {{ minimum 2 3 }} {{ maximum 2 3 }} {{ maximum 2.5 3 }}", "7 2 3 3"},
    {"{{ divide 0 1 }}", nullptr},
    {"{{ modulo 1.5 2 }}", nullptr},
    {"{{ add \"1\" 2 }}", nullptr},
    {"{{ parseBool \"true\" }} {{ parseBool \"\" }} {{ parseInt \"-12\" }} {{ parseUint \"7\" }} {{ parseFloat "
     "\"1.25\" }} {{ parseInt \"\" }}",
     "true false -12 7 1.25 0"},
    {"{{ parseBool \"yes\" }}", nullptr},
    {"{{ parseInt \"1x\" }}", nullptr},
    {"{{ range loop 3 }}{{.}}{{end}} {{ range loop 5 8 }}{{.}}{{end}} {{ range loop 0 }}{{.}}{{end}} {{ range loop "
     "\"2\" }}{{.}}{{end}}",
     "012 567  01"},
    {"{{ with $d := parseJSON \"{\\\"a\\\":{\\\"b\\\":[1,2.5,\\\"x\\\",null,true]}}\" }}{{ $d.a.b }} {{ index $d.a.b 0 "
     "}}{{ end }}",
     "[1 2.5 x <nil> true] 1"},
    {"{{ parseJSON \"\" }} {{ parseJSON \"[1000000, 12345678]\" }}", "map[] [1e+06 1.2345678e+07]"},
    {"{{ parseJSON \"{\" }}", nullptr},
    {"{{ parseJSON \"{\\\"b\\\":1,\\\"a\\\":[1,{\\\"x\\\":\\\"<&>\\\"}]}\" | toJSON }}",
     "{\"a\":[1,{\"x\":\"\\u003c\\u0026\\u003e\"}],\"b\":1}"},
    {"{{ parseJSON \"{\\\"b\\\":1.5,\\\"a\\\":[1,{\\\"x\\\":\\\"<&>\\\"}],\\\"e\\\":[],\\\"o\\\":{}}\" | toJSONPretty "
     "}}",
     "{\n  \"a\": [\n    1,\n    {\n      \"x\": \"\\u003c\\u0026\\u003e\"\n    }\n  ],\n  \"b\": 1.5,\n  \"e\": [],\n "
     " \"o\": {}\n}"},
    {"{{ parseJSON \"{\\\"b\\\":1,\\\"a\\\":[1,{\\\"x\\\":\\\"<&>\\\"}]}\" | toUnescapedJSON }}",
     "{\"a\":[1,{\"x\":\"<&>\"}],\"b\":1}"},
    {"{{ parseJSON \"{\\\"b\\\":1,\\\"a\\\":[1,{\\\"x\\\":\\\"y\\\",\\\"z\\\":\\\"\\\"}],\\\"s\\\":\\\"a: "
     "b\\\",\\\"n\\\":\\\"5\\\",\\\"t\\\":\\\"true\\\",\\\"e\\\":[],\\\"o\\\":{},\\\"nil\\\":null,\\\"m\\\":{\\\"k\\\":"
     "\\\"v\\\"}}\" | toYAML }}",
     "a:\n- 1\n- x: \"y\"\n  z: \"\"\nb: 1\ne: []\nm:\n  k: v\n\"n\": \"5\"\nnil: null\no: {}\ns: 'a: b'\nt: \"true\""},
    {"{{ parseJSON \"{\\\"list\\\":[[1,2],[3]],\\\"text\\\":\\\"line1\\nline2\\n\\\"}\" | toYAML }}", nullptr},
    {"{{ parseJSON \"[1,\\\"a\\\",{\\\"b\\\":2,\\\"c\\\":3}]\" | toYAML }}", "- 1\n- a\n- b: 2\n  c: 3"},
    {"{{ \"text\" | toYAML }} {{ 5 | toYAML }}", "text 5"},
    {"{{ parseJSON "
     "\"{\\\"title\\\":\\\"x\\\",\\\"owner\\\":{\\\"name\\\":\\\"n\\\",\\\"n\\\":1},\\\"ports\\\":[1,2],\\\"t\\\":[{"
     "\\\"a\\\":\\\"b\\\"},{\\\"a\\\":\\\"c\\\"}]}\" | toTOML }}",
     "ports = [1.0, 2.0]\ntitle = \"x\"\n\n[owner]\n  n = 1.0\n  name = \"n\"\n\n[[t]]\n  a = \"b\"\n\n[[t]]\n  a = "
     "\"c\""},
    {"{{ (parseYAML \"a: 1\nb: [x, y]\nc:\n  d: true\").b }} {{ (parseYAML \"a: 1\").a }} {{ parseYAML \"- 1\n- 2.5\" "
     "}}",
     nullptr},
    {"{{ in (split \",\" \"a,b\") \"a\" }} {{ in (split \",\" \"a,b\") \"c\" }} {{ in \"hello\" \"ell\" }} {{ \"a\" | "
     "contains \"x\" }} {{ split \",\" \"a,b\" | contains \"b\" }}",
     "true false true false true"},
    {"{{ explodeMap (parseJSON \"{\\\"a/b\\\":1,\\\"a/c/d\\\":2,\\\"e\\\":3}\") }}", "map[a:map[b:1 c:map[d:2]] e:3]"},
    {"{{ mergeMap (parseJSON \"{\\\"a\\\":1,\\\"b\\\":{\\\"x\\\":1}}\") (parseJSON "
     "\"{\\\"a\\\":2,\\\"b\\\":{\\\"y\\\":2},\\\"c\\\":3}\") }}",
     "map[a:1 b:map[x:1 y:2] c:3]"},
    {"{{ mergeMapWithOverride (parseJSON \"{\\\"a\\\":1,\\\"b\\\":{\\\"x\\\":1}}\") (parseJSON "
     "\"{\\\"a\\\":2,\\\"b\\\":{\\\"y\\\":2},\\\"c\\\":3}\") }}",
     "map[a:2 b:map[x:1 y:2] c:3]"},
    {"{{ scratch.Set \"k\" \"v\" }}{{ scratch.Get \"k\" }}{{ scratch.Key \"k\" }}{{ scratch.Key \"z\" }}{{ "
     "scratch.SetX \"k\" \"w\" }}{{ scratch.Get \"k\" }}{{ scratch.Get \"zz\" }}",
     "vtruefalsev<no value>"},
    {"{{ scratch.MapSet \"m\" \"a\" 1 }}{{ scratch.MapSet \"m\" \"b\" 2 }}{{ scratch.MapSetX \"m\" \"a\" 5 }}{{ "
     "scratch.MapValues \"m\" }}{{ scratch.Get \"m\" }}",
     "[1 2]map[a:1 b:2]"},
    {"{{ range scratch.MapValues \"none\" }}x{{else}}none{{ end }}", "none"},
    {"{{ sprig_trunc 3 \"abcdef\" }} {{ sprig_trunc -3 \"abcdef\" }} {{ sprig_substr 1 3 \"abcdef\" }} {{ sprig_repeat "
     "3 \"ab\" }}",
     "abc def bc ababab"},
    {"{{ sprig_default \"d\" \"\" }} {{ sprig_default \"d\" \"x\" }} {{ sprig_ternary \"a\" \"b\" true }} {{ "
     "sprig_coalesce \"\" 0 \"x\" }} {{ sprig_empty \"\" }}",
     "d x a x true"},
    {"{{ sprig_list 1 \"a\" 2 }} {{ sprig_first (sprig_list 1 2) }} {{ sprig_last (sprig_list 1 2) }} {{ sprig_rest "
     "(sprig_list 1 2 3) }} {{ sprig_initial (sprig_list 1 2 3) }} {{ sprig_reverse (sprig_list 1 2 3) }}",
     "[1 a 2] 1 2 [2 3] [1 2] [3 2 1]"},
    {"{{ sprig_dict \"a\" 1 \"b\" 2 }} {{ sprig_get (sprig_dict \"a\" 1) \"a\" }} {{ sprig_hasKey (sprig_dict \"a\" 1) "
     "\"b\" }} {{ sprig_pick (sprig_dict \"a\" 1 \"b\" 2) \"a\" }} {{ sprig_omit (sprig_dict \"a\" 1 \"b\" 2) \"a\" }}",
     "map[a:1 b:2] 1 false map[a:1] map[b:2]"},
    {"{{ sprig_quote \"a\" 1 }} {{ sprig_squote \"a\" }} {{ sprig_cat \"a\" 1 \"b\" }} {{ sprig_indent 2 \"a\nb\" "
     "}}|{{ sprig_nindent 2 \"a\nb\" }}",
     nullptr},
    {"{{ sprig_add 1 2 3 }} {{ sprig_sub 5 2 }} {{ sprig_mul 2 3 4 }} {{ sprig_div 7 2 }} {{ sprig_mod 7 2 }} {{ "
     "sprig_max 1 5 2 }} {{ sprig_min 4 2 3 }} {{ sprig_add1 4 }}",
     "6 3 24 3 1 5 2 5"},
    {"{{ sprig_ceil 1.2 }} {{ sprig_floor 1.8 }} {{ sprig_round 1.2345 2 }} {{ sprig_int \"12\" }} {{ sprig_float64 "
     "\"1.5\" }} {{ sprig_atoi \"x\" }}",
     "2 1 1.23 12 1.5 0"},
    {"{{ sprig_until 4 }} {{ sprig_untilStep 2 10 3 }} {{ sprig_uniq (sprig_list 1 1 2) }} {{ sprig_has 2 (sprig_list "
     "1 2) }} {{ sprig_without (sprig_list 1 2 3) 2 }} {{ sprig_concat (sprig_list 1) (sprig_list 2) }}",
     "[0 1 2 3] [2 5 8] [1 2] true [1 3] [1 2]"},
    {"{{ sprig_join \",\" (sprig_list \"a\" \"b\") }} {{ sprig_sortAlpha (sprig_list \"b\" \"a\") }} {{ "
     "sprig_splitList \",\" \"a,b\" }} {{ (sprig_split \",\" \"a,b\")._1 }} {{ sprig_compact (sprig_list 1 0 \"\" 2) "
     "}}",
     "a,b [a b] [a b] b [1 2]"},
    {"{{ sprig_upper \"a\" }} {{ sprig_lower \"A\" }} {{ sprig_title \"ab cd\" }} {{ sprig_trim \" a \" }} {{ "
     "sprig_trimAll \"$\" \"$5$\" }} {{ sprig_replace \"a\" \"b\" \"aa\" }} {{ sprig_contains \"a\" \"ba\" }} {{ "
     "sprig_hasPrefix \"a\" \"ab\" }}",
     "A a Ab Cd a 5 bb true true"},
    {"{{ sprig_b64enc \"a\" }} {{ sprig_b64dec \"YQ==\" }} {{ sprig_sha256sum \"a\" }} {{ sprig_sha1sum \"a\" }} {{ "
     "sprig_adler32sum \"a\" }}",
     "YQ== a ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb 86f7e437faa5a7fce15d1ddcb9eaeaea377667b8 "
     "6422626"},
    {"{{ sprig_toJson (sprig_dict \"a\" 1) }} {{ sprig_fromJson \"[1]\" }} {{ sprig_toPrettyJson (sprig_dict \"a\" 1) "
     "}}",
     "{\"a\":1} [1] {\n  \"a\": 1\n}"},
    {"{{ sprig_base \"/a/b.txt\" }} {{ sprig_dir \"/a/b.txt\" }} {{ sprig_ext \"/a/b.txt\" }} {{ sprig_clean "
     "\"/a/../b/./c\" }} {{ sprig_isAbs \"/a\" }} {{ sprig_base \"\" }} {{ sprig_dir \"a\" }}",
     "b.txt /a .txt /b/c true . ."},
    {"{{ sprig_dig \"a\" \"b\" \"d\" (sprig_dict \"a\" (sprig_dict \"b\" 1)) }} {{ sprig_dig \"a\" \"x\" \"d\" "
     "(sprig_dict \"a\" (sprig_dict \"b\" 1)) }}",
     "1 d"},
    {"{{ sprig_kindOf 1 }} {{ sprig_kindOf \"a\" }} {{ sprig_kindOf (sprig_list 1) }} {{ sprig_typeOf 1 }} {{ "
     "sprig_kindIs \"string\" \"a\" }}",
     "int string slice int true"},
    {"{{ sprig_fail \"why\" }}", nullptr},
    {"{{ sprig_plural \"one\" \"many\" 1 }} {{ sprig_plural \"one\" \"many\" 2 }} {{ sprig_nospace \"a b c\" }} {{ "
     "sprig_abbrev 5 \"hello world\" }}",
     "one many abc he..."},
    {"{{ sprig_regexMatch \"a+\" \"caat\" }} {{ sprig_regexReplaceAll \"a(x*)b\" \"-ab-axxb-\" \"${1}W\" }}",
     "true -W-xxW-"},
    {"{{ sprig_append (sprig_list 1) 2 }} {{ sprig_prepend (sprig_list 1) 2 }} {{ sprig_all 1 0 }} {{ sprig_any 1 0 }} "
     "{{ sprig_keys (sprig_dict \"a\" 1) }} {{ sprig_values (sprig_dict \"a\" 1) }}",
     "[1 2] [2 1] false true [a] [1]"},
    {"{{ containsAll (sprig_list \"a\" \"b\") (split \",\" \"a,b,c\") }} {{ containsAny (sprig_list \"x\" \"b\") "
     "(split \",\" \"a,b\") }} {{ containsNone (sprig_list \"x\") (split \",\" \"a\") }} {{ containsNotAll (sprig_list "
     "\"x\" \"a\") (split \",\" \"a\") }}",
     "true true true true"},
    {"{{ with parseJSON \"{\\\"a\\\":1}\" }}{{ .b }}|{{ .b.c }}{{ end }}", nullptr},
    {"{{ with parseJSON \"{\\\"a\\\":1}\" }}{{ .b }}|{{ end }}", "<no value>|"},
};

Result<std::string> render_with_library(std::string_view text) {
  return render(text, {}, consul_template_functions(WallTime{1'767'323'045'120'000'000}),
                {.missing_key = Options::MissingKey::kZero});
}

TEST(Library, AsConsulTemplateDoes) {
  for (const LibraryRow& row : kLibraryRows) {
    const Result<std::string> out = render_with_library(row.text);
    EXPECT_EQ(out.ok(), row.result != nullptr) << row.text << ": " << (out.ok() ? *out : out.error().message());
    if (out.ok() && row.result != nullptr) EXPECT_EQ(*out, row.result) << row.text;
  }
}

TEST(Library, Time) {
  const std::pair<const char*, const char*> cases[] = {
      {"{{ timestamp }}", "2026-01-02T03:04:05Z"},
      {"{{ timestamp \"unix\" }}", "1767323045"},
      {"{{ timestamp \"Mon, 02 Jan 2006 15:04:05 MST\" }}", "Fri, 02 Jan 2026 03:04:05 UTC"},
      {"{{ timestamp \"Monday January _2 3:4:5.000 PM 06 -07:00\" }}", "Friday January  2 3:4:5.120 AM 26 +00:00"},
  };
  for (const auto& [text, result] : cases) EXPECT_EQ(*render_with_library(text), result) << text;
}

TEST(Library, ServicesAndPairsByWhatTheyHold) {
  const auto pair = [](const char* key, const char* value) {
    return Value(Record{"KeyPair", {{"Key", Value(key)}, {"Value", Value(value)}}});
  };
  const auto service = [](const char* name, List tags) {
    return Value(Record{"Service", {{"Name", Value(name)}, {"Tags", Value(std::move(tags))}}});
  };
  Map data;
  data.entries["pairs"] = Value(List{pair("redis/a/b", "3"), pair("elastic/a", "1"), pair("top", "0")});
  data.entries["services"] =
      Value(List{service("web", {Value("blue"), Value("fast")}), service("db", {Value("blue")})});
  const Functions functions = consul_template_functions({});
  EXPECT_EQ(
      *render("{{ range $k, $p := byKey .pairs }}{{ $k }}:{{ range $p }}{{ .Key }}={{ .Value }} {{ end }}{{ end }}",
              data, functions),
      "elastic:a=1 redis:a/b=3 ");
  EXPECT_EQ(*render("{{ with explode .pairs }}{{ .redis.a.b }}{{ .top }}{{ end }}", data, functions), "30");
  EXPECT_EQ(*render("{{ range $t, $s := byTag .services }}{{ $t }}:{{ range $s }}{{ .Name }} {{ end }}{{ end }}", data,
                    functions),
            "blue:web db fast:web ");
}

TEST(Library, BigResultsAreRefused) {
  for (const char* text :
       {"{{ loop 100000000 }}", "{{ sprig_repeat 100000000 \"x\" }}", "{{ sprig_until 100000000 }}"}) {
    const Result<std::string> out = render_with_library(text);
    ASSERT_FALSE(out.ok()) << text;
    EXPECT_EQ(out.error().code(), Code::kExhausted) << out.error().message();
  }
}

TEST(Providers, AreNamed) {
  EXPECT_EQ(provider_of("caRoots"), "Consul's service mesh");
  EXPECT_EQ(provider_of("key"), "");
  EXPECT_EQ(provider_of("toJSON"), "");
}

TEST(Library, ServersKnowEachFunctionByName) {
  for (const auto& [name, function] : consul_template_functions({})) EXPECT_TRUE(is_task_function(name)) << name;
  for (const char* name : {"sprig_htpasswd", "spew_dump", "plugin", "writeToFile", "sprig_", "upper"})
    EXPECT_FALSE(is_task_function(name)) << name;
}

TEST(Library, ExecuteTemplateGivesText) {
  const Functions functions = consul_template_functions({});
  const char* text = R"({{ define "w" }}hello {{ . }}{{ end }}<{{ executeTemplate "w" "you" | toUpper }}>)";
  EXPECT_EQ(render(text, Value(), functions, {.execute_template = true}).value(), "<HELLO YOU>");
  EXPECT_FALSE(render(text, Value(), functions).ok());
  const char* endless = R"({{ define "w" }}{{ executeTemplate "w" }}{{ end }}{{ executeTemplate "w" }})";
  EXPECT_EQ(render(endless, Value(), functions, {.execute_template = true}).error().code(), Code::kExhausted);
}

}  // namespace
}  // namespace steppe::gotemplate
