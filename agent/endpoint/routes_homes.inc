// Rows of route.cc: which node holds the data of each instance.
{kGet, "/v1/job/:job_id/homes", kHomeListOfJob},
{kWrites, "/v1/job/:job_id/homes", kHomeChange, kJson},
{kGet, "/v1/node/:node_id/homes", kHomeListOfNode},
