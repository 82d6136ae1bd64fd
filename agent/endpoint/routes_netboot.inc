// Rows of route.cc: machines that start over the network.
