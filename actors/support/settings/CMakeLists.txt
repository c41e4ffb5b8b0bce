# YAML files of settings, with errors that name the line; for the libraries beside this one.
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
troupe_public_library(settings ${sources})
target_include_directories(troupe_settings SYSTEM PRIVATE ${NLOHMANN_INCLUDE} ${YAML_INCLUDE})
target_link_libraries(troupe_settings PUBLIC troupe_actors PRIVATE ${YAML_LIBRARY})
troupe_use_precompiled(troupe_precompiled_json troupe_settings)
troupe_batch(troupe_settings all LIGHT FILES *)
