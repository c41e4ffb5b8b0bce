// Finds the function and the source location of code in this process. It keeps the files of the loaded
// objects open, and knows only those that were loaded when it was created. Not thread-safe. What it cannot
// find stays empty.
#pragma once

#include <memory>
#include <string>
#include <vector>

struct Dwfl;

namespace troupe {

struct SourceFrame {
  std::string function;
  std::string file;
  int line = 0;
};

struct Symbol {
  std::string object;  // The path of the executable or the shared library.
  // The inlined functions, innermost first, and then the function that contains them. It is never empty.
  std::vector<SourceFrame> frames;
};

class Symbolizer {
 public:
  Symbolizer();

  Symbol find(const void* address);

 private:
  std::unique_ptr<Dwfl, void (*)(Dwfl*)> session_;
};

}  // namespace troupe
