# Commands that run on the cluster as jobs: a library on the public headers alone, used by the command `troupe job`.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cpp)
add_library(troupe_jobs STATIC ${sources})
troupe_includes(troupe_jobs ${CMAKE_CURRENT_SOURCE_DIR}/..)
target_include_directories(troupe_jobs SYSTEM PRIVATE ${NLOHMANN_INCLUDE})
target_link_libraries(troupe_jobs PUBLIC troupe_actors)
set_target_properties(troupe_jobs PROPERTIES EXPORT_NAME jobs)
add_library(troupe::jobs ALIAS troupe_jobs)
troupe_batches(troupe_jobs)
