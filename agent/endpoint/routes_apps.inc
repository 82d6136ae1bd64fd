// Rows of route.cc: Compose files and the ingress.
    {kWrites, "/v1/compose/convert", kComposeConvert, kJson},
    {kGet, "/v1/ingress", kIngressStatus, kNone, kReply, "", "", "job_id"},
    {kWrites, "/v1/ingress/render", kIngressRender, kJson},
