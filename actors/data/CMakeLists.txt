# Data: a library on the public headers alone, for what comes before training.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cpp)
add_library(troupe_data STATIC ${sources})
troupe_includes(troupe_data ${CMAKE_CURRENT_SOURCE_DIR}/..)
target_include_directories(troupe_data SYSTEM PRIVATE ${NLOHMANN_INCLUDE} ${SIMDJSON_INCLUDE} ${ZSTD_INCLUDE} ${XXHASH_INCLUDE}
                           ${PCRE2_INCLUDE} ${UTF8PROC_INCLUDE})
target_link_libraries(troupe_data PUBLIC troupe_actors PRIVATE ${SIMDJSON_LIBRARY} ${ZSTD_LIBRARY} ${PCRE2_LIBRARY}
                      ${UTF8PROC_LIBRARY} TBB::tbb ZLIB::ZLIB)
set_target_properties(troupe_data PROPERTIES EXPORT_NAME data)
add_library(troupe::data ALIAS troupe_data)
troupe_batches(troupe_data)
