# Fine-tuning: everything that needs no libtorch. It combines the data, training and serving libraries.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cpp)
add_library(troupe_finetune STATIC ${sources})
troupe_includes(troupe_finetune ${CMAKE_CURRENT_SOURCE_DIR}/..)
target_include_directories(troupe_finetune SYSTEM PRIVATE ${NLOHMANN_INCLUDE} ${EIGEN_INCLUDE})
target_link_libraries(troupe_finetune PUBLIC troupe_train troupe_data PRIVATE troupe_serve troupe_settings OpenSSL::Crypto)
set_target_properties(troupe_finetune PROPERTIES EXPORT_NAME finetune)
add_library(troupe::finetune ALIAS troupe_finetune)
troupe_batches(troupe_finetune)
