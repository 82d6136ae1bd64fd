// Rows of route.cc: Compose files, the readers of variables, the cluster's folder and the ingress.
    {kWrites, "/v1/compose/convert", kComposeConvert, kJson},
    {kWrites, "/v1/compose/open", kComposeOpen, kJson},
    {kGet, "/v1/var-readers/:variable_path", kVariablesReaders},
    {kWrites, "/v1/folder/plan", kFolderPlan, kJson},
    {kWrites, "/v1/folder/apply", kFolderApply, kJson},
    {kWrites, "/v1/folder/wait", kFolderWait, kJson},
    {kGet, "/v1/ingress", kIngressStatus, kNone, kReply, "", "", "job_id"},
    {kWrites, "/v1/ingress/render", kIngressRender, kJson},
