# Data: a library on the public headers alone, for what comes before training.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cpp)
# The library embeds the Python worker and the PyTorch reader.
troupe_embed_python(PYTHON_FILES)
configure_file(bridge/python_files.cpp.in python_files.cpp @ONLY)
troupe_public_library(data ${sources} ${CMAKE_CURRENT_BINARY_DIR}/python_files.cpp)
target_include_directories(troupe_data SYSTEM PRIVATE ${NLOHMANN_INCLUDE} ${SIMDJSON_INCLUDE} ${ZSTD_INCLUDE} ${XXHASH_INCLUDE}
                           ${PCRE2_INCLUDE} ${UTF8PROC_INCLUDE} ${ARCHIVE_INCLUDE})
target_link_libraries(troupe_data PUBLIC troupe_actors PRIVATE troupe_settings ${SIMDJSON_LIBRARY} ${ZSTD_LIBRARY} ${PCRE2_LIBRARY}
                      ${UTF8PROC_LIBRARY} TBB::tbb ZLIB::ZLIB OpenSSL::Crypto ${CMAKE_DL_LIBS})
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/python_files.cpp PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
troupe_use_precompiled(troupe_precompiled_json troupe_data)
troupe_batch(troupe_data read FILES base/* bridge/* read/*)
troupe_batch(troupe_data blocks FILES blocks/* write/* steps/open_piece.cpp steps/partition.cpp steps/shard_file.cpp steps/table_steps.cpp steps/work.cpp)
troupe_batch(troupe_data settings LIGHT FILES records/file_sections.cpp records/source_sections.cpp records/step_sections.cpp)
troupe_batch(troupe_data records FILES records/* run/block_queue.cpp run/source_blocks.cpp run/sources.cpp run/stage_pool.cpp)
troupe_batch(troupe_data steps FILES steps/conversations.cpp steps/contamination.cpp steps/fields.cpp steps/record_encoder.cpp steps/sort_key.cpp steps/record_work.cpp steps/tokenize_work.cpp)
troupe_batch(troupe_data run FILES *)
