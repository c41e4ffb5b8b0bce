// The command loop of the clients in this directory (bank.py).
//
// Each line of the input is `TAG COMMAND ARGUMENT…`. Commands run concurrently, and each prints one line with
// its tag and its results. A result is `ok:VALUE` or `error:KIND:MESSAGE`, and tabs separate them.
#pragma once

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <troupe/troupe.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <mutex>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

// `journal` is default, node, store or a shared directory.
inline troupe::Durable durable_in(const std::string& journal) {
  if (journal == "default") return {};
  return troupe::Durable().journal(journal == "node"    ? troupe::JournalLocation::node()
                                   : journal == "store" ? troupe::JournalLocation::store()
                                                        : troupe::JournalLocation::shared(journal));
}

template <class Work>
std::string result_of(Work work) {
  try {
    return fmt::format("\tok:{}", fmt::join(std::vector<long>{work()}, ","));
  } catch (const troupe::Failure& failure) {
    std::string message = failure.what();
    std::ranges::replace_if(message, [](char letter) { return letter == '\n' || letter == '\t'; }, ' ');
    return fmt::format("\terror:{}:{}", to_string(failure.error().kind), message);
  }
}

inline void serve_commands(std::string (*run)(const std::string& command, std::istream& words)) {
  std::mutex output;
  std::atomic<int> running = 0;
  for (std::string line; std::getline(std::cin, line);) {
    ++running;
    std::thread([line, run, &output, &running] {
      std::istringstream words(line);
      std::string tag;
      std::string command;
      words >> tag >> command;
      std::string results = run(command, words);
      std::lock_guard lock(output);
      --running;
      std::printf("@%s%s\n", tag.c_str(), results.c_str());
      std::fflush(stdout);
    }).detach();
  }
  std::lock_guard lock(output);
  if (running > 0) std::_Exit(0);  // These commands would use the runtime after its end.
}
