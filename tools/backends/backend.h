// What the programs share that serve a library's own files. A gateway starts one in a model's folder, for
// each replica; so the command itself links no such library.
#pragma once

#include <troupe/serve.h>

#include <cstdio>
#include <filesystem>
#include <set>

namespace troupe::tools {

// `Loaded` is a Model that is made of a path: that of the first file with one of the endings.
template <class Loaded>
int run_backend(const std::set<std::string>& endings, int argc, char** argv) try {
  std::set<std::filesystem::path> files;
  if (argc == 2)
    for (const auto& entry : std::filesystem::recursive_directory_iterator("."))
      if (endings.count(entry.path().extension()) > 0) files.insert(entry.path());
  if (files.empty()) {
    std::fprintf(stderr, "%s is a serving backend; it is started by `troupe serve deploy`\n", argv[0]);
    return 2;
  }
  Loaded model(*files.begin());
  return serve::run_model(model, argc, argv);
} catch (const std::exception& failure) {
  std::string why = failure.what();
  std::fprintf(stderr,
               "%s\nIf the model was saved by a newer library version, set a Python interpreter that has "
               "that version in the deployment file (python: /path/to/python3)\n",
               why.substr(0, why.find("\nException raised")).c_str());
  return 1;
}

}  // namespace troupe::tools
