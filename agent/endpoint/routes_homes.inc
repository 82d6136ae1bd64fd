// Rows of route.cc: which node holds the data of each instance.
{kGet, "/v1/job/:job_id/homes", kHomeListOfJob},
{kWrites, "/v1/job/:job_id/homes", kHomeChange, kJson},
{kGet, "/v1/node/:node_id/homes", kHomeListOfNode, kNone, kReply, "", "", "node_pool"},
{kGet, "/v1/operator/scheduler/homes", kHomeGetSettings, kNone, kField, "settings"},
{kWrites, "/v1/operator/scheduler/homes", kHomeSetSettings, kJson, kField, "settings"},
