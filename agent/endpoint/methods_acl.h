#pragma once

// Rows of methods.h: tokens, policies, roles and logins.
// clang-format off
#define STEPPE_ACL_METHODS(X)
// clang-format on
