// Rows of route.cc: namespaces, quotas, variables and workload identities.
