# Artifacts that name a model of Hugging Face: their source, their pin, and the files that it stands for.
steppe_room(agent/model/hub ROOMS agent/lib/url agent/schema init/base)
steppe_fuzz(fuzz_model_source SOURCES model_source_fuzz.cc ROOMS agent/model/hub)
