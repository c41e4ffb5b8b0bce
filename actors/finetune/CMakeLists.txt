# Fine-tuning: everything that needs no libtorch. It combines the data, training and serving libraries.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cpp)
troupe_public_library(finetune ${sources})
target_include_directories(troupe_finetune SYSTEM PRIVATE ${NLOHMANN_INCLUDE} ${EIGEN_INCLUDE})
target_link_libraries(troupe_finetune PUBLIC troupe_train troupe_data PRIVATE troupe_serve troupe_settings)
troupe_use_precompiled(troupe_precompiled_json troupe_finetune)
troupe_batch(troupe_finetune all LIGHT FILES *)
