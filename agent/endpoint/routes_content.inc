// Rows of route.cc: the content that the servers keep for jobs. agent/content/registry serves the same below /v2/.
{kGet, "/v1/content", kContentList, kNone, kField, "items"},
{kDelete, "/v1/content", kContentRemove, kNone, kEmpty, "", "", "name force"},
{kWrites, "/v1/content", kContentCommit, kJson},
{kGet, "/v1/content/artifact", kContentRead, kNone, kReply, "", "", "digest offset most"},
{kGet, "/v1/content/find", kContentFind, kNone, kField, "blobs", "", "repository reference"},
{kWrites, "/v1/content/upload/:upload_id", kContentWrite, kData, kReply, "", "", "offset size begin cancel"},
