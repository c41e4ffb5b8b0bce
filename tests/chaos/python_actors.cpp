#include "python_actors.h"

#include <unistd.h>

#include <thread>

namespace chaos {
namespace {

std::string python_actor_name(std::size_t index) {
  return "python-" + std::to_string(::getpid()) + "-" + std::to_string(index);
}

template <class T>
troupe::Handle<T> find_eventually(const std::string& name) {
  using namespace std::chrono_literals;
  for (auto end = std::chrono::steady_clock::now() + 30s; std::chrono::steady_clock::now() < end;
       std::this_thread::sleep_for(20ms)) {
    try {
      return troupe::find<T>(name);
    } catch (const troupe::NotFound&) {  // The Python program is still starting.
    }
  }
  throw troupe::Unavailable(
      troupe::Error(troupe::ErrorKind::unavailable, "the Python actor " + name + " did not appear"));
}

}  // namespace

PythonActors::PythonActors(const std::string& command, const std::vector<std::string>& prefixes)
    : input_(nullptr, ::pclose) {
  std::string line = "exec " + command + " " + python_actor_name(prefixes.size());
  for (std::size_t i = 0; i < prefixes.size(); ++i) line += " " + python_actor_name(i) + "=" + prefixes[i];
  input_.reset(::popen(line.c_str(), "we"));
  relay = find_eventually<Relay>(python_actor_name(prefixes.size()));
  for (std::size_t i = 0; i < prefixes.size(); ++i)
    counters.push_back(find_eventually<Counter>(python_actor_name(i)));
}

}  // namespace chaos
