#include "agent/lib/gotemplate/providers.h"

#include <algorithm>
#include <string>

#include "agent/lib/gotemplate/builtins.h"

namespace steppe::gotemplate {

std::string_view provider_of(std::string_view function) {
  static constexpr std::string_view kConsul[] = {"connect",  "caRoots",          "caLeaf",          "partitions",
                                                 "peerings", "exportedServices", "importedServices"};
  return std::ranges::contains(kConsul, function) ? "Consul's service mesh" : "";
}

bool is_lookup_function(std::string_view function) {
  static constexpr std::string_view kLookups =
      " datacenters key keyExists keyOrDefault ls node nodes nomadService nomadServices pkiCert safeLs safeTree secret "
      "secrets service services tree ";
  return kLookups.contains(" " + std::string(function) + " ");
}

bool is_task_function(std::string_view function) {
  static constexpr std::string_view kOwn =
      " add and base64Decode base64Encode base64URLDecode base64URLEncode byKey byMeta byPort byTag contains "
      "containsAll containsAny containsNone containsNotAll divide env envOrDefault executeTemplate explode "
      "explodeMap file hmacSHA256Hex in indent join loop maximum md5sum mergeMap mergeMapWithOverride minimum "
      "modulo multiply mustEnv nomadVar nomadVarExists nomadVarList nomadVarListSafe or parseBool parseFloat "
      "parseInt parseJSON parseUint parseYAML regexMatch regexReplaceAll replaceAll scratch sha256Hex sockaddr "
      "spew_sprintf split splitToMap subtract timestamp toJSON toJSONPretty toLower toTOML toTitle toUnescapedJSON "
      "toUnescapedJSONPretty toUpper toYAML trim trimPrefix trimSpace trimSuffix ";
  static constexpr std::string_view kSprig =
      " abbrev add add1 add1f addf adler32sum all any append atoi b32dec b32enc b64dec b64enc base biggest camelcase "
      "cat ceil chunk clean coalesce compact concat contains date dateModify date_modify deepCopy deepEqual default "
      "dict dig dir div divf duration empty ext fail first float64 floor fromJson get has hasKey hasPrefix "
      "hasSuffix htmlDate indent initial initials int int64 isAbs join kebabcase keys kindIs kindOf last list lower "
      "max maxf merge mergeOverwrite min minf mod mul mulf mustAppend mustChunk mustCompact mustDeepCopy mustFirst "
      "mustFromJson mustHas mustInitial mustLast mustMerge mustMergeOverwrite mustPrepend mustPush mustRegexFind "
      "mustRegexFindAll mustRegexMatch mustRegexReplaceAll mustRegexReplaceAllLiteral mustRegexSplit mustRest "
      "mustReverse mustSlice mustToJson mustToPrettyJson mustToRawJson mustUniq mustWithout nindent nospace now "
      "omit osBase osClean osDir osExt osIsAbs pick pluck plural prepend push quote regexFind regexFindAll "
      "regexMatch regexQuoteMeta regexReplaceAll regexReplaceAllLiteral regexSplit repeat replace rest reverse "
      "round semver semverCompare seq set sha1sum sha256sum sha512sum slice snakecase sortAlpha split splitList "
      "splitn squote sub subf substr swapcase ternary title toDecimal toJson toPrettyJson toRawJson toString "
      "toStrings trim trimAll trimPrefix trimSuffix trimall trunc tuple typeIs typeOf uniq unixEpoch unset until "
      "untilStep untitle upper urlJoin urlParse values without wrap ";
  constexpr std::string_view kPrefix = "sprig_";
  const bool of_sprig = function.starts_with(kPrefix);
  const std::string word = " " + std::string(function.substr(of_sprig ? kPrefix.size() : 0)) + " ";
  return (of_sprig ? kSprig : kOwn).contains(word) || builtins().contains(function) || is_lookup_function(function);
}

}  // namespace steppe::gotemplate
