// Actors that start threads inside their methods, or whose destructors have side effects.
#pragma once

#include <functional>
#include <map>
#include <string>

#include <troupe/troupe.h>

#include <fstream>

namespace probe {

class Thinker {
 public:
  int look_up(int key) { return key * 7; }
  int wait(int ms);
  // The thread calls `other` while the method waits for the thread.
  int ask_in_a_thread(const troupe::Handle<Thinker>& other);
  // Uses the rest of the API from such a thread. Returns the error, or an empty string.
  std::string use_all_in_a_thread(const troupe::Handle<Thinker>& other);
};

// Writes a line for each call; the stream's own buffer holds them until it is destroyed.
class Diary {
 public:
  explicit Diary(const std::string& path) : pages_(path) {}
  int write(const std::string& line);
  int sleep_ms(int ms);

 private:
  std::ofstream pages_;
  int lines_ = 0;
};

std::map<std::string, std::function<void()>> thread_and_destructor_cases();

}  // namespace probe

template <>
inline constexpr auto troupe::actor<probe::Thinker> =
    troupe::describe<probe::Thinker>("probe.Thinker")
        .methods<&probe::Thinker::look_up, &probe::Thinker::wait, &probe::Thinker::ask_in_a_thread,
                 &probe::Thinker::use_all_in_a_thread>();
template <>
inline constexpr auto troupe::actor<probe::Diary> =
    troupe::describe<probe::Diary>("probe.Diary")
        .constructor<std::string>()
        .methods<&probe::Diary::write, &probe::Diary::sleep_ms>();
