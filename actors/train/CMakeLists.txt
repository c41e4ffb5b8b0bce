# Training: a library on the public headers alone, for programs that train their own models.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cpp)
troupe_public_library(train ${sources})
target_include_directories(troupe_train SYSTEM PRIVATE ${NLOHMANN_INCLUDE} ${ZSTD_INCLUDE})
target_link_libraries(troupe_train PUBLIC troupe_actors PRIVATE ${ZSTD_LIBRARY})
troupe_use_precompiled(troupe_precompiled_json troupe_train)
troupe_batch(troupe_train rank FILES checkpoint/* parameter_server/* rank/*)
troupe_batch(troupe_train loops FILES loops/*)
troupe_batch(troupe_train run LIGHT FILES *)
