# Serving: a library on the public headers alone, used by the command and by programs that push and serve models.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cpp)
# The library embeds the Python runner.
troupe_embed_python(PYTHON_FILES)
configure_file(model/process/python_files.cpp.in python_files.cpp @ONLY)
add_library(troupe_serve STATIC ${sources} ${CMAKE_CURRENT_BINARY_DIR}/python_files.cpp)
troupe_includes(troupe_serve ${CMAKE_CURRENT_SOURCE_DIR}/..)
target_include_directories(troupe_serve SYSTEM PRIVATE ${NLOHMANN_INCLUDE} ${SIMDJSON_INCLUDE})
target_link_libraries(troupe_serve PUBLIC troupe_actors troupe_settings PRIVATE ${SIMDJSON_LIBRARY} OpenSSL::Crypto ${CMAKE_DL_LIBS})
set_target_properties(troupe_serve PROPERTIES EXPORT_NAME serve)
add_library(troupe::serve ALIAS troupe_serve)
troupe_batches(troupe_serve)
