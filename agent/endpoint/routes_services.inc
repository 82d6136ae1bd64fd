// Rows of route.cc: services and checks.
    {kGet, "/v1/services", kServiceList, kNone, kField, "namespaces", "", "provider"},
    {kGet, "/v1/service/:name", kServiceGet, kNone, kField, "services", "", "choose provider"},
    {kDelete, "/v1/service/:name/:id", kServiceDelete, kNone, kEmpty},
    {kGet, "/v1/job/:job_id/services", kJobServices, kNone, kField, "services", "", "provider"},
    {kGet, "/v1/allocation/:alloc_id/services", kAllocServices, kNone, kField, "services"},
    {kGet, "/v1/allocation/:alloc_id/checks", kAllocationsChecks, kNone, kField, "results"},
    {kGet, "/v1/client/allocation/:alloc_id/checks", kAllocationsChecks, kNone, kField, "results"},
