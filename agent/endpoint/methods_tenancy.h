#pragma once

// Rows of methods.h: namespaces, quotas, variables and workload identities.
// clang-format off
#define STEPPE_TENANCY_METHODS(X)
// clang-format on
