// Rows of route.cc: tokens, policies, roles and logins.
