# The one call of the standard library that reports bad input by an exception (decision 0106).
steppe_room(init/time_zone CATCHES ROOMS init/base)
