# How a job names the images and artifacts that the cluster holds.
steppe_room(agent/lib/content_names ROOMS agent/lib/url init/base)
