#pragma once

#include <format>
#include <string>

// Templates of the standard library that nearly every file uses are compiled once, in std_instances.cc. libstdc++ 14
// leaves them to each file, where std::format alone costs two seconds, and five with the sanitizers. The precompiled
// headers include this one. With another compiler or library it declares nothing, and the build is only slower.
#if defined(__clang__) && _GLIBCXX_RELEASE == 14
#define STEPPE_STD_INSTANCES 1

extern template class std::basic_string<char>;

// Without noinline, clang would still generate the body in each file, to see whether it is worth inlining.
extern template __attribute__((noinline)) std::format_context::iterator std::__format::__do_vformat_to(
    std::format_context::iterator, std::string_view, const std::format_args&, const std::locale*);
#endif
