cmake_minimum_required(VERSION 3.16)
project(mine CXX)
include(FetchContent)
# Warnings and folders as in ../vendored, so that a compiler cache serves both.
set(CMAKE_CXX_FLAGS "${CMAKE_CXX_FLAGS} -Wall -Wextra -Wpedantic -Werror")
FetchContent_Declare(troupe GIT_REPOSITORY ${TROUPE_URL} GIT_TAG main SOURCE_DIR ${CMAKE_SOURCE_DIR}/troupe
                     BINARY_DIR ${CMAKE_BINARY_DIR}/troupe)
FetchContent_MakeAvailable(troupe)
add_executable(app main.cpp)
target_link_libraries(app PRIVATE troupe::troupe)
