# Training: a library on the public headers alone, for programs that train their own models.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cpp)
add_library(troupe_train STATIC ${sources})
troupe_includes(troupe_train ${CMAKE_CURRENT_SOURCE_DIR}/..)
target_include_directories(troupe_train SYSTEM PRIVATE ${NLOHMANN_INCLUDE} ${ZSTD_INCLUDE})
target_link_libraries(troupe_train PUBLIC troupe_actors PRIVATE ${ZSTD_LIBRARY})
set_target_properties(troupe_train PROPERTIES EXPORT_NAME train)
add_library(troupe::train ALIAS troupe_train)
troupe_batches(troupe_train)
