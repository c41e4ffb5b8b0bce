// The Python actors of the load. A Python program owns them, and exits when this object or its process does.
//
// One thread at a time. Errors: Unavailable if the actors do not appear.
#pragma once

#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "actors.h"

namespace chaos {

class PythonActors {
 public:
  // Starts a counter for each prefix, and a relay.
  PythonActors(const std::string& command, const std::vector<std::string>& prefixes);

  std::vector<troupe::Handle<Counter>> counters;
  troupe::Handle<Relay> relay;

 private:
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> input_;
};

}  // namespace chaos
