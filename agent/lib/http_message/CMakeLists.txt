# HTTP/1 messages and their parser (decision 0004), for the API's server and for every client.
steppe_room(agent/lib/http_message HOT ROOMS agent/lib/url init/base)
