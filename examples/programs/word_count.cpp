// Counts the words in a list of files, MapReduce style. One task reads each file, and the driver merges the
// counts in completion order.
//
// Usage: word_count FILE…
#include <troupe/troupe.h>

#include <algorithm>
#include <cctype>
#include <cstdio>
#include <fstream>
#include <map>
#include <stdexcept>
#include <string>

using Counts = std::map<std::string, long>;

Counts count(const std::string& path) {
  std::ifstream file(path);
  if (!file) throw std::runtime_error("cannot read " + path);
  Counts counts;
  for (std::string word; file >> word;) {
    std::erase_if(word, [](unsigned char c) { return std::ispunct(c) != 0; });
    std::transform(word.begin(), word.end(), word.begin(), [](unsigned char c) { return std::tolower(c); });
    if (!word.empty()) ++counts[word];
  }
  return counts;
}

int main(int argc, char** argv) try {
  troupe::Runtime runtime(argc, argv);
  std::vector<std::string> paths(argv + 1, argv + argc);
  if (paths.empty()) {
    std::fprintf(stderr, "usage: word_count FILE…\n");
    return 2;
  }
  Counts all;
  for (const Counts& some : troupe::results_of<&count>(paths, troupe::ResultOrder::completion))
    for (const auto& [word, times] : some) all[word] += times;
  for (const auto& [word, times] : all) std::printf("%ld %s\n", times, word.c_str());
} catch (const troupe::Failure& failure) {
  std::fprintf(stderr, "word_count: %s\n", failure.what());
  return 1;
}
