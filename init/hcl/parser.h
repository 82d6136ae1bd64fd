#pragma once

#include <optional>

#include "init/hcl/ast.h"
#include "init/hcl/diagnostic.h"

namespace steppe::hcl {

// Reads HCL native syntax (the specification that HashiCorp publishes with HCL 2). Faults go to `diagnostics`; parsing
// goes on after a faulty attribute or block, so that several faults are found in one run. The tree holds no pointer
// into `source`, only ranges. Time and memory are linear in the text; nesting beyond kMaxSyntaxDepth is an error.
//
// kConfiguration also takes what configuration files written for HCL 1 contain: quoted attribute names, commas between
// the items of a block, several of them on one line, and dotted names and blocks inside `name = { }`.
// kData is the same for files that hold people's texts, such as secrets: "${" and "%{" mean nothing, and a heredoc's lines
// end in "\n" also where the file has "\r\n".
enum class Dialect : uint8_t { kHcl2, kConfiguration, kData };
Body parse_body(const Source& source, Diagnostics& diagnostics, Dialect dialect = Dialect::kHcl2);

// One expression that is the whole text. Null after an error.
ExprPtr parse_expression(const Source& source, Diagnostics& diagnostics);

// The whole text as a template, as if it stood in a heredoc. Null after an error.
ExprPtr parse_template(const Source& source, Diagnostics& diagnostics);

}  // namespace steppe::hcl
