add_executable(troupe-bench main.cpp raw.cpp calls.cpp durable.cpp durable_upgrade.cpp echo.cpp functions.cpp gangs.cpp groups.cpp objects.cpp object_hosts.cpp reform.cpp steps.cpp deaths.cpp spawns.cpp processes.cpp serving.cpp serving_cluster.cpp serving_models.cpp serving_support.cpp sweeps.cpp sweeps/suggestions.cpp scheduling.cpp scale.cpp training.cpp data.cpp baseline_stream.cpp)
target_link_libraries(troupe-bench PRIVATE troupe_data troupe_serve troupe_sweep troupe_train troupe_actors troupe_gcs OpenSSL::SSL)
set_source_files_properties(sweeps.cpp PROPERTIES COMPILE_DEFINITIONS
                            TROUPE_HUNDRED="${CMAKE_CURRENT_SOURCE_DIR}/sweeps/hundred.py")
troupe_paths(troupe-bench kDigitsFile=${troupe_SOURCE_DIR}/examples/data/digits.csv.gz
             kAllReducePeer=${CMAKE_CURRENT_SOURCE_DIR}/allreduce_peer.py
             kRealModelsScript=${CMAKE_CURRENT_SOURCE_DIR}/serving_peers/real_models.py)
target_include_directories(troupe-bench SYSTEM PRIVATE ${NLOHMANN_INCLUDE})
# The cases that count nanoseconds are compiled alone, like a program of their size.
troupe_batch(troupe-bench serving FILES serving*)
troupe_batch(troupe-bench libraries FILES data.cpp sweeps* training.cpp)
troupe_batch(troupe-bench head FILES scale.cpp scheduling.cpp)
troupe_batch(troupe-bench runtime FILES * EXCEPT calls.cpp functions.cpp raw.cpp main.cpp)
add_executable(troupe-bench-nodes simulated_nodes.cpp)
target_link_libraries(troupe-bench-nodes PRIVATE troupe_runtime)
add_executable(troupe-bench-counter python_counter.cpp echo.cpp)
target_link_libraries(troupe-bench-counter PRIVATE troupe_actors)
add_dependencies(troupe-bench troupe-bench-nodes troupe-bench-counter snippet_model sort_records)
add_custom_command(TARGET troupe-bench POST_BUILD COMMAND ${CMAKE_COMMAND} -E copy
  ${CMAKE_CURRENT_SOURCE_DIR}/hosts ${troupe_BINARY_DIR}/bin/hosts)
foreach(script tune_peer.py train_peer.py jobs jobs_cases.py jobs_slurm.py script_main.py serve_llm llm_client.py fake_engine.py train_torch data_pipelines
               finetune finetune_peer.py train_peer.py parallel shuffle cluster local_cluster.py serve_embeddings shuffle_peer.py workflows
               data_pipeline_peers.py python_calls python_peer.py serve_python python_service.py)
  configure_file(${script} ${troupe_BINARY_DIR}/bin/${script} COPYONLY)
endforeach()
add_subdirectory(sweeps)
