# What the commands and the dashboard ask the head, and how they show it. It has no options.
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
add_library(troupe_client STATIC ${sources})
target_link_libraries(troupe_client PUBLIC troupe_jobs troupe_gcs fmt::fmt)
target_include_directories(troupe_client SYSTEM PUBLIC ${NLOHMANN_INCLUDE})
troupe_use_precompiled(troupe_precompiled_json troupe_client)
troupe_batch(troupe_client all LIGHT FILES *)
