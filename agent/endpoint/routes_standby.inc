// Rows of route.cc: standby copies of homes, and failovers to them.
{kGet, "/v1/job/:job_id/standby", kStandbyList},
{kWrites, "/v1/job/:job_id/standby", kStandbyRefresh, kJson},
{kWrites, "/v1/job/:job_id/failover", kStandbyFailOver, kJson},
{kGet, "/v1/client/standby/:copy/:home", kClientStandbyConfirm, kNone, kEmpty},
