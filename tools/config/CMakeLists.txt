# Readers of the files that configure a head: fleets, queues and the job table of release 0.2.
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
troupe_library(troupe_config SOURCES ${sources} DEPENDS troupe_jobs troupe_settings troupe_gcs troupe_runtime troupe_core)
troupe_batch(troupe_config all LIGHT FILES *)
