// Rows of route.cc: switching machines on, and off and on again.
    {kGet, "/v1/power", kPowerList, kNone, kField, "machines"},
    {kWrites, "/v1/power/:name", kPowerSet, kJson},
    {kDelete, "/v1/power/:name", kPowerRemove},
    {kWrites, "/v1/power/:name/on", kPowerOn, kOptional},
    {kWrites, "/v1/power/:name/cycle", kPowerCycle, kOptional},
    {kWrites, "/v1/machine/cold-start", kMachineColdStart, kOptional},
