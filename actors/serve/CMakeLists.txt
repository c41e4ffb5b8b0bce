# Serving: a library on the public headers alone, used by the command and by programs that push and serve models.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cpp)
# What runs Python models travels inside of the library.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/model/process/runner.py)
file(READ model/process/runner.py PYTHON_RUNNER)
configure_file(model/process/runner.cpp.in runner.cpp @ONLY)
add_library(troupe_serve STATIC ${sources} ${CMAKE_CURRENT_BINARY_DIR}/runner.cpp)
troupe_includes(troupe_serve ${CMAKE_CURRENT_SOURCE_DIR}/..)
target_include_directories(troupe_serve SYSTEM PRIVATE ${NLOHMANN_INCLUDE} ${SIMDJSON_INCLUDE})
target_link_libraries(troupe_serve PUBLIC troupe_actors troupe_settings PRIVATE ${SIMDJSON_LIBRARY})
set_target_properties(troupe_serve PROPERTIES EXPORT_NAME serve)
add_library(troupe::serve ALIAS troupe_serve)
troupe_batches(troupe_serve)
