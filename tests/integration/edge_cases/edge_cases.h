// The actor for the cases that tests/integration/cluster/edge_cases_test.cpp runs.
#pragma once

#include <troupe/troupe.h>

#include <map>
#include <string>
#include <vector>

namespace edge_cases {

// Only its encoding is nested, so it can have any depth.
struct Nested {
  int written = 0, read = 0;
  template <class Archive>
  void save(Archive& archive) const {
    if (written > 0) archive(Nested{written - 1, read});
    archive(read);
  }
  template <class Archive>
  void load(Archive& archive) {
    if (read == 0) archive(read);
    Nested inner{0, read - 1};
    if (read > 1) archive(inner);
    written = inner.written + 1;
  }
};

class EdgeCaseActor {
 public:
  EdgeCaseActor() = default;
  explicit EdgeCaseActor(const std::string& to_itself);
  ~EdgeCaseActor();
  void note(const std::string& word) { notes_ += word; }
  void note_later(const std::string& word);
  std::string notes() const { return notes_; }
  void fail(int bytes);  // Throws a message of this size, or a null message for -1.
  int depth(const Nested& value) const { return value.written; }
  int survive(int deaths) const;
  int signal() const;
  std::string shell(const std::string& command) const;
  std::string called_as() const;
  std::size_t size_of(const troupe::ObjectRef<std::string>& text) const { return text.get()->size(); }
  troupe::ObjectRef<std::string> make(std::size_t bytes) const {
    return troupe::put(std::string(bytes, 'x'));
  }
  troupe::Generator<int> count_and_die() const {
    for (int i = 0; i < 3; ++i) co_yield i;
    ::_exit(7);
  }
  // Makes the destructor sleep for this long and then create the file.
  void sign_off(const std::string& file, int milliseconds);
  int until_cancelled() const;                           // Creates that file plus ".runs".
  std::string add_up_object(troupe::Group group) const;  // Returns the error message.
  int thread() const;
  void toil();            // Spins briefly, unless any actor of the process has called stop_toil().
  int stop_toil() const;  // Returns the number of toil() calls.

 private:
  std::string notes_, last_file_;
  int last_work_ = 0;
};

int signal_to_this_process();  // sends SIGUSR1 and waits for it

}  // namespace edge_cases

template <>
inline constexpr auto troupe::actor<edge_cases::EdgeCaseActor> =
    troupe::describe<edge_cases::EdgeCaseActor>("Odd")
        .constructor<>()
        .constructor<std::string>()
        .methods<&edge_cases::EdgeCaseActor::note, &edge_cases::EdgeCaseActor::note_later,
                 &edge_cases::EdgeCaseActor::notes, &edge_cases::EdgeCaseActor::fail,
                 &edge_cases::EdgeCaseActor::depth, &edge_cases::EdgeCaseActor::survive,
                 &edge_cases::EdgeCaseActor::signal, &edge_cases::EdgeCaseActor::shell,
                 &edge_cases::EdgeCaseActor::called_as, &edge_cases::EdgeCaseActor::size_of,
                 &edge_cases::EdgeCaseActor::make, &edge_cases::EdgeCaseActor::thread,
                 &edge_cases::EdgeCaseActor::toil, &edge_cases::EdgeCaseActor::stop_toil,
                 &edge_cases::EdgeCaseActor::count_and_die, &edge_cases::EdgeCaseActor::sign_off,
                 &edge_cases::EdgeCaseActor::until_cancelled, &edge_cases::EdgeCaseActor::add_up_object>();
