# YAML files of settings, with errors that name the line; for the libraries beside this one.
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
add_library(troupe_settings STATIC ${sources})
troupe_includes(troupe_settings ${CMAKE_CURRENT_SOURCE_DIR}/../..)
target_include_directories(troupe_settings SYSTEM PRIVATE ${NLOHMANN_INCLUDE} ${YAML_INCLUDE})
target_link_libraries(troupe_settings PUBLIC troupe_actors PRIVATE ${YAML_LIBRARY})
set_target_properties(troupe_settings PROPERTIES EXPORT_NAME settings)
troupe_use_precompiled(troupe_precompiled_json troupe_settings)
troupe_batch(troupe_settings all LIGHT FILES *)
