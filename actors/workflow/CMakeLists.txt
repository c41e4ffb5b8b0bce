# Workflows: the public API, the file, the journal and the decisions. The `troupe` command connects them to the jobs of a cluster.
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
add_library(troupe_workflow STATIC ${sources})
troupe_includes(troupe_workflow ${CMAKE_CURRENT_SOURCE_DIR}/..)
target_include_directories(troupe_workflow SYSTEM PRIVATE ${NLOHMANN_INCLUDE} ${XXHASH_INCLUDE})
target_link_libraries(troupe_workflow PUBLIC troupe_actors troupe_settings)
set_target_properties(troupe_workflow PROPERTIES EXPORT_NAME workflow)
add_library(troupe::workflow ALIAS troupe_workflow)
troupe_batches(troupe_workflow)
