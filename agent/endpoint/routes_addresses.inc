// Rows of route.cc: floating addresses.
    {kGet, "/v1/addresses", kAddressList, kNone, kField, "addresses"},
    {kWrites, "/v1/addresses", kAddressAdd, kJson},
    {kDelete, "/v1/addresses/:address", kAddressRemove},
