// The shared code of the programs that serve a library's model files. A gateway starts one for each replica,
// in the model's directory, so the `troupe` command itself links no such library.
#pragma once

#include <troupe/serve.h>

#include <algorithm>
#include <cctype>
#include <cstdio>
#include <cstdlib>
#include <string>

namespace troupe::tools {

// The libraries throw the same exceptions for invalid inputs as for other errors, so only the message tells
// them apart. actors/serve/python/_troupe_serve/formats/library.py has a superset of this list.
inline bool is_about_inputs(std::string why) {
  for (char& c : why) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  constexpr const char* kWords[] = {"shape",         "imension",       "size of tensor", "size mismatch",
                                    "input of size", "expected input", "dtype",          "scalar type",
                                    "input type",    "broadcast",      "out of range",   "out of bounds"};
  return std::ranges::any_of(kWords, [&](const char* words) { return why.find(words) != why.npos; });
}

// `Loaded` is a Model that is constructed from the path of its file.
template <class Loaded>
int run_backend(int argc, char** argv) try {
  const char* file = std::getenv("TROUPE_MODEL_FILE");
  if (argc != 2 || file == nullptr) {
    std::fprintf(stderr, "%s is a serving backend; it is started by `troupe serve deploy`\n", argv[0]);
    return 2;
  }
  Loaded model(std::string("./") + file);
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
