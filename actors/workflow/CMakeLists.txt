# Workflows: the public API, the file, the journal, the decisions and the controller.
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
troupe_public_library(workflow ${sources})
target_include_directories(troupe_workflow SYSTEM PRIVATE ${NLOHMANN_INCLUDE} ${XXHASH_INCLUDE})
target_link_libraries(troupe_workflow PUBLIC troupe_jobs troupe_actors troupe_observation troupe_settings)
troupe_use_precompiled(troupe_precompiled_json troupe_workflow)
troupe_batch(troupe_workflow files FILES digests.cpp observation_store.cpp observed_files.cpp paths.cpp)
troupe_batch(troupe_workflow all LIGHT FILES *)
