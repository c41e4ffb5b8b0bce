# The client of batch jobs, for <troupe/jobs.h>, workflows, the dashboard and the `troupe` command.
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
troupe_public_library(jobs ${sources})
target_link_libraries(troupe_jobs PUBLIC troupe_actors troupe_settings)
troupe_use_precompiled(troupe_precompiled troupe_jobs)
troupe_batch(troupe_jobs all LIGHT FILES *)
