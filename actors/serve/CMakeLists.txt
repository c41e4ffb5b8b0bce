# Serving: a library on the public headers alone, used by the command and by programs that push and serve models.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cpp)
# The library embeds the Python runner.
troupe_embed_python(PYTHON_FILES python ${troupe_SOURCE_DIR}/runtime/supervisor/python)
configure_file(process/python_files.cpp.in python_files.cpp @ONLY)
troupe_public_library(serve ${sources} ${CMAKE_CURRENT_BINARY_DIR}/python_files.cpp)
target_include_directories(troupe_serve SYSTEM PRIVATE ${NLOHMANN_INCLUDE} ${SIMDJSON_INCLUDE})
target_link_libraries(troupe_serve PUBLIC troupe_actors troupe_settings PRIVATE ${SIMDJSON_LIBRARY} OpenSSL::Crypto ${CMAKE_DL_LIBS})
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/python_files.cpp PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
troupe_use_precompiled(troupe_precompiled_json troupe_serve)
troupe_batch(troupe_serve gateway FILES gateway/* rollout/* scheduler/*)
troupe_batch(troupe_serve models FILES model/* process/* protocol/* replica/*)
troupe_batch(troupe_serve engines FILES engine/* openai/*)
troupe_batch(troupe_serve control LIGHT FILES *)
