# The client of batch jobs, for <troupe/jobs.h>, workflows, the dashboard and the `troupe` command.
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
add_library(troupe_jobs STATIC ${sources})
troupe_includes(troupe_jobs ${CMAKE_CURRENT_SOURCE_DIR}/..)
target_link_libraries(troupe_jobs PUBLIC troupe_actors troupe_settings)
set_target_properties(troupe_jobs PROPERTIES EXPORT_NAME jobs)
add_library(troupe::jobs ALIAS troupe_jobs)
troupe_use_precompiled(troupe_precompiled troupe_jobs)
troupe_batch(troupe_jobs all LIGHT FILES *)
