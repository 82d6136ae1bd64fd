// Rows of route.cc: images and rollouts.
